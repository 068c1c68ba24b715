package client_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/test/tier"
)

// TestSmoothing: with a burst of 1 a fleet leaves a gap between any two requests.
func TestSmoothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		budgets, err := budgetfile.Parse([]byte(
			"budgets: [{name: b, limits: [{metric: requests, amount: 240, per: 1m, burst: 1}]}]"))
		if err != nil {
			t.Fatal(err)
		}
		c := clienttest.NewCoordinator(budgets...)
		defer c.Close()
		var mu sync.Mutex
		var last time.Time
		var waiting sync.WaitGroup
		began, least := time.Now(), time.Hour
		for range 3 {
			l := limiterOf(t, c)
			for range 7 {
				waiting.Go(func() {
					if err := l.Wait(context.Background(), 1); err != nil {
						t.Error(err)
					}
					mu.Lock()
					defer mu.Unlock()
					least, last = min(least, time.Since(last)), time.Now()
				})
			}
		}
		waiting.Wait()
		if gap := 250 * time.Millisecond; least < gap-gap/50 || time.Since(began) > 21*gap*5/4 {
			t.Errorf("21 requests took %v, and two of them were only %v apart", time.Since(began), least)
		}
	})
}

// TestCrowdOnASmallBurst: many processes that want more than there is use all of it, and come for
// their credits one after the other. They once came together, 40 times for each admission.
func TestCrowdOnASmallBurst(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, func(t *testing.T) {
		const processes, perSecond, burst, length = 40, 100, 50, 10 * time.Second
		c := clienttest.NewCoordinator(budget.Budget{Name: "b", Limits: []budget.Limit{{
			Metric: "requests", Kind: budget.KindBucket, Amount: perSecond, Per: time.Second,
			Burst: burst}}})
		defer c.Close()
		ctx, cancel := context.WithTimeout(t.Context(), length)
		defer cancel()
		limiters := make([]*client.Limiter, processes)
		var waiting sync.WaitGroup
		for i := range limiters {
			limiters[i] = limiterOf(t, c)
			for range 2 {
				waiting.Go(func() {
					for limiters[i].Wait(ctx, 1) == nil { // until the time is over
					}
				})
			}
		}
		waiting.Wait()
		var admitted, calls, least uint64
		for i, l := range limiters {
			n := l.Status().Counters
			admitted, calls = admitted+n.Admitted, calls+n.Calls
			if least = min(least, n.Admitted); i == 0 {
				least = n.Admitted
			}
		}
		t.Logf("%d admitted in %v, %d at the least by each of %d; %d calls", admitted, length, least,
			processes, calls)
		if could := uint64(length.Seconds()*perSecond + burst); admitted < could*95/100 ||
			calls > 5*admitted || least < admitted/processes*3/4 {
			t.Errorf("want nearly %d, a fair part for each, and 5 calls for an admission at most", could)
		}
	})
}

// TestTurnsOfThoseWhoLeft: after a crowd had given up, whoever came behind it still waited for its
// turn, 30 seconds at a bucket that had been full for 28.
func TestTurnsOfThoseWhoLeft(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, func(t *testing.T) {
		c := clienttest.NewCoordinator(budget.Budget{Name: "b", Limits: []budget.Limit{{
			Metric: "requests", Kind: budget.KindBucket, Amount: 10, Per: time.Second, Burst: 10}}})
		defer c.Close()
		hasty, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var crowd sync.WaitGroup
		for range 300 {
			l := limiterOf(t, c)
			crowd.Go(func() { _ = l.Wait(hasty, 1) })
		}
		<-time.After(100 * time.Millisecond)
		began := time.Now()
		if err := limiterOf(t, c).Wait(t.Context(), 1); err != nil || time.Since(began) > 3*time.Second {
			t.Errorf("%v after %v", err, time.Since(began))
		}
		crowd.Wait()
	})
}

func limiterOf(t *testing.T, c *clienttest.Coordinator) *client.Limiter {
	t.Helper()
	l, err := c.Client().Limiter(t.Context(), "b")
	if err != nil {
		t.Fatal(err)
	}
	return l
}
