package clustercmd

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/test/testcluster"
)

func TestRestoreKeepsTheShadowReport(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, c *testcluster.Cluster) {
		c.Put(budget.Budget{Name: "trial", Rules: budget.Rules{Mode: budget.ModeShadow},
			Limits: []budget.Limit{{Metric: "calls", Amount: 2, Per: time.Hour}}})
		l, err := c.Client().Limiter(t.Context(), "trial")
		for i := 0; i < 10 && err == nil; i++ {
			err = l.Wait(t.Context(), 1)
		}
		if err != nil {
			t.Fatal(err)
		}
		clitest.Sleep(2 * time.Second)
		file := leased(t, "", "cluster", "backup", "-").Out
		clitest.StartCluster(t, testcluster.Config{})
		leased(t, file, "cluster", "restore", "-").WantOut(t, ".*")
		leased(t, "", "shadow", "trial").WantOut(t, `.*8 of 10 requests.*budget +8 +10\n.*A restore .*`)
	})
}
