package nodestatus

import "testing"

// TestHeldUpgradeIsNamed: a node of the latest release with --hold-upgrade was said to be outdated.
func TestHeldUpgradeIsNamed(t *testing.T) {
	got := DescribeVersions(map[string]Versions{
		"n1": {Rules: 8, MaxRules: 8, Release: "0.5.0"},
		"n2": {Rules: 8, MaxRules: 8, Release: "0.4.0"},
		"n3": {Rules: 8, MaxRules: 9, Release: "0.5.0"},
	})
	want := "Cluster version 8; version 9 requires upgrading n2 (without --hold-upgrade) and " +
		"restarting n1 without --hold-upgrade."
	if len(got) != 1 || got[0] != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
