//go:build integration

package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/leased-io/leased/internal/testcluster"
)

// TestBackupOfStopped: after a permanent loss of quorum, the surviving node could not be backed up.
// A backup of its data directory must match the one that the leader would have returned.
func TestBackupOfStopped(t *testing.T) {
	c := startCluster(t, testcluster.Config{Mode: testcluster.Loopback})
	dir, data := t.TempDir(), c.DataDir("n1")
	wantOut(t, leased(t, "", "budget", "apply", "-f", "testdata/budgets.yaml"), ".*")
	wantOut(t, leased(t, "", "budget", "delete", "tenants"), ".*")
	wantError(t, leased(t, "", "cluster", "backup", "-", "--data-dir", data), exitUsage,
		"nothing was backed up: .* is in use by another process: stop the node first")
	running := leased(t, "", "cluster", "backup", "-")
	c.Stop("n1")
	stopped := leased(t, "", "cluster", "backup", "-", "--data-dir", data)
	times := regexp.MustCompile(`"(taken|history_until_unix_ms|checksum)": .*`)
	if times.ReplaceAllString(stopped.out, "") != times.ReplaceAllString(running.out, "") ||
		!strings.Contains(stopped.out, `"budget.delete"`) {
		t.Errorf("got %+v, want %+v", stopped, running)
	}
	file := filepath.Join(dir, "cluster.json")
	wantOut(t, leased(t, "", "cluster", "backup", file, "--data-dir", data),
		`backup .*: 1 budget, .* as of .*\nThe backup has this node's state up to log entry \d+\..*`)
	wantError(t, leased(t, "", "cluster", "backup", "-", "--data-dir", dir), exitUsage,
		"nothing was backed up: .*no such file or directory")
	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 {
		t.Errorf("got %v, %v: want only the backup", left, err)
	}
}

// TestAmountZeroSurvivesRestore: a limit with an amount of 0 was restored as unlimited. It stays
// blocked from the backup of an older release, and from backups of a running and a stopped node.
func TestAmountZeroSurvivesRestore(t *testing.T) {
	c := startCluster(t, testcluster.Config{Mode: testcluster.Loopback})
	const old = "../../client/testdata/backup-ad3b822-amount-0.json"
	wantOut(t, leased(t, "", "cluster", "restore", old),
		`.*budget guests: requests/1s is restored as blocked: .*`)
	wantOut(t, leased(t, "", "budget", "patch", "guests", "--set", "tokens=0"), ".*")
	running := leased(t, "", "cluster", "backup", "-")
	c.Stop("n1")
	stopped := leased(t, "", "cluster", "backup", "-", "--data-dir", c.DataDir("n1"))
	for _, backup := range []result{running, stopped} {
		startCluster(t, testcluster.Config{Mode: testcluster.Loopback})
		wantOut(t, leased(t, backup.out, "cluster", "restore", "-"), ".*")
		wantOut(t, leased(t, "", "budget", "get", "guests", "-o", "json"),
			`.*"amount": 0,.*"amount": 0,.*`)
	}
}
