package client_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/test/tier"
)

// Remaining was too low by nearly half of the limit, because each process leased as much ahead as
// its burst had spent. This test asserts the bounds that the comment of Quota states.
func TestRemainingIsWithinItsBounds(t *testing.T) {
	tier.Long(t)
	const amount, processes = 2000, 10
	for _, kind := range []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket} {
		for _, traffic := range []struct {
			burst int // consecutive requests of one process
			gap   time.Duration
			// steady is the number of first requests, which each process makes 5 s apart.
			steady budget.Credits
		}{{1, time.Millisecond, 0}, {1, time.Second, 0}, {70, 0, 0}, {70, 0, 210}} {
			withCoordinator(t, fmt.Sprint(kind, traffic), []budget.Budget{api(limitOf(kind, amount, day))},
				func(t *testing.T, c *clienttest.Coordinator) {
					var fleet [processes]observedLimiter
					for i := range fleet {
						fleet[i].Limiter = openAPI(t, c.Client())
					}
					start, lowest := time.Now(), budget.Credits(0)
					for used := budget.Credits(1); used <= amount*3/4; used++ {
						l := &fleet[int(used)/traffic.burst%processes]
						if used < traffic.steady {
							l = &fleet[used%processes]
							pass(5 * time.Second / processes)
						}
						if d, err := l.Decide(t.Context(), 1); err != nil || !d.Allowed() {
							t.Fatalf("request %d: got %v, %v", used, d.Err(), err)
						}
						l.own++
						synctest.Wait()
						exact := amount - used
						if kind == budget.KindBucket {
							exact = min(amount, exact+budget.Credits(time.Since(start)*amount/day))
						}
						for i := range fleet {
							unseen := fleet[i].observe(t, used)
							off := fleet[i].Quota().Remaining - exact
							if lowest = min(lowest, off); off < -amount/8 || off > unseen {
								t.Fatalf("request %d: process %d is off by %d, want %d..%d",
									used, i, off, -amount/8, unseen)
							}
						}
						pass(traffic.gap)
					}
					t.Logf("at most %d too low, %d commands", -lowest, c.Commands())
				})
		}
	}
}

// observedLimiter is a limiter and what the test knows of its latest response.
type observedLimiter struct {
	*client.Limiter
	own    budget.Credits // admitted by this limiter
	calls  uint64
	at     time.Time
	others budget.Credits // admitted by other limiters before the response
}

// observe returns how much the other limiters have admitted since the latest response.
func (l *observedLimiter) observe(t *testing.T, used budget.Credits) budget.Credits {
	if calls := l.Status().Counters.Calls; calls != l.calls {
		l.calls, l.at, l.others = calls, time.Now(), max(0, used-l.own-1)
	}
	if age := time.Since(l.at); age > lease.KeepAlive {
		t.Fatalf("the latest response is %v old", age)
	}
	return used - l.own - l.others
}
