//go:build integration

package clustercmd

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/node"
	"github.com/leased-io/leased/test/testcluster"
)

// TestBackupFromDataDir checks that the backup of a stopped node's data directory matches the one
// that the leader returns.
func TestBackupFromDataDir(t *testing.T) {
	for _, store := range []string{node.LogStoreBolt, node.LogStoreWAL} {
		t.Run(store, func(t *testing.T) { testBackupFromDataDir(t, store) })
	}
}

func testBackupFromDataDir(t *testing.T, store string) {
	c := clitest.StartCluster(t, testcluster.Config{Mode: testcluster.Loopback,
		Configure: func(cfg *node.Config) { cfg.LogStore = store }})
	dir, data := t.TempDir(), c.DataDir("n1")
	leased(t, "", "budget", "apply", "-f", budgetsFile).WantOut(t, ".*")
	leased(t, "", "budget", "delete", "tenants").WantOut(t, ".*")
	leased(t, "", "cluster", "backup", "-", "--data-dir", data).WantError(t, cli.ExitUsage,
		"nothing was backed up: .* is in use by another process: stop the node first")
	running := leased(t, "", "cluster", "backup", "-")
	c.Stop("n1")
	stopped := leased(t, "", "cluster", "backup", "-", "--data-dir", data)
	// A leader that stops appends an entry without commands.
	times := regexp.MustCompile(
		`"(taken|history_until_unix_ms|checksum|cluster_time_ns|applied_index|digest)": .*`)
	if times.ReplaceAllString(stopped.Out, "") != times.ReplaceAllString(running.Out, "") ||
		!strings.Contains(stopped.Out, `"budget.delete"`) {
		t.Errorf("got %+v, want %+v", stopped, running)
	}
	file := filepath.Join(dir, "cluster.json")
	leased(t, "", "cluster", "backup", file, "--data-dir", data).WantOut(t,
		`backup .*: 1 budget, .* as of .*\nThe backup has this node's state up to log entry \d+\..*`)
	leased(t, "", "cluster", "backup", "-", "--data-dir", dir).WantError(t, cli.ExitUsage,
		"nothing was backed up: .*no such file or directory")
	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 {
		t.Errorf("got %v, %v: want only the backup", left, err)
	}
}

// TestAmountZeroSurvivesRestore checks that a limit with an amount of 0 stays blocked when restored
// from the backup of an older release, of a running node, or of a stopped node.
func TestAmountZeroSurvivesRestore(t *testing.T) {
	c := clitest.StartCluster(t, testcluster.Config{Mode: testcluster.Loopback})
	const old = "../../../../client/testdata/backup-ad3b822-amount-0.json"
	leased(t, "", "cluster", "restore", old).WantOut(t,
		`.*budget guests: requests/1s is restored as blocked: .*`)
	leased(t, "", "budget", "patch", "guests", "--set", "tokens=0").WantOut(t, ".*")
	running := leased(t, "", "cluster", "backup", "-")
	c.Stop("n1")
	stopped := leased(t, "", "cluster", "backup", "-", "--data-dir", c.DataDir("n1"))
	for _, backup := range []clitest.Result{running, stopped} {
		clitest.StartCluster(t, testcluster.Config{Mode: testcluster.Loopback})
		leased(t, backup.Out, "cluster", "restore", "-").WantOut(t, ".*")
		leased(t, "", "budget", "get", "guests", "-o", "json").WantOut(t,
			`.*"amount": 0,.*"amount": 0,.*`)
	}
}

func TestOfflineBackupHasSourcesAndKeyRecords(t *testing.T) {
	c := clitest.StartCluster(t, testcluster.Config{Mode: testcluster.Loopback})
	ops, b := c.Admin(), budget.Budget{Name: "b", Keyed: true,
		Limits:  []budget.Limit{{Metric: "requests", Amount: 1, Per: time.Second}},
		Sources: []budget.Source{{Kind: "agent", Record: "of the budget"}}}
	_, err := ops.PutBudget(t.Context(), b)
	if err == nil {
		_, err = ops.SetKeys(t.Context(), "b", []budget.KeySettings{{Key: "a", Record: "of the key"}},
			admin.SetKeysOptions{Fields: budget.KeyRecord})
	}
	if err != nil {
		t.Fatal(err)
	}
	c.Stop("n1")
	leased(t, "", "cluster", "backup", "-", "--data-dir", c.DataDir("n1")).WantOut(t,
		`.*"version": 6,.*"of the budget".*"key_records".*"of the key".*`)
}
