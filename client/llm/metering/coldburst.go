package metering

import (
	"context"
	"time"

	"github.com/leased-io/leased/budget"
)

// A fleet that starts together can have a whole window's requests in flight before the first 429
// returns. If the provider's limit is below the upstream's budget, it rejects all of the excess. So
// the second half of such a burst is spread out, which lets a 429 stop the rest.

const (
	// burstSpreadPart is the part of the limit's period over which the second half is spread: 2 s of a
	// minute. The transit time of a cold start covers that delay.
	burstSpreadPart = 30
	// minBurst is how many requests of a process must be without a response to be a burst.
	minBurst = 3
)

// coldBurstDelay counts a request whose accounts are reserved, and returns how long it should wait.
// That is 0 after the first two seconds of a cold start.
func (m *meter) coldBurstDelay() time.Duration {
	start, unanswered := m.engine.transit.countRequest()
	if time.Since(start) > coldStartTime || unanswered < minBurst || len(m.accounts) == 0 {
		return 0
	}
	a := m.accounts[len(m.accounts)-1]
	q := a.reservation.Quota()
	if !a.upstream || q.Kind != budget.KindSliding || q.Per > time.Minute || q.Limit == 0 {
		return 0
	}
	beyondHalf := max(1-2*float64(q.Remaining)/float64(q.Limit), 0)
	return max(time.Until(start.Add(time.Duration(beyondHalf*float64(q.Per/burstSpreadPart)))), 0)
}

// spreadColdBurst delays a request of a cold burst, if its deadline allows that.
func (m *meter) spreadColdBurst(ctx context.Context, deadline time.Time) {
	if delay := m.coldBurstDelay(); delay > 0 && delay < time.Until(deadline) {
		sleep(ctx, delay)
		m.backoff(ctx, recoveryPollInterval) // reads the fleet's pauses
	}
}

// countRequest returns when the latest cold start began, and how many requests since then have no
// response, including a new one.
func (e *transitEstimator) countRequest() (start time.Time, unanswered int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.unanswered++
	return e.coldUntil.Add(-coldStartTime), e.unanswered
}

func (e *transitEstimator) countResponse() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.unanswered = max(e.unanswered-1, 0)
}
