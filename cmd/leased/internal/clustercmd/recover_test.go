//go:build integration

package clustercmd

import (
	"context"
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/test/testcluster"
)

// TestRecover recovers a cluster in which two of three nodes have lost their disks. Doctor must
// advise a recovery, and not the removal of members, which needs a quorum.
func TestRecover(t *testing.T) {
	c := clitest.StartCluster(t, testcluster.Config{Mode: testcluster.Loopback, Nodes: 3})
	const budgets = "budgets: [{name: api, limits: [{metric: requests, amount: 1000, per: 24h}]}," +
		"{name: jobs, limits: [{metric: requests, amount: 100, per: 24h}]}]"
	leased(t, budgets, "budget", "apply", "-f", "-").WantOut(t, ".*")
	reservation := strings.TrimSpace(leased(t, "", "reserve", "jobs", "--cost", "requests=30").Out)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	limiter, err := c.Client().Limiter(ctx, "api")
	if err == nil {
		err = limiter.Wait(ctx, 1)
	}
	if err != nil {
		t.Fatal(err)
	}
	c.WaitConverged()
	for _, id := range []string{"n2", "n3"} {
		c.Kill(id)
		if err := os.RemoveAll(c.DataDir(id)); err != nil {
			t.Fatal(err)
		}
	}
	c.Start("n2")
	c.Start("n3")
	var advice string
	testcluster.Eventually(t, "doctor to report the loss", func() bool {
		advice = leased(t, "", "doctor").Out
		return strings.Contains(advice, "the quorum is lost: 2 of 3 voters (n2, n3)")
	})
	if !strings.Contains(advice, "leased cluster recover") || strings.Contains(advice, "remove") {
		t.Errorf("doctor advises:\n%s", advice)
	}

	recoverSurvivor(t, c)
	c.Start("n1")
	c.WaitReady() // the waiting nodes have joined

	if err := limiter.Wait(ctx, 500); err != nil {
		t.Errorf("the running limiter: %v", err)
	}
	leased(t, "", "settle", reservation, "--used", "requests=10").WantOut(t, ".*")
	leased(t, "", "budget", "get", "jobs", "-o", "json").WantOut(t, `.*"left": 90.*`)
	leased(t, "", "audit").WantOut(t, `.*cluster\.recover.*`)
	if r := leased(t, "", "usage", "jobs"); !strings.Contains(r.Out+r.Err, "recovery") {
		t.Errorf("the usage report shows no gap: %+v", r)
	}
}

// recoverSurvivor stops and recovers n1, and checks the output.
func recoverSurvivor(t *testing.T, c *testcluster.Cluster) {
	t.Helper()
	run := func(flags ...string) clitest.Result {
		return leased(t, "", append([]string{"cluster", "recover", "--data-dir", c.DataDir("n1")},
			flags...)...)
	}
	leased(t, "", "cluster", "recover").WantError(t, cli.ExitUsage, "--data-dir is missing.*")
	run().WantError(t, cli.ExitUsage, "nothing was recovered: .*stop the node first")
	c.Stop("n1")
	run("--dry-run").WantOut(t, `would recover .*would remove the members n2, n3\n.*`)
	run().WantOut(t, `recovered the cluster with node n1 as its only voter\n.*last log entry is \d+`+
		`.*revoke them again.*jobs +requests/1d +70 +100\n.*`)
	var report recoverReport
	if err := json.Unmarshal([]byte(run("-o", "json").Out), &report); err != nil ||
		!report.Repeated || len(report.Limits) != 2 || report.Limits[1].AtMost != 100 {
		t.Errorf("got %+v, %v", report, err)
	}
}
