package metering_test

import (
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// TestTheUpstreamCountsARequestFromItsArrival, which is at its response or after the transit time.
// A key with a token bucket admits from leases, and the other one by central decisions.
func TestTheUpstreamCountsARequestFromItsArrival(t *testing.T) {
	const ms, drift = time.Millisecond, 300 * time.Millisecond
	sliding := limitOf(budget.KindSliding, "requests", 100, time.Minute)
	bucket := limitOf(budget.KindBucket, "tokens", 1e6, time.Minute)
	for _, limits := range [][]budget.Limit{{sliding}, {sliding, bucket}} {
		for _, tt := range []struct {
			budget         string
			warm           bool
			response, late time.Duration
		}{
			{"upstream", false, 10 * time.Second, 5 * time.Second},
			{"upstream", false, 2 * time.Second, 2 * time.Second},
			{"upstream", true, 10 * time.Second, time.Second},
			{"team", false, 10 * time.Second, 0},
		} {
			budgets := []budget.Budget{keyed(budgetOf(tt.budget, limits...))}
			inCluster(t, budgets, func(t *testing.T, c *cluster) {
				g, ctx := c.gateway(tt.budget+"/"), c.as(tt.budget+"/k")
				if tt.warm {
					g.chat(ctx, 1).want(t, 200)
					sleep(70 * time.Second)
				}
				c.respond = func(*http.Request) (*http.Response, error) {
					sleep(tt.response)
					return nil, nil //nolint:nilnil // the usual response
				}
				end := time.Now().Add(time.Minute + drift + tt.late)
				g.chat(ctx, 1).want(t, 200)
				sleep(time.Until(end) - 50*ms)
				before := c.used(g, tt.budget, "k")
				sleep(650 * ms)
				if after := c.used(g, tt.budget, "k"); before != 1 || after != 0 {
					t.Errorf("%d limits, %+v: %d count before the end and %d after, want 1 and 0",
						len(limits), tt, before, after)
				}
			})
		}
	}
}

// TestOnlyTheEndOfALargeColdBurstIsDelayed, by at most two seconds.
func TestOnlyTheEndOfALargeColdBurstIsDelayed(t *testing.T) {
	b := keyed(budgetOf("upstream", limitOf(budget.KindSliding, "requests", 100, time.Minute)))
	for _, tt := range []struct {
		warm     bool
		requests int
		spread   time.Duration
	}{{false, 50, 0}, {false, 100, 2 * time.Second}, {true, 99, 0}} {
		inCluster(t, []budget.Budget{b}, func(t *testing.T, c *cluster) {
			g, ctx := c.gateway("upstream/"), c.as("upstream/k")
			if tt.warm {
				g.chat(ctx, 1).want(t, 200)
				sleep(2 * time.Second)
			}
			c.respond = func(*http.Request) (*http.Response, error) {
				sleep(10 * time.Second)
				return nil, nil //nolint:nilnil // the usual response
			}
			began := time.Now()
			var requests sync.WaitGroup
			for range tt.requests {
				requests.Go(func() { g.chat(ctx, 1).want(t, 200) })
			}
			requests.Wait()
			sent := c.sentTimes()
			if got := sent[len(sent)-1].Sub(began); (got - tt.spread).Abs() > 100*time.Millisecond {
				t.Errorf("%+v: the last request was sent after %s", tt, got)
			}
		})
	}
}
