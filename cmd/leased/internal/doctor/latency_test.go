package doctor

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/test/testcluster"
)

func withLimit(l budget.Limit) []admin.BudgetStatus {
	l.Metric = "requests"
	b := budget.Budget{Name: "api", Limits: []budget.Limit{l}}.Canonical()
	return []admin.BudgetStatus{{Budget: b, Limits: []admin.LimitUsage{{Limit: b.Limits[0]}}}}
}

func TestCheckLimits(t *testing.T) {
	const roundTrip = 100 * time.Millisecond
	bucket := budget.Limit{Kind: budget.KindBucket, Amount: 100, Per: time.Second}
	small := budget.Limit{Kind: budget.KindBucket, Amount: 100, Per: time.Second, Burst: 16}
	for _, test := range []struct {
		limit budget.Limit
		fix   string
	}{
		{bucket, ""},
		{small, "raise burst"},
		{budget.Limit{Amount: 10, Per: time.Second}, ""},
		{budget.Limit{Amount: 10, Per: 100 * time.Millisecond}, "raise per and amount"},
		{budget.Limit{Kind: budget.KindSlots, Amount: 10, Per: 100 * time.Millisecond}, "raise per,"},
	} {
		got := checkLimits(withLimit(test.limit), roundTrip)
		if len(got) != 1 || got[0].OK != (test.fix == "") || !strings.HasPrefix(got[0].Fix, test.fix) {
			t.Errorf("%+v: got %+v, want the fix %q", test.limit, got, test.fix)
		}
	}
	got := checkLimits(slices.Repeat(withLimit(small), maxSlowLimits+5), roundTrip)
	if len(got) != maxSlowLimits+1 || !strings.Contains(got[maxSlowLimits].Text, "5 more") {
		t.Errorf("got %+v, want %d limits and a count of the others", got, maxSlowLimits)
	}
}

// TestDistantClient: doctor reported no problem while every lease of a limit expired in transit.
func TestDistantClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := testcluster.New(t, testcluster.Config{})
		cluster.Put(withLimit(budget.Limit{Amount: 10, Per: 100 * time.Millisecond})[0].Budget,
			budget.Budget{Name: "users", Keyed: true,
				Limits: []budget.Limit{{Metric: "requests", Amount: 10, Per: time.Second}}})
		distant := client.WithDialOptions(grpc.WithChainUnaryInterceptor(func(ctx context.Context,
			method string, req, reply any, cc *grpc.ClientConn, next grpc.UnaryInvoker,
			opts ...grpc.CallOption,
		) error {
			<-time.After(80 * time.Millisecond)
			return next(ctx, method, req, reply, cc, opts...)
		}))
		checks, err := CheckCluster(t.Context(), cluster.Admin(distant), cluster.Endpoints(), "")
		checks = slices.DeleteFunc(checks, func(c Check) bool { return c.Name != "latency" })
		const want = "limit requests/100ms of budget api needs a round trip of at most 50ms, " +
			"but this machine's is 80ms"
		if err != nil || len(checks) != 1 || checks[0].Text != want {
			t.Errorf("got %+v, %v; want %q", checks, err, want)
		}
	})
}

func TestPartsWorkAtAnyRoundTrip(t *testing.T) {
	budgets := withLimit(budget.Limit{Kind: budget.KindBucket, Amount: 100, Per: time.Second})
	budgets[0].Budget.Regional = budget.Regional{Survive: time.Minute, Percent: 50}
	got := checkLimits(budgets, time.Second)
	if len(got) != 1 || !got[0].OK || !strings.Contains(got[0].Text, "only with --regional") {
		t.Errorf("got %+v, want a passed check that names the flag", got)
	}
}
