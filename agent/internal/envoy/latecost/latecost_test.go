package latecost

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/client/admission"
)

// rig is a queue in front of one account with a daily limit.
type rig struct {
	*Queue
	t *testing.T

	mu                     sync.Mutex
	outcome                admission.Outcome // of every attempt; 0: the limit decides
	left, charged, dropped int64
}

func inBubble(t *testing.T, test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, outcome: admission.Unavailable}
		count := func(sum *int64) func(int64) {
			return func(n int64) { r.do(func() { *sum += n }) }
		}
		r.Queue = New(r.take, count(&r.charged), count(&r.dropped))
		test(r)
	})
}

func (r *rig) do(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

func (r *rig) take(_ context.Context, request admission.Request) (d admission.Decision) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if d.Outcome, d.Reset = r.outcome, time.Hour; d.Outcome != 0 {
		return d
	}
	if d.Outcome, d.Granted = admission.Denied, min(r.left, request.Count); d.Granted > 0 {
		d.Outcome, r.left = admission.Allowed, r.left-d.Granted
	}
	return d
}

func (r *rig) add(key string, hits int64) {
	r.Add(admission.Request{Budget: "b", Labels: map[string]string{admission.KeyLabel: key},
		Count: hits}, time.Now().Truncate(24*time.Hour).Add(24*time.Hour))
}

func (r *rig) wantAfter(d time.Duration, left, charged, dropped int64) {
	r.t.Helper()
	time.Sleep(d) //nolint:forbidigo // in a synctest bubble
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.left != left || r.charged != charged || r.dropped != dropped {
		r.t.Errorf("got %d left, %d charged and %d dropped, want %d, %d and %d", r.left, r.charged,
			r.dropped, left, charged, dropped)
	}
}

func TestCostsAreChargedOnceAfterAnOutage(t *testing.T) {
	inBubble(t, func(r *rig) {
		r.add("k", 3)
		r.add("k", 4)
		r.wantAfter(Timeout-time.Second, 0, 0, 0)
		r.do(func() { r.outcome, r.left = 0, 10 })
		r.wantAfter(time.Hour, 3, 7, 0)
	})
}

func TestADenialWaitsForTheRefundOfAnEarlierAttempt(t *testing.T) {
	inBubble(t, func(r *rig) {
		r.outcome, r.left = 0, 2
		r.add("k", 9)
		r.wantAfter(time.Second, 0, 2, 0)
		r.do(func() { r.left = 5 })
		r.wantAfter(refundDelay, 0, 9, 0)
		r.do(func() { r.left = 5 })
		r.wantAfter(Timeout, 5, 9, 0)
	})
}

func TestCostsAreDropped(t *testing.T) {
	inBubble(t, func(r *rig) {
		r.add("expires", 1)
		r.wantAfter(Timeout+time.Second, 0, 0, 1)
		r.do(func() { r.outcome = admission.Forbidden })
		for i := range MaxAccounts + 2 {
			r.add(strconv.Itoa(i), 1)
		}
		r.wantAfter(0, 0, 0, 3)
		r.wantAfter(retryInterval, 0, 0, 3+MaxAccounts)
	})
}

func TestCloseRetriesUntilItsDeadline(t *testing.T) {
	for outcome, charged := range map[admission.Outcome]int64{0: 1, admission.Unavailable: 0} {
		inBubble(t, func(r *rig) {
			r.outcome, r.left = outcome, charged
			r.add("k", 1)
			ctx, cancel := context.WithTimeout(r.t.Context(), time.Second)
			defer cancel()
			r.Close(ctx)
			r.add("k", 10)
			r.wantAfter(0, 0, charged, 11-charged)
		})
	}
}
