package wallet_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/wallet"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/test/testcluster"
	"github.com/leased-io/leased/test/tier"
)

// outlast waits for longer than a reporter may be silent.
func outlast() {
	time.Sleep(3 * spend.HoldTTL) //nolint:forbidigo // in synctest
}

// restartAll stops all nodes for longer than a reporter may be silent.
func restartAll(c *testcluster.Cluster) {
	nodes := c.Running()
	for _, id := range nodes {
		c.Kill(id)
	}
	outlast()
	for _, id := range nodes {
		c.Start(id)
	}
}

func TestOutagesKeepTheReservationsOfAHealthyProcess(t *testing.T) {
	tier.Long(t)
	type cluster = *testcluster.Cluster
	for name, c := range map[string]struct {
		nodes int
		fault func(cluster)
	}{
		"a single node restarts": {1, restartAll},
		"all nodes restart":      {3, restartAll},
		"the leader is killed":   {3, func(c cluster) { c.Kill(c.Leader()) }},
		"the leader is isolated": {5, func(c cluster) { c.Isolate(c.Leader()) }},
		"the quorum is lost": {3, func(c cluster) {
			for _, id := range c.Running() {
				c.Isolate(id)
			}
			outlast()
			c.Heal()
		}},
		"the cluster fails again before clients reconnect": {3, func(c cluster) {
			c.DisconnectClients()
			restartAll(c)
			c.WaitReady()
			time.Sleep(spend.SilenceTimeout) //nolint:forbidigo // in synctest
			restartAll(c)
			c.Heal()
		}},
		"the process is cut off": {3, func(c cluster) {
			c.DisconnectClients()
			outlast()
			c.Heal()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { checkFault(t, c.nodes, c.fault) })
		})
	}
}

// checkFault injects a fault while a request and a job hold 800 of 1,000 and typically cost 30.
func checkFault(t *testing.T, nodes int, fault func(*testcluster.Cluster)) {
	check := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	cluster := testcluster.New(t, testcluster.Config{Nodes: nodes})
	cluster.Put(budget.Budget{Name: "spend",
		Limits: []budget.Limit{{Metric: spend.Cost, Amount: 1000, Per: 24 * time.Hour}}})
	client := cluster.Client()
	limiter, err := client.Limiter(t.Context(), "spend")
	check(err)
	w := limiter.Internal().Wallet()
	request, err := w.Reserve(t.Context(), wallet.Request{Amount: 500, Typical: 10})
	check(err)
	job, err := w.Reserve(t.Context(), wallet.Request{Amount: 300, Typical: 20, Exclusive: true})
	check(err)
	job.Detach(spend.JobID{1}, "")
	check(w.Reporter.Flush(t.Context()))

	fault(cluster)
	outlast()
	status, err := client.Admin().GetBudget(t.Context(), "spend", "")
	check(err)
	if got := int64(status.Limits[0].Left); got != 200 {
		t.Errorf("%d are left, want 200", got)
	}
	request.Settle(40, false)
	w.SettleJob(spend.JobID{1}, 7, false)
	check(w.Reporter.Flush(t.Context()))
	page, err := client.Admin().Usage(t.Context(), "spend", admin.UsageQuery{Sum: true})
	check(err)
	if len(page.Rows) != 1 || page.Rows[0].Used != 47 || page.Rows[0].Estimated != 0 {
		t.Errorf("got %+v, want 47 without an estimate", page.Rows)
	}
}
