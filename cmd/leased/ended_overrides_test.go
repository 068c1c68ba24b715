package main

import (
	"strings"
	"testing"
)

// TestApplyNamesEndedOverrides: a new period ended the block of a tenant without any warning.
func TestApplyNamesEndedOverrides(t *testing.T) {
	s := serveOne(t, t.TempDir())
	t.Setenv(endpointsEnv, s.api)
	file := func(per string) string {
		return "budgets: [{name: tenants, keyed: true, limits: [{metric: bytes, amount: 9, per: 1s}, " +
			"{metric: calls, amount: 9, per: " + per + "}]}]"
	}
	wantOut(t, leased(t, file("1s"), "budget", "apply", "-f", "-"), ".*")
	wantOut(t, leased(t, "", "budget", "set-limit", "tenants", "calls", "0", "--key", "unpaid"), ".*")
	wantOut(t, leased(t, "", "budget", "set-limit", "tenants", "bytes", "5", "--key", "kept"), ".*")
	for _, flag := range []string{"--dry-run", "--dry-run=false"} {
		got := leased(t, file("2s"), "budget", "apply", "-f", "-", flag)
		if got.code != exitOK || !strings.Contains(got.err, `replaced: calls/1s=0 for key "unpaid";`) {
			t.Errorf("%s: got %+v, want a warning of one override", flag, got)
		}
	}
	wantOut(t, leased(t, file("3s"), "budget", "apply", "-f", "-"), ".*")
	s.end(t)
}
