package metering

import (
	"context"
	"sync"
	"time"

	"github.com/leased-io/leased/internal/cost"
)

// A provider counts a request from its arrival. If the upstream's budget counted it from its
// admission, a prompt burst could arrive less than a period after one that was slow to connect.

const (
	// transitTime is how long a request may take to arrive. It costs a saturated per-minute limit up
	// to 1.6 % of its throughput.
	transitTime = time.Second
	// coldStartTime is how long the first requests may take, which wait for DNS and connections.
	coldStartTime = 5 * time.Second
	// coldAfter is the idle time after which net/http has closed its connections.
	coldAfter = 90 * time.Second
)

// transitEstimator estimates how long an Engine's requests take to reach the provider.
type transitEstimator struct {
	mu         sync.Mutex
	lastUse    time.Time
	coldUntil  time.Time
	unanswered int // see countRequest
}

// estimate returns the transit time of a request that is admitted now.
func (e *transitEstimator) estimate() time.Duration {
	now := time.Now()
	e.mu.Lock()
	defer e.mu.Unlock()
	if now.Sub(e.lastUse) > coldAfter {
		e.coldUntil, e.unanswered = now.Add(coldStartTime), 0
	}
	e.lastUse = now
	return max(transitTime, e.coldUntil.Sub(now))
}

// withTransit returns the context in which an account is reserved.
func (m *meter) withTransit(ctx context.Context, a *account) context.Context {
	if !a.upstream {
		return ctx
	}
	return cost.WithTransit(ctx, m.engine.transit.estimate)
}
