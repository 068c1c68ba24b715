package admission

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/leased-io/leased/budget"
)

const (
	// minTimeToBegin is the part of a reservation's BeginWithin that pacing leaves to the caller.
	minTimeToBegin = 10 * time.Millisecond
	// maxPacedLimits bounds a durablePacer. It is more than a cluster reserves between two sweeps.
	maxPacedLimits     = 65_536
	pacerSweepInterval = time.Second
)

// durablePacer spaces durable reservations on paced token buckets, because they bypass the limiter
// and its pacer. It delays the response and never denies, so a retry still finds its reservation.
// The zero value is ready to use.
type durablePacer struct {
	mu      sync.Mutex
	fullAt  map[pacedLimit]time.Time // the theoretical arrival times of GCRA
	sweptAt time.Time
}

type pacedLimit struct {
	account string
	index   int
}

// wait blocks until the turn of a reservation that the cluster has granted. It returns sooner if
// the turn is too late to begin the work, since the fleet's bound depends on that. The error is
// that of ctx.
func (p *durablePacer) wait(
	ctx context.Context, r Request, u usage, needs []budget.Credits, beginWithin time.Duration,
) error {
	limits := u.layout.Limits()
	if u.shadow || !slices.ContainsFunc(limits, budget.Limit.Paced) {
		return nil
	}
	account := fmt.Sprintf("%q%q", r.Budget, r.Labels)
	select {
	case <-time.After(p.take(account, limits, needs, beginWithin-minTimeToBegin)):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// take charges needs to an account's paced limits, and returns the time until their turn.
func (p *durablePacer) take(
	account string, limits []budget.Limit, needs []budget.Credits, maxDelay time.Duration,
) (delay time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if p.fullAt == nil {
		p.fullAt = map[pacedLimit]time.Time{}
	}
	if now.Sub(p.sweptAt) >= pacerSweepInterval {
		maps.DeleteFunc(p.fullAt, func(_ pacedLimit, at time.Time) bool { return at.Before(now) })
		p.sweptAt = now
	}
	untilFull := func(i int) time.Duration { return max(0, p.fullAt[pacedLimit{account, i}].Sub(now)) }
	for i, n := range needs {
		if l := limits[i]; n > 0 && l.Paced() {
			delay = max(delay, min(maxDelay, untilFull(i)-l.RefillTime(max(0, l.Burst-n))))
		}
	}
	for i, n := range needs {
		if l := limits[i]; n > 0 && l.Paced() && len(p.fullAt) < maxPacedLimits {
			// A reservation that could not wait for its turn empties the bucket, and leaves no debt.
			full := min(max(delay, untilFull(i))+l.RefillTime(n), delay+l.RefillTime(l.Burst))
			p.fullAt[pacedLimit{account, i}] = now.Add(full)
		}
	}
	return delay
}
