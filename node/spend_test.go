package node

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/spend"
)

// TestHoldsOnTheLeader: the overview shows holds and denied asks, and the leader books the hold of
// a silent reporter although nothing else is proposed.
func TestHoldsOnTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := startVirtual(t, 1, nil).leader("")
		time.Sleep(5 * time.Second) //nolint:forbidigo // virtual time, for the cluster's upgrade
		propose(t, leader, fsm.Command{PutBudget: &fsm.PutBudget{Budget: budget.Budget{Name: "b",
			Limits: []budget.Limit{{Metric: spend.Cost, Amount: 100, Per: time.Hour}}}}})
		b := spend.Account{Budget: "b"}
		report := fsm.Command{Spend: &spend.Report{Seq: 1, Asks: []spend.Ask{
			{Account: b, Hold: 1, Amount: 80}, {Account: b, Hold: 2, Amount: 50},
			{Account: b, Hold: 3, Amount: 50, Prefetch: 60}}}}
		if got := sizeOf(&report); got != 3 {
			t.Errorf("the report counts as %d commands, want 3", got)
		}
		propose(t, leader, report)
		d := overviewOf(t, leader, "")
		if len(d.Holders) != 1 || d.Holders[0].Holdings[0].Amount != 80 {
			t.Errorf("got the holders %+v, want one of 80", d.Holders)
		}
		if n := d.Denials; len(n) != 1 || n[0].Count != 1 || n[0].Reason != "used_up" {
			t.Errorf("got the denials %+v, want one for used_up", n)
		}
		time.Sleep(spend.SilenceTimeout + time.Second) //nolint:forbidigo // virtual time
		leader.fsm.View(func(s *fsm.State) {
			rows, _ := s.Usage(fsm.UsageQuery{Budget: "b", By: fsm.ByDay})
			if len(rows) != 1 || rows[0].Estimated != 80 {
				t.Errorf("got the history %+v, want an estimate of 80", rows)
			}
		})
	})
}
