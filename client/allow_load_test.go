package client

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/test/tier"
)

// At 80 % load, Allow was Pending for about four round trips at the end of each fixed window: the
// drift margin was not renewed, and the last leases covered only the mean demand. What remains is
// the round trip for the first lease of the next window. The seed is fixed, because a random burst
// exhausts the credits that a window's last renewal keeps in about one window of 50.
func TestAllowIsPendingOnlyAtTheWindowBoundary(t *testing.T) {
	tier.Long(t)
	const per, windows, perSec = 10 * time.Second, 10, 800
	for _, c := range []struct {
		name      string
		rtt, slow time.Duration // every third response takes slow, until shortly before the boundary
	}{
		{"fast", time.Millisecond / 2, time.Millisecond / 2},
		{"outliers", time.Millisecond, 15 * time.Millisecond},
	} {
		t.Run(c.name, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(1, 0))
			synctest.Test(t, func(t *testing.T) {
				f := fake.New(t, 1)
				f.Put("api", budget.Limit{Metric: "requests", Amount: 10_000, Per: per})
				toBoundary := func() time.Duration { return (time.Since(f.Born)+per/2)%per - per/2 }
				var responses atomic.Int64
				f.Intercept(func(_ context.Context, _ any, decide func() (any, error)) (any, error) {
					rtt := c.rtt
					if responses.Add(1)%3 == 0 && toBoundary().Abs() > 10*c.slow {
						rtt = c.slow
					}
					pass(c.rtt / 2)
					defer pass(rtt - c.rtt/2)
					return decide()
				})
				l := open(t, newClient(t, f), "api")
				for time.Since(f.Born) < windows*per+per/2 {
					pass(time.Duration(rng.ExpFloat64() * float64(time.Second) / perSec))
					d, at := l.Allow(), toBoundary()
					if !d.Allowed() && time.Since(f.Born) > per/2 &&
						(at < -c.rtt-time.Millisecond || at > 2*c.rtt+time.Millisecond) {
						t.Errorf("%v at %v", d.Verdict, time.Since(f.Born))
					}
				}
			})
		})
	}
}
