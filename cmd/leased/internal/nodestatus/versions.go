package nodestatus

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/fsm"
)

// Versions are the cluster ID and cluster version that a node reports, and the latest cluster
// version that it supports.
type Versions struct {
	ClusterID string `json:"cluster_id,omitempty"`
	Rules     int    `json:"rules_version,omitempty"`
	MaxRules  int    `json:"max_rules_version,omitempty"`
	// Release is the node's release. The reports that embed Versions print it themselves.
	Release string `json:"-"`
}

// VersionsOf extracts the versions from a status.
func VersionsOf(s admin.NodeStatus) Versions {
	return Versions{s.ClusterID, s.RulesVersion, s.MaxRulesVersion, s.Version}
}

// OfflineUpgrade is the advice for a cluster of which NeedsOfflineUpgrade is true.
const OfflineUpgrade = "stop all nodes, and start each one with this release"

// NeedsOfflineUpgrade reports whether a member is too old for an upgrade node by node.
func NeedsOfflineUpgrade(members map[string]Versions) bool {
	isOld := false
	for _, m := range members {
		if fsm.Version(m.Rules).CanServe() {
			return false
		}
		isOld = isOld || !fsm.Version(m.MaxRules).CanServe()
	}
	return isOld
}

// DescribeVersions returns a line with the highest cluster version that any member reports, and the
// members that prevent an upgrade. It returns no line if there are no members.
func DescribeVersions(members map[string]Versions) []string {
	if len(members) == 0 {
		return nil
	}
	all := slices.Collect(maps.Values(members))
	now := slices.MaxFunc(all, func(a, b Versions) int { return cmp.Compare(a.Rules, b.Rules) })
	text := fmt.Sprintf("Cluster version %d", now.Rules)
	if now.ClusterID != "" {
		text = fmt.Sprintf("Cluster %s, cluster version %d", now.ClusterID, now.Rules)
	}
	if NeedsOfflineUpgrade(members) {
		return []string{text + ", which this release does not serve; " + OfflineUpgrade + "."}
	}
	next := slices.MaxFunc(all, func(a, b Versions) int {
		return cmp.Compare(a.MaxRules, b.MaxRules)
	})
	var held, behind []string
	for _, id := range slices.Sorted(maps.Keys(members)) {
		switch m := members[id]; {
		case m.MaxRules >= next.MaxRules:
		case m.Release != "" && m.Release == next.Release:
			held = append(held, id)
		default:
			behind = append(behind, id)
		}
	}
	var steps []string
	if len(behind) > 0 {
		steps = append(steps, "upgrading "+strings.Join(behind, ", ")+" (without --hold-upgrade)")
	}
	if len(held) > 0 {
		steps = append(steps, "restarting "+strings.Join(held, ", ")+" without --hold-upgrade")
	}
	if next.MaxRules > now.Rules && len(steps) > 0 {
		text += fmt.Sprintf("; version %d requires %s", next.MaxRules, strings.Join(steps, " and "))
	}
	return []string{text + "."}
}
