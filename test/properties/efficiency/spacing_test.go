package efficiency

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/internal/budgetfile"
)

// spacingCase is a workload on a budget of rpm requests a minute with a burst of 1.
type spacingCase struct {
	rpm, processes, callers int // callers of each process
	rtt                     time.Duration
	// method is Wait or Reserve in a closed loop, or Decide or Allow at 80 % of the rate.
	method string
	keyed  bool
}

// spacingTurns is the length of a run, in intervals between two requests.
const spacingTurns = 150

func (c spacingCase) interval() time.Duration { return time.Minute / time.Duration(c.rpm) }

// spacedLimiter is a Limiter or a Key.
type spacedLimiter interface {
	AllowCost(client.Cost) client.Decision
	DecideCost(context.Context, client.Cost) (client.Decision, error)
	WaitCost(context.Context, client.Cost) error
	Reserve(context.Context, client.Cost) (*client.Reservation, error)
}

func (c spacingCase) open(t *testing.T, process *client.Client) spacedLimiter {
	t.Helper()
	if c.keyed {
		keys, err := process.Keyed(t.Context(), "b")
		if err != nil {
			t.Fatal(err)
		}
		return keys.For("k")
	}
	l, err := process.Limiter(t.Context(), "b")
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// call makes one request, and reports whether it was admitted.
func (c spacingCase) call(ctx context.Context, l spacedLimiter) bool {
	cost := client.Cost{"requests": 1, "tokens": 100}
	switch c.method {
	case "Wait":
		return l.WaitCost(ctx, cost) == nil
	case "Reserve":
		r, err := l.Reserve(ctx, cost)
		if err == nil {
			time.AfterFunc(time.Second/4, func() { _ = r.Settle(client.Cost{"tokens": 50}) })
		}
		return err == nil
	case "Allow":
		return l.AllowCost(cost).Allowed()
	}
	d, _ := l.DecideCost(ctx, cost)
	return d.Allowed()
}

// run returns the times of each process's admissions, and the admitted share of what an exact
// bucket admits after the warm-up.
func (c spacingCase) run(t *testing.T) (times [][]time.Duration, share float64) {
	t.Helper()
	budgets, err := budgetfile.Parse(fmt.Appendf(nil, `budgets: [{name: b, keyed: %t, limits: [
		{metric: requests, kind: sliding, amount: %d, per: 1m, burst: 1},
		{metric: tokens, kind: sliding, amount: %d, per: 1m}]}]`, c.keyed, c.rpm, 200*c.rpm))
	if err != nil {
		t.Fatal(err)
	}
	cluster := clienttest.NewCoordinator(budgets...)
	defer cluster.Close()
	limiters := make([]spacedLimiter, c.processes)
	for i := range limiters {
		slow := &link{delay: c.rtt / 2, requests: new(atomic.Int64)}
		limiters[i] = c.open(t, cluster.Client(slow.option()))
	}
	const warmUp = 500 * time.Millisecond
	ctx, cancel := context.WithTimeout(t.Context(), warmUp+spacingTurns*c.interval())
	defer cancel()
	var mu sync.Mutex
	var callers sync.WaitGroup
	began, load := time.Now(), 1.0
	times = make([][]time.Duration, c.processes)
	call := func(i int) {
		if c.call(ctx, limiters[i]) {
			mu.Lock()
			defer mu.Unlock()
			if times[i] = append(times[i], time.Since(began)); time.Since(began) > warmUp {
				share++
			}
		}
	}
	for i := 0; ctx.Err() == nil && (c.method == "Decide" || c.method == "Allow"); i++ {
		load = 0.8
		callers.Go(func() { call(i % c.processes) })
		time.Sleep(c.interval() * 5 / 4) //nolint:forbidigo // virtual time
	}
	for i := range c.processes * c.callers {
		callers.Go(func() {
			for ctx.Err() == nil {
				call(i % c.processes)
			}
		})
	}
	callers.Wait()
	return times, share / spacingTurns / load
}

// largestBurst returns the smallest burst for which sorted times are within burst + rate × t.
func largestBurst(times []time.Duration, interval time.Duration) (burst float64) {
	var fullAt time.Duration
	for _, at := range times {
		fullAt = max(fullAt, at) + interval
		burst = max(burst, float64(fullAt-at)/float64(interval))
	}
	return burst
}

// check requires even spacing in each process, the fleet's bound, and a share of the rate.
func (c spacingCase) check(t *testing.T, minShare float64) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		times, share := c.run(t)
		local := 0.0
		for _, own := range times {
			local = max(local, largestBurst(own, c.interval()))
		}
		fleet := largestBurst(slices.Sorted(slices.Values(slices.Concat(times...))), c.interval())
		t.Logf("%v: share %.2f, burst %.2f in a process and %.2f in the fleet", c, share, local, fleet)
		if capacity := (c.rpm + 374) / 375; share < minShare || local > 1 || fleet > float64(capacity) {
			t.Errorf("want a share of %.2f, and bursts of at most 1 and %d", minShare, capacity)
		}
	})
}

// TestEvenSpacing runs a burst of 1, which was once rejected above 376 requests a minute.
func TestEvenSpacing(t *testing.T) {
	const near, far = time.Millisecond, 20 * time.Millisecond
	for _, c := range []spacingCase{
		{75, 1, 1, near, "Wait", false},
		{600, 1, 10, far, "Reserve", false},
		{600, 3, 5, near, "Wait", true},
		{750, 1, 0, far, "Decide", true},
		{6000, 1, 1, far, "Wait", true},
		{6000, 1, 0, far, "Allow", false},
		{6000, 3, 10, far, "Reserve", true},
		{60_000, 1, 1, far, "Reserve", false},
		{60_000, 3, 30, far, "Wait", false},
	} {
		c.check(t, 0.95)
	}
}
