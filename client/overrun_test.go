package client_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
)

// TestAWrongSettlementSparesTheParent: a limiter that was told a timestamp for a token count leased
// the whole parent to repay it, and every other tenant was denied.
func TestAWrongSettlementSparesTheParent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hourly := func(n budget.Credits) []budget.Limit {
			return []budget.Limit{{Metric: "tokens", Amount: n, Per: time.Hour}}
		}
		coordinator := clienttest.NewCoordinator(budget.Budget{Name: "org", Limits: hourly(1_000_000)},
			budget.Budget{Name: "small", Parent: "org", Limits: hourly(10)})
		defer coordinator.Close()
		ctx, c := t.Context(), coordinator.Client()
		l, err := c.Limiter(ctx, "small")
		if err != nil {
			t.Fatal(err)
		}
		r, err := l.Reserve(ctx, client.Cost{"tokens": 1})
		if err != nil {
			t.Fatal(err)
		}
		if err := r.Settle(client.Cost{"tokens": 1_798_165_000}); err != nil {
			t.Fatal(err)
		}
		// The limiter repays what it can, and returns the rest.
		time.Sleep(time.Minute) //nolint:forbidigo // in a synctest bubble
		org, err := c.Admin().GetBudget(ctx, "org", "")
		if err != nil {
			t.Fatal(err)
		}
		if used := org.Limits[0].Used; used < 11 || used > 100 {
			t.Errorf("%d are used of the parent, want 11 and what the limiter holds ahead", used)
		}
	})
}
