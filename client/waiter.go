package client

import (
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/pipeline"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/reports/queuedepth"
)

// waiter is a waiting request.
type waiter struct {
	wake        chan struct{} // size 1: one signal is enough, more are dropped
	since       int64         // Mono
	ticket      direct.Ticket
	span        rpc.Span
	depthTicket *queuedepth.Ticket
	notified    atomic.Bool  // its item is due
	wakesAt     atomic.Int64 // the Mono of its timer while it sleeps, and otherwise 0

	// Only the request's goroutine writes these.
	queue    *waitQueue    // nil: it is in none
	deadline time.Duration // the scheduler's uptime, or noDeadline
	// inLeaderQueue says that the leader has denied its latest item, with denial. It sends the next
	// when it is notified, or at the Mono retryAt.
	inLeaderQueue bool
	denial        Decision
	retryAt       int64

	// Guarded by waiters.mu.
	place                          link[waiter]
	cost                           [budget.MaxLimits]budget.Credits
	until                          time.Duration // deadline
	decides, exact, parked, active bool
	needsCluster                   bool // see grant.needsCluster
	depth                          *queuedepth.Waiter
	passedOn                       Decision // a denial that ends its wait, or zero
}

func newWaiter(since int64, span rpc.Span, depthTicket *queuedepth.Ticket) *waiter {
	return &waiter{wake: make(chan struct{}, 1), since: since, span: span, depthTicket: depthTicket,
		ticket: direct.NewTicket(rand.Uint64())}
}

func (w *waiter) signal() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// notify has the waiter send its item again.
func (w *waiter) notify() {
	w.notified.Store(true)
	w.signal()
}

// The following methods are for the request's goroutine, and accept a nil waiter.

func (w *waiter) isIn(p *part) bool {
	return w != nil && w.queue != nil && w.queue.of == p.handle
}

func (w *waiter) hasTicketInQueue() bool { return w != nil && w.inLeaderQueue }

func (w *waiter) askAgain() {
	if w != nil {
		w.notified.Store(true)
	}
}

// fallBehind follows an item without a response. The waiter asks again when it is its turn, because
// retries would reach the leader in any order.
func (w *waiter) fallBehind() {
	if w != nil && w.queue != nil {
		t := &w.queue.of.waiters
		t.mu.Lock()
		defer t.mu.Unlock()
		w.active = false
		t.setContendedLocked(w.queue, !w.parked || w.queue.contended)
	}
}

// untilRetry returns the time until the waiter's item is due without a notice, or 0 for never.
func (w *waiter) untilRetry(now lease.Reading) time.Duration {
	if !w.hasTicketInQueue() || w.retryAt <= now.Mono && w.queue.of.knowsOutage() {
		return 0
	}
	return max(time.Millisecond, time.Duration(w.retryAt-now.Mono))
}

// nextWait returns what the item that is sent now tells the leader.
func (w *waiter) nextWait(now lease.Reading, since int64) direct.Wait {
	if w == nil || w.queue == nil || w.decides {
		return direct.Wait{}
	}
	c := w.queue.of.client
	w.notified.Store(false)
	// The turn must come early enough for the item to be answered.
	wait := min(w.deadline-c.scheduler.uptime(), 2*maxTicketPause) - 9*c.batcher.RoundTrip().Smoothed/4
	if wait <= 0 {
		w.queue.of.waiters.passTurn(w)
	}
	// Even its last item needs the ticket, to claim the credits that the leader has offered it.
	return direct.Wait{Ticket: w.ticket, Wait: max(1, wait),
		Waited: time.Duration(max(0, now.Mono-since))}
}

// answered takes the answer to an item that has carried sent.
func (w *waiter) answered(sent direct.Wait, res *pipeline.Result) {
	if w == nil || w.queue == nil {
		return
	}
	if sent.Ticket == 0 {
		w.withdraw()
	}
	w.inLeaderQueue = res.Verdict == direct.Denied
	pause := min(untilResend(res)+noticeGrace, maxTicketPause)
	if res.Recalling && sent.Waited < recallPatience { // it learns the true retry time afterwards
		pause = min(pause, max(noticeGrace, 2*sent.Waited))
	}
	w.retryAt = res.At.Mono + int64(pause)
}

// withdraw removes the waiter from the leader's queues.
func (w *waiter) withdraw() {
	if w.inLeaderQueue {
		w.inLeaderQueue = false
		w.queue.of.post(pipeline.Update{Withdrawn: w.ticket})
	}
}

// granted lets as many followers ask as the balances of a granted item cover.
func (w *waiter) granted(parts []*part, res *pipeline.Result) {
	balances := res.Balances
	for _, p := range parts {
		if w.isIn(p) {
			p.waiters.activate(w, balances[:len(p.cost)], res.Order)
		}
		balances = balances[len(p.cost):]
	}
}

// untilResend returns how long after a denial its item should be sent again, so that it reaches the
// cluster just after the credits do.
func untilResend(res *pipeline.Result) time.Duration {
	rtt := time.Duration(res.At.Mono - res.Sent.Mono)
	return max(0, res.Duration-rtt+rtt/16)
}
