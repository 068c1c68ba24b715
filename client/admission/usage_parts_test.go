package admission

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
)

func TestPeekAccountsForTheRefillThatPartsTake(t *testing.T) {
	const ms = time.Millisecond
	limit := budget.Limit{Metric: "m", Kind: budget.KindBucket, Amount: 100, Burst: 100,
		Per: time.Second}
	for parts, want := range map[budget.Credits][2]time.Duration{
		0: {10 * ms, 200 * ms}, 50: {20 * ms, 400 * ms}, 90: {100 * ms, time.Second},
		100: {time.Second, time.Second},
	} {
		accounts := []admin.LimitUsage{{Limit: limit, Used: 100, Parts: parts}}
		u := newUsage([]admin.BudgetStatus{{Limits: accounts}}, client.Status{})
		got := [2]time.Duration{u.quotas[0].Next.Truncate(10 * ms), u.retryAfter(0, 20).Truncate(10 * ms)}
		if got != want {
			t.Errorf("%d parts: got %v for 1 and 20 credits, want %v", parts, got, want)
		}
	}
}
