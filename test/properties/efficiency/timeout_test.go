package efficiency

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
)

// A caller times out while its lease request is in flight. Another process then needs the credits,
// before or after the holder's report reaches the leader.
func TestCreditsOfATimedOutCallerAreRecalled(t *testing.T) {
	for _, kind := range []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket} {
		for _, rtt := range []time.Duration{40 * time.Millisecond, 200 * time.Millisecond} {
			for _, delay := range []time.Duration{rtt * 2 / 3, rtt * 5 / 4, 3 * rtt} {
				for _, need := range []int64{abandonedCost, abandonedLimit - 1} {
					for name, request := range patientRequests {
						t.Run(fmt.Sprint(kind, "/", rtt, "/", delay, "/", need, "/", name), func(t *testing.T) {
							synctest.Test(t, func(t *testing.T) {
								other := abandonGrant(t, kind, rtt)
								sleepUntil(time.Now().Add(delay))
								ctx, cancel := context.WithTimeout(t.Context(), 5*rtt)
								defer cancel()
								if err := request(ctx, other, need); err != nil {
									t.Fatal(err)
								}
								if d, err := other.Decide(t.Context(), abandonedLimit-need); d.Verdict != client.Denied {
									t.Errorf("beyond the limit: got %v, %v, want a denial", d.Verdict, err)
								}
							})
						})
					}
				}
			}
		}
	}
}

const abandonedLimit, abandonedCost = 1000, 600

// patientRequests request n credits until they are admitted or the context ends.
var patientRequests = map[string]func(ctx context.Context, l *client.Limiter, n int64) error{
	"Wait": func(ctx context.Context, l *client.Limiter, n int64) error { return l.Wait(ctx, n) },
	"Decide": func(ctx context.Context, l *client.Limiter, n int64) error {
		for {
			if d, err := l.Decide(ctx, n); err != nil || d.Allowed() || ctx.Err() != nil {
				return errors.Join(err, d.Err())
			}
			sleepUntil(time.Now().Add(20 * time.Millisecond))
		}
	},
}

// abandonGrant has a remote process spend one credit, and then time out just after it has requested
// abandonedCost. It returns the limiter of another process.
func abandonGrant(t *testing.T, kind budget.Kind, rtt time.Duration) *client.Limiter {
	t.Helper()
	cluster := clienttest.NewCoordinator(budget.Budget{Name: "b", Limits: []budget.Limit{
		{Metric: "requests", Kind: kind, Amount: abandonedLimit, Per: 24 * time.Hour}}})
	t.Cleanup(cluster.Close)
	other, err := cluster.Client().Limiter(t.Context(), "b", client.WithoutPrefetch())
	if err != nil {
		t.Fatal(err)
	}
	slow := &link{delay: rtt / 2, requests: new(atomic.Int64)}
	remote, err := cluster.Client(slow.option()).Limiter(t.Context(), "b")
	if err != nil {
		t.Fatal(err)
	}
	if d := remote.Allow(); !d.Allowed() { // after Allow, a limiter keeps its unspent credits
		t.Fatal(d.Err())
	}
	sleepUntil(time.Now().Add(rtt * 5 / 2))
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	if remote.Wait(ctx, abandonedCost) == nil {
		t.Fatal("the caller did not time out")
	}
	return other
}

// Under overload, the leader offers credits to waiters that are about to time out. Their last items
// once had no ticket, so their own offers denied them, and only 0.66 was served.
func TestWaitersNearTheirDeadlineClaimTheirTurn(t *testing.T) {
	r := measure(t, must(parseCell("sliding 10/1s 20 3 Wait rtt=200ms")), 2, 1)
	if r.served < 0.73 {
		t.Errorf("served %.3f, want at least 0.73", r.served)
	}
}
