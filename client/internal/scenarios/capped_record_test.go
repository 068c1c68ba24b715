package scenarios

import (
	"errors"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
)

// tokenBudget returns a budget with one window of tokens for each amount.
func tokenBudget(name, parent string, amounts ...budget.Credits) budget.Budget {
	b := budget.Budget{Name: name, Parent: parent}
	for i, amount := range amounts {
		per := time.Duration(i+1) * 10 * time.Second
		limit := budget.Limit{Metric: "tokens", Amount: amount, Per: per}
		b.Limits = append(b.Limits, limit.ZeroBlocks())
	}
	return b
}

// Record caps what it charges an ancestor. If leased credits covered all charges, the trace did not
// show the cap, and the checker reported the unequal levels as a violation.
func TestCappedRecordHasAValidTrace(t *testing.T) {
	user := func(amount budget.Credits) budget.Budget { return tokenBudget("user", "team", amount) }
	otherMetric, shadow := user(1000), user(1000)
	otherMetric.Limits[0].Metric, shadow.Mode = "requests", budget.ModeShadow
	for name, tc := range map[string]struct{ atReserve, atRecord budget.Budget }{
		"no limit on the metric": {otherMetric, otherMetric},
		"shadow mode":            {shadow, shadow},
		"blocked":                {user(1000), user(0)},
	} {
		t.Run(name, func(t *testing.T) {
			inTracedCluster(t, func(t *testing.T, w *nodesWorld, c *client.Client) {
				w.Cluster.Put(tokenBudget("org", "", 10_000), tokenBudget("team", "org", 100, 1000),
					tc.atReserve)
				pass(25 * time.Second)
				l, err := c.Limiter(t.Context(), "user")
				if err != nil {
					t.Fatal(err)
				}
				r, err := l.Reserve(within(t, time.Minute), client.Cost{"tokens": 80})
				if err != nil {
					t.Fatal(err)
				}
				w.Cluster.Put(tc.atRecord)
				pass(300 * time.Millisecond)
				// The refund leaves the limiter enough credits for Record.
				err = errors.Join(r.Settle(client.Cost{"tokens": 1}), l.Record(client.Cost{"tokens": 60}),
					l.Close(t.Context()))
				if err != nil {
					t.Fatal(err)
				}
			})
		})
	}
}

// A capped Record on a limit that was removed and re-created has a valid trace.
func TestCappedRecordOnARecreatedLimit(t *testing.T) {
	inTracedCluster(t, func(t *testing.T, w *nodesWorld, c *client.Client) {
		user, team := tokenBudget("user", "team", 1000), tokenBudget("team", "", 100, 1000)
		user.Limits[0].Metric, team.Limits[1].Metric = "requests", "bytes"
		noTokens := budget.Budget{Name: "team", Limits: team.Limits[1:]}
		w.Cluster.Put(team, user)
		pass(25 * time.Second)
		l, err := c.Limiter(t.Context(), "user")
		if err != nil {
			t.Fatal(err)
		}
		// The checker gives no verdict on a trace without admissions.
		if err := l.WaitCost(within(t, time.Second), client.Cost{"requests": 1}); err != nil {
			t.Fatal(err)
		}
		record := func(n int64) {
			if err := l.Record(client.Cost{"tokens": n}); err != nil {
				t.Fatal(err)
			}
		}
		for range 4 { // The debt exceeds what the window can repay.
			record(50)
			pass(100 * time.Millisecond)
		}
		for _, edit := range []budget.Budget{noTokens, team} {
			w.Cluster.Put(edit)
			pass(300 * time.Millisecond)
		}
		record(60)
		if err := l.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
	})
}
