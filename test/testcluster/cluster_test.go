package testcluster

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
)

// TestInMemory: a budget survives the loss of the leader, a new member and a restart of all nodes,
// and clients cannot read it during an outage. The users of the other modes test those.
func TestInMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(t, Config{Nodes: 3, Spares: 1})
		c.Put(budget.Budget{Name: "b", Limits: []budget.Limit{{Metric: "m", Amount: 1, Per: time.Hour}}})
		operator := c.Admin()
		wantReadable := func(when string, want bool) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			if _, err := operator.GetBudget(ctx, "b", ""); (err == nil) != want {
				t.Errorf("%s: got %v", when, err)
			}
		}
		old := c.Leader()
		if c.Isolate(old); c.Leader() == old {
			t.Errorf("%s leads though it is isolated", old)
		}
		wantReadable("with an isolated node", true)
		c.DisconnectClients()
		wantReadable("during an outage", false)
		c.Heal()
		c.Start("n4")
		c.WaitReady()
		c.Close()
		for _, id := range []string{"n2", "n3", "n4"} { // a majority only if n4 votes
			c.Start(id)
		}
		c.WaitReady()
		wantReadable("after a restart", true)
	})
}
