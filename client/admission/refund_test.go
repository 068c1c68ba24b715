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
	for name, c := range map[string]struct {
		limits   []budget.Limit
		admitted int
	}{
		"fixed window":   {[]budget.Limit{{Per: day}}, amount - 1},
		"first hit":      {[]budget.Limit{{Per: day, FirstHit: true}}, amount},
		"sliding window": {[]budget.Limit{{Per: day, Kind: budget.KindSliding}}, amount},
		"token bucket":   {[]budget.Limit{{Per: day, Kind: budget.KindBucket}}, amount},
		// One credit selects both limits in these cases.
		"two alignments": {[]budget.Limit{{Per: day}, {Align: budget.AlignDay}}, amount - 1},
		"first hit and aligned": {
			[]budget.Limit{{Per: day, FirstHit: true}, {Align: budget.AlignDay}}, amount - 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				for i := range c.limits {
					c.limits[i].Metric, c.limits[i].Amount = "requests", amount
				}
				cluster := clienttest.NewCoordinator(budget.Budget{Name: "b", Limits: c.limits})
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
				for range c.admitted {
					want(t, s.Check(t.Context(), r), admission.Allowed)
				}
				want(t, s.Check(t.Context(), r), admission.Denied)
			})
		})
	}
}
