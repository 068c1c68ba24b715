package node

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
)

// TestOverridesEndByThemselves: in a cluster that nobody calls, every node tells of the end of an
// override when it comes. It once did so with the next call, so that who waited was served up to a
// minute late.
func TestOverridesEndByThemselves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVirtual(t, 3, nil)
		c.converged()
		leader := c.leader("")
		propose(t, leader, fsm.Command{PutBudget: &fsm.PutBudget{Budget: budget.Budget{Name: "b",
			Limits: []budget.Limit{{Metric: "m", Kind: budget.KindWindow, Amount: 1, Per: time.Minute}}}}})
		propose(t, leader, fsm.Command{SetLimit: &fsm.SetLimit{Budget: "b", Metric: "m", Amount: 2,
			For: 10 * time.Second}})
		start := time.Now()
		for _, n := range c.nodes {
			w, err := n.fsm.Watch([]string{"b"})
			if err != nil {
				t.Fatal(err)
			}
			for revision := uint64(0); revision < 3; revision = w.Take()[0].Revision {
				<-w.Changed()
			}
			w.Close()
			if took := time.Since(start); took < 9*time.Second || took > 11*time.Second {
				t.Errorf("%s told of the end after %v, want 10s", n.id, took)
			}
		}
	})
}
