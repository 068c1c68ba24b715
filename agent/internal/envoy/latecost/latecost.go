// Package latecost charges the costs that Envoy reports after a response, if the call that reported
// them has ended without a decision. The work is done by then, and Envoy does not call again.
//
// A Queue owns those costs, summed by caller, account and window. A cost is counted once as charged
// or as dropped. It is dropped if the queue is full, after Timeout, if its request has become
// invalid, or at the end of its window, because it would use up the next one.
// An attempt without a decision charges nothing, or is refunded, so a retry does not charge twice.
// An attempt that fails open counts as charged, because the limiter reports it after the outage.
//
// Package envoy has one Queue for each server.
package latecost

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
)

const (
	// Timeout is how long a cost is retried. It covers a failover or a restart of the cluster.
	Timeout = time.Minute
	// MaxAccounts bounds the accounts with costs in a queue, at about 1 KB each.
	MaxAccounts = 16_384

	retryInterval = 250 * time.Millisecond
	// maxConcurrent bounds the attempts in flight, and attemptTimeout each of them.
	maxConcurrent  = 256
	attemptTimeout = 5 * time.Second
	// refundDelay is how long a denial is not final, because the credits that it lacks may be those of
	// an earlier attempt. The client repeats a refund at least every two seconds.
	refundDelay = 3 * time.Second
)

// Queue retries costs. It is safe for concurrent use.
type Queue struct {
	take             func(context.Context, admission.Request) admission.Decision
	charged, dropped func(hits int64)

	mu      sync.Mutex
	costs   map[account]*cost
	closed  bool
	cancel  context.CancelFunc // ends the rounds of retries; nil: there are none
	emptied chan struct{}      // closed after the last round
}

type account struct {
	caller      authz.Caller
	budget, key string
	limit       budget.Limit // of the request, if it has one
	windowEnd   time.Time
}

// cost is guarded by the queue's mu.
type cost struct {
	request  admission.Request // its Count is the sum
	addedAt  time.Time         // of the latest part
	deniedAt time.Time         // of the first denial; zero: there was none
}

// New returns an empty queue that charges with take, which is admission.Service.Take. The other
// functions count hits, and must not block. Hits beyond a limit count as charged.
func New(
	take func(context.Context, admission.Request) admission.Decision, charged, dropped func(int64),
) *Queue {
	return &Queue{take: take, charged: charged, dropped: dropped, costs: map[account]*cost{}}
}

// Add queues r.Count hits for the key in r.Labels, which count until windowEnd. It retains the
// labels, and does not block.
func (q *Queue) Add(r admission.Request, windowEnd time.Time) {
	a := account{caller: r.Caller, budget: r.Budget, key: r.Labels[admission.KeyLabel],
		windowEnd: windowEnd}
	if r.Limit != nil {
		a.limit = *r.Limit
	}
	r.Declared = nil // a retry must not recreate a rule that a reload has removed
	q.mu.Lock()
	defer q.mu.Unlock()
	switch c := q.costs[a]; {
	case q.closed, c == nil && len(q.costs) >= MaxAccounts:
		q.dropped(r.Count)
		return
	case c == nil:
		q.costs[a] = &cost{request: r, addedAt: time.Now()}
	default:
		c.request.Count, c.addedAt = min(c.request.Count+r.Count, int64(budget.MaxAmount)), time.Now()
	}
	if q.cancel == nil {
		var ctx context.Context
		ctx, q.cancel = context.WithCancel(context.Background())
		q.emptied = make(chan struct{})
		time.AfterFunc(retryInterval, func() { q.retry(ctx) })
	}
}

// Close goes on retrying until the queue is empty or ctx ends, and drops the rest.
func (q *Queue) Close(ctx context.Context) {
	q.mu.Lock()
	q.closed = true
	cancel, emptied := q.cancel, q.emptied
	q.mu.Unlock()
	if cancel != nil {
		defer context.AfterFunc(ctx, cancel)()
		<-emptied
	}
}

// retry makes one attempt for each cost, and schedules the next round if any remain.
func (q *Queue) retry(ctx context.Context) {
	q.mu.Lock()
	accounts := slices.Collect(maps.Keys(q.costs))
	q.mu.Unlock()
	for some := range slices.Chunk(accounts, maxConcurrent) {
		var attempts sync.WaitGroup
		for _, a := range some {
			attempts.Go(func() { q.attempt(ctx, a) })
		}
		attempts.Wait()
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	for a, c := range q.costs {
		if ctx.Err() != nil || c.hasExpired(a) {
			q.dropped(c.request.Count)
			delete(q.costs, a)
		}
	}
	if len(q.costs) > 0 {
		time.AfterFunc(retryInterval, func() { q.retry(ctx) })
		return
	}
	q.cancel()
	q.cancel = nil
	close(q.emptied)
}

// attempt charges the cost of an account, to which others may add meanwhile.
func (q *Queue) attempt(ctx context.Context, a account) {
	q.mu.Lock()
	c := q.costs[a]
	r, expired := c.request, c.hasExpired(a)
	q.mu.Unlock()
	if expired || ctx.Err() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, min(attemptTimeout, time.Until(a.windowEnd)))
	defer cancel()
	d := q.take(ctx, r)

	q.mu.Lock()
	defer q.mu.Unlock()
	done, count := r.Count, q.charged
	switch {
	case d.Outcome == admission.Forbidden, d.Outcome == admission.Invalid:
		count = q.dropped
	case d.Outcome != admission.Allowed && d.Outcome != admission.Denied:
		return
	case d.Granted < r.Count && c.awaitsRefund(d.Reset):
		done = d.Granted
	}
	count(done)
	if c.request.Count -= done; c.request.Count <= 0 {
		delete(q.costs, a)
	}
}

func (c *cost) hasExpired(a account) bool {
	return time.Since(c.addedAt) > Timeout || !time.Now().Before(a.windowEnd)
}

// awaitsRefund reports whether hits that a limit has denied are tried again. They are not if the
// window is about to end, since they belong to this one.
func (c *cost) awaitsRefund(reset time.Duration) bool {
	if c.deniedAt.IsZero() {
		c.deniedAt = time.Now()
	}
	return reset > refundDelay && time.Since(c.deniedAt) < refundDelay
}
