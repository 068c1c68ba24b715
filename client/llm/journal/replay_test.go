package journal_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/bbolt"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/llm/journal"
	"github.com/leased-io/leased/client/wallet"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/test/testcluster"
)

func newCluster(t *testing.T) *testcluster.Cluster {
	cluster := testcluster.New(t, testcluster.Config{})
	cluster.Put(budget.Budget{Name: "spend", Rules: budget.Rules{Degraded: budget.DegradedOpen},
		Limits: []budget.Limit{{Metric: spend.Cost, Amount: 1000, Per: 24 * time.Hour}}})
	return cluster
}

// process is a client with a journal in a shared directory.
type process struct {
	*journal.Journal
	wallet *wallet.Wallet
}

func startProcess(t *testing.T, dir string, c *client.Client) process {
	j := must(journal.StartInDir(dir, "team", c, discard))
	return process{j, must(c.Limiter(t.Context(), "spend")).Internal().Wallet()}
}

// endInOutage ends processes that have each spent 7 while the cluster was down.
func endInOutage(t *testing.T, cluster *testcluster.Cluster, processes ...process) {
	node := cluster.Leader()
	cluster.Stop(node)
	for _, p := range processes {
		p.wallet.Unreserved(0).Settle(7, false)
		must(0, p.Close(t.Context()))
	}
	cluster.Start(node)
	cluster.WaitReady()
}

// wantSpend checks the recorded spend after running journals have had time to report.
func wantSpend(t *testing.T, c *client.Client, want budget.Credits) {
	t.Helper()
	must(c.Admin().GetBudget(t.Context(), "spend", ""))
	time.Sleep(15 * time.Second) //nolint:forbidigo // in a synctest bubble
	var got budget.Credits
	for _, row := range must(c.Admin().Usage(t.Context(), "spend", admin.UsageQuery{Sum: true})).Rows {
		got += row.Used
	}
	if got != want {
		t.Errorf("the cluster has recorded %d, want %d", got, want)
	}
}

func TestOneProcessReportsAllThatHaveEnded(t *testing.T) {
	for _, restarts := range []bool{true, false} {
		dir := t.TempDir()
		must(0, os.WriteFile(filepath.Join(dir, "0.db"), []byte("damaged"), 0o600))
		synctest.Test(t, func(t *testing.T) {
			cluster := newCluster(t)
			start := func() process { return startProcess(t, dir, cluster.Client()) }
			last := start()
			endInOutage(t, cluster, start(), start(), start())
			if restarts {
				must(0, last.Close(t.Context()))
				last = start()
			}
			wantSpend(t, cluster.Client(), 21)
			must(0, last.Close(t.Context()))
		})
		if files := must(os.ReadDir(dir)); len(files) != 5 {
			t.Errorf("got the files %v, want the damaged one and one for each of four processes", files)
		}
	}
}

// All in-memory clusters have the same endpoints.
func TestSpendStaysWithItsClusterAndCredentials(t *testing.T) {
	for _, test := range []struct {
		name, credentials                       string
		otherCluster, restored, moved, reported bool
	}{
		{name: "other endpoints of the cluster", credentials: "team", moved: true, reported: true},
		{name: "other credentials", credentials: "other"},
		{name: "another cluster", credentials: "team", otherCluster: true},
		{name: "restored", credentials: "team", otherCluster: true, restored: true, reported: true},
		{name: "a rehearsal", credentials: "team", otherCluster: true, restored: true, moved: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			dir := t.TempDir()
			synctest.Test(t, func(t *testing.T) {
				own := newCluster(t)
				endInOutage(t, own, startProcess(t, dir, own.Client()))
				cluster := own
				if test.restored {
					cluster = testcluster.New(t, testcluster.Config{})
					must(cluster.Admin().Restore(t.Context(), must(own.Admin().Backup(t.Context())), nil))
				} else if test.otherCluster {
					cluster = newCluster(t)
				}
				endpoints := cluster.Endpoints()
				if test.moved {
					endpoints = append(endpoints, "127.0.0.1:1")
				}
				c := must(client.New(endpoints, cluster.ClientOptions()...))
				defer func(c *client.Client) { _ = c.Close(t.Context()) }(c)
				var log strings.Builder
				j := must(journal.StartInDir(dir, test.credentials, c,
					slog.New(slog.NewTextHandler(&log, nil))))
				wantSpend(t, c, map[bool]budget.Credits{true: 7}[test.reported])
				must(0, j.Close(t.Context()))
				if test.reported {
					return
				}
				if strings.Count(log.String(), "keeps unreported spend") != 1 {
					t.Errorf("want one warning, got the log %s", &log)
				}
				c = own.Client()
				j = must(journal.Start(filepath.Join(dir, "0.db"), c, discard))
				wantSpend(t, c, 7)
				must(0, j.Close(t.Context()))
			})
		})
	}
}

// Release 0.5.0 wrote only the bucket of the reports.
func TestRunWithoutOriginIsReported(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		cluster, path := newCluster(t), filepath.Join(dir, "0.db")
		endInOutage(t, cluster, startProcess(t, dir, cluster.Client()))
		db := must(bbolt.Open(path, 0o600, nil))
		must(0, db.Update(func(tx *bbolt.Tx) error { return tx.DeleteBucket([]byte("origin-v1")) }))
		must(0, db.Close())
		c := cluster.Client()
		j := must(journal.Start(path, c, discard))
		wantSpend(t, c, 7)
		must(0, j.Close(t.Context()))
	})
}
