package admission_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/clienttest"
)

// TestParallelRefundsKeepTheLimit: a common fixed window accepted a credit from every refund that
// had read its usage, so a key could spend more than its limit.
func TestParallelRefundsKeepTheLimit(t *testing.T) {
	const amount, day = 5, 24 * time.Hour
	for name, limits := range map[string][]budget.Limit{
		"fixed window":          {{Per: day}},
		"first hit":             {{Per: day, FirstHit: true}},
		"sliding window":        {{Per: day, Kind: budget.KindSliding}},
		"token bucket":          {{Per: day, Kind: budget.KindBucket}},
		"two alignments":        {{Per: day}, {Align: budget.AlignDay}},
		"first hit and aligned": {{Per: day, FirstHit: true}, {Align: budget.AlignDay}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				for i := range limits {
					limits[i].Metric, limits[i].Amount = "requests", amount
				}
				cluster := clienttest.NewCoordinator(budget.Budget{Name: "b", Limits: limits})
				t.Cleanup(cluster.Close)
				s := newService(t, admission.DefaultConfig(cluster.Client()))
				r, counter := admission.Request{Budget: "b"}, admission.NewDenialCounter()
				want(t, s.Check(t.Context(), r), admission.Allowed)
				var refunds sync.WaitGroup
				for range 10 {
					refunds.Go(func() {
						_, d := s.Refund(t.Context(), r, counter, false)
						want(t, d, admission.Allowed)
					})
				}
				refunds.Wait()
				synctest.Wait()
				for range amount {
					want(t, s.Check(t.Context(), r), admission.Allowed)
				}
				want(t, s.Check(t.Context(), r), admission.Denied)
			})
		})
	}
}

// A refund reaches every limit that the request was charged to, and concurrent refunds raise none.
func TestRefundReachesEveryLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const day = 24 * time.Hour
		cluster := newCluster(t, budget.Budget{Name: "api",
			Rules: budget.Rules{Mode: budget.ModeStrict}, Limits: []budget.Limit{
				{Metric: "m", Amount: 5, Per: time.Hour, Kind: budget.KindBucket},
				{Metric: "m", Amount: 5, Per: time.Hour, Kind: budget.KindSliding},
				{Metric: "m", Amount: 5, Per: time.Hour},
				{Metric: "m", Amount: 5, Per: day, FirstHit: true},
				{Metric: "m", Amount: 5, Align: budget.AlignDay},
			}})
		c := cluster.Client()
		s, denials := newService(t, admission.DefaultConfig(c)), admission.NewDenialCounter()
		request := admission.Request{Budget: "api"}
		wantLeft := func(want budget.Credits) {
			t.Helper()
			status, err := c.Admin().GetBudget(t.Context(), "api", "")
			if err != nil {
				t.Fatal(err)
			}
			for _, l := range status.Limits {
				if l.Left != want {
					t.Errorf("%s: got %d left, want %d", l.Limit.Name(status.Budget.Limits), l.Left, want)
				}
			}
		}
		for range 3 {
			s.Check(t.Context(), request)
		}
		wantLeft(2)
		if got, d := s.Refund(t.Context(), request, denials, false); !got.Refunded {
			t.Fatalf("got %+v and %+v, want a refund", got, d)
		}
		wantLeft(3)
		var refunds sync.WaitGroup
		for range 8 {
			refunds.Go(func() { s.Refund(t.Context(), request, denials, false) })
		}
		refunds.Wait()
		wantLeft(5)
	})
}
