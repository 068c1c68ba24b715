package clienttest

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/test/tier"
)

// admittedIn returns how many requests a caller that always waits gets admitted in d.
func admittedIn(t *testing.T, d time.Duration, wait func(context.Context, int64) error) (n int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	for wait(ctx, 1) == nil {
		n++
	}
	<-ctx.Done()
	return n
}

// TestLimitersFollowKeyRates: a running limiter admits at the rate of its key's plan, also if the
// plan's bucket fills much faster or slower than the budget's, and follows each change at once.
func TestLimitersFollowKeyRates(t *testing.T) {
	tier.Long(t)
	tenants := func(pro budget.Credits) budget.Budget {
		return budget.Budget{Name: "api", Keyed: true,
			Limits: []budget.Limit{
				{Metric: "requests", Kind: budget.KindBucket, Amount: 60, Burst: 10, Per: time.Minute}},
			Plans: []budget.Plan{
				{Name: "pro", Limits: []budget.LimitAmount{{Metric: "requests", Amount: pro, Burst: 10}}},
				{Name: "slow", Limits: []budget.LimitAmount{{Metric: "requests", Amount: 6, Burst: 10}}}}}
	}
	for _, keyed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := NewCoordinator(tenants(300))
			defer c.Close()
			cl, ctx := c.Client(), t.Context()
			must := func(_ any, err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			set := func(k budget.KeySettings) func() {
				k.Key = "acme"
				return func() {
					must(cl.Admin().SetKeys(ctx, "api", []budget.KeySettings{k}, admin.SetKeysOptions{}))
				}
			}
			set(budget.KeySettings{Plan: "pro"})()
			l, err := cl.Limiter(ctx, "api", client.WithKey("acme"))
			must(l, err)
			wait := l.Wait
			if keyed {
				k, err := cl.Keyed(ctx, "api")
				must(k, err)
				wait = k.For("acme").Wait
			}
			for i, step := range []struct {
				change      func()
				least, most int // in 20 s
			}{
				{func() {}, 95, 110},
				{func() { must(cl.Admin().PutBudget(ctx, tenants(600))) }, 185, 210},
				{set(budget.KeySettings{Plan: "pro", Blocked: true}), 0, 0},
				{set(budget.KeySettings{Plan: "slow"}), 10, 12},
				{set(budget.KeySettings{}), 18, 22},
				{set(budget.KeySettings{Plan: "pro"}), 185, 210},
			} {
				step.change()
				pass(10 * time.Millisecond) // in which the limiter is notified
				if got := admittedIn(t, 20*time.Second, wait); got < step.least || got > step.most {
					t.Errorf("keyed %t, step %d: got %d, want %d..%d", keyed, i, got, step.least, step.most)
				}
			}
		})
	}
}
