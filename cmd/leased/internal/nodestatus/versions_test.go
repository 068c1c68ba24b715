package nodestatus

import (
	"strings"
	"testing"
)

// TestHeldUpgradeIsNamed: a node of the latest release with --hold-upgrade was said to be outdated.
func TestHeldUpgradeIsNamed(t *testing.T) {
	got := DescribeVersions(map[string]Versions{
		"n1": {Rules: 9, MaxRules: 9, Release: "0.6.0"},
		"n2": {Rules: 9, MaxRules: 9, Release: "0.5.0"},
		"n3": {Rules: 9, MaxRules: 10, Release: "0.6.0"},
	})
	want := "Cluster version 9; version 10 requires upgrading n2 (without --hold-upgrade) and " +
		"restarting n1 without --hold-upgrade."
	if len(got) != 1 || got[0] != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestOldClusterNeedsAnOfflineUpgrade: the advice to upgrade the other nodes led to an outage.
func TestOldClusterNeedsAnOfflineUpgrade(t *testing.T) {
	old, starting := Versions{Rules: 7, MaxRules: 7}, Versions{Rules: 1, MaxRules: 10}
	for want, members := range map[bool]map[string]Versions{
		true:  {"n1": old, "n2": {Rules: 7, MaxRules: 10}},
		false: {"n1": starting, "n2": starting},
	} {
		got := DescribeVersions(members)
		if strings.Contains(got[0], OfflineUpgrade) != want {
			t.Errorf("%v: got %q, want the advice: %t", members, got, want)
		}
	}
}
