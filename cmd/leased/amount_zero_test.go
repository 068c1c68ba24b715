package main

import (
	"path/filepath"
	"testing"
)

// TestAmountZeroSurvivesRestore: a limit with an amount of 0 was restored as unlimited. It stays
// blocked from the backup of an older release, and from backups of a running and a stopped node.
func TestAmountZeroSurvivesRestore(t *testing.T) {
	dir := t.TempDir()
	first := serveOne(t, filepath.Join(dir, "first"))
	t.Setenv(endpointsEnv, first.api)
	const old = "../../client/testdata/backup-ad3b822-amount-0.json"
	wantOut(t, leased(t, "", "cluster", "restore", old),
		`.*budget guests: requests/1s is restored as blocked: .*`)
	wantOut(t, leased(t, "", "budget", "patch", "guests", "--set", "tokens=0"), ".*")
	running := leased(t, "", "cluster", "backup", "-")
	first.end(t)
	stopped := leased(t, "", "cluster", "backup", "-", "--data-dir", filepath.Join(dir, "first"))
	for name, backup := range map[string]result{"running": running, "stopped": stopped} {
		s := serveOne(t, filepath.Join(dir, name))
		t.Setenv(endpointsEnv, s.api)
		wantOut(t, leased(t, backup.out, "cluster", "restore", "-"), ".*")
		wantOut(t, leased(t, "", "budget", "get", "guests", "-o", "json"),
			`.*"amount": 0,.*"amount": 0,.*`)
		s.end(t)
	}
}

// TestPatchUnblocksBucket: a bucket that was created with an amount of 0 kept its placeholder burst
// of 2^53 when a patch gave it an amount. So it was unlimited, or the patch was refused.
func TestPatchUnblocksBucket(t *testing.T) {
	s := serveOne(t, t.TempDir())
	t.Setenv(endpointsEnv, s.api)
	for _, amount := range []string{"10", "1000000000"} {
		name := "b" + amount
		wantOut(t, leased(t, "budgets: [{name: "+name+", limits: [{metric: m, kind: bucket, "+
			"amount: 0, per: 1s}]}]", "budget", "apply", "--yes", "-f", "-"), ".*")
		wantOut(t, leased(t, "", "budget", "patch", name, "--set", "m="+amount), ".*")
		wantOut(t, leased(t, "", "budget", "get", name, "-o", "json"), `.*"burst": `+amount+`,.*`)
	}
	s.end(t)
}
