package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leased-io/leased/client"
)

// rulesView is what a node says of the cluster and the version of its rules. It is a part of the
// JSON of status and of cluster members.
type rulesView struct {
	ClusterID string `json:"cluster_id,omitempty"`
	Rules     int    `json:"rules_version,omitempty"`
	MaxRules  int    `json:"max_rules_version,omitempty"`
}

func rulesOf(s client.NodeStatus) rulesView {
	return rulesView{s.ClusterID, s.RulesVersion, s.MaxRulesVersion}
}

// rulesLine says which version of the rules a cluster has, by the member that has applied the
// latest, and which members keep it from a later one. There is no line if no member says anything.
func rulesLine(members map[string]rulesView) []string {
	if len(members) == 0 {
		return nil
	}
	all := slices.Collect(maps.Values(members))
	now := slices.MaxFunc(all, func(a, b rulesView) int { return cmp.Compare(a.Rules, b.Rules) })
	text := fmt.Sprintf("Cluster version %d", now.Rules)
	if now.ClusterID != "" {
		text = fmt.Sprintf("Cluster %s, cluster version %d", now.ClusterID, now.Rules)
	}
	next := slices.MaxFunc(all, func(a, b rulesView) int {
		return cmp.Compare(a.MaxRules, b.MaxRules)
	})
	var behind []string
	for _, id := range slices.Sorted(maps.Keys(members)) {
		if members[id].MaxRules < next.MaxRules {
			behind = append(behind, id)
		}
	}
	if next.MaxRules > now.Rules && len(behind) > 0 {
		text += fmt.Sprintf("; version %d "+
			"requires upgrading %s", next.MaxRules, strings.Join(behind, ", "))
	}
	return []string{text + "."}
}
