package scenarios

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
)

// TestResetGivesOneAmount: after a reset, a fleet admitted the amount plus its unspent leases.
func TestResetGivesOneAmount(t *testing.T) {
	const amount, day = 600, 24 * time.Hour
	for i, limit := range []budget.Limit{
		{Per: day}, {Align: budget.AlignMonth}, {Kind: budget.KindSliding, Per: day},
		{Kind: budget.KindBucket, Per: 30 * day},
	} {
		t.Run(fmt.Sprint("limit ", i), func(t *testing.T) {
			var w World
			dir := t.TempDir()
			synctest.Test(t, func(t *testing.T) {
				w = startNodes(t, dir)
				limit.Metric, limit.Amount = "tokens", amount
				w.Put(t, "llm", limit)
				operator := start(t, w).Admin()
				var fleet []*client.Limiter
				for range 3 {
					fleet = append(fleet, start(t, w).limiter(t))
				}
				for round := range 3 {
					for n := range 90 {
						fleet[n%3].Allow()
						pass(time.Millisecond)
					}
					_, err := operator.ResetAccount(within(t, time.Minute), "llm", admin.CreditTarget{})
					if err != nil {
						t.Fatal(err)
					}
					pass(100 * time.Millisecond)
					if round == 0 {
						continue // the next reset finds unspent leases, and not an exhausted limit
					}
					if got := exhaust(t, fleet[:round]); got != amount {
						t.Errorf("round %d: %d requests were admitted, want %d", round, got, amount)
					}
					_, _ = operator.ResetAccount(within(t, time.Minute), "llm", admin.CreditTarget{})
					pass(3 * time.Second)
				}
			})
			w.Judge(t)
		})
	}
}

// exhaust returns how many requests some limiters admit, until each has waited in vain.
func exhaust(t *testing.T, fleet []*client.Limiter) (admitted int) {
	for _, l := range fleet {
		for l.Wait(within(t, 3*time.Second), 1) == nil {
			admitted++
		}
	}
	return admitted
}
