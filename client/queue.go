package client

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/reports/queuedepth"
)

// MaxWaiters is the maximum number of callers waiting on one limiter. Beyond it, Wait fails
// immediately with ErrOverloaded. Each waiter occupies a goroutine, and callers in a longer queue
// would not be served in time.
const MaxWaiters = 65_536

// noDeadline is the deadline of a waiter whose context has none.
const noDeadline = time.Duration(math.MaxInt64)

// waiter is a queued caller.
type waiter struct {
	request  Request // outlives a change of limits, unlike cost
	held     held
	cost     lease.Cost    // of the request, in the current layout
	since    int64         // Mono
	ticket   uint64        // as in caller
	deadline time.Duration // the scheduler's uptime, or noDeadline
	done     chan struct{} // closed once decision is set
	decision Decision
	would    Decision // the rejection for which its shadow limits were waived, or zero
	span     rpc.Span // nil: it is not traced

	// deciding is true if the caller waits only for a decision, and false if it waits for credits.
	deciding bool
	// denied is true if the caller waits for credits and its latest attempt was denied.
	denied bool
	// overtakes is true if the caller is deciding and goes before the head of the queue.
	overtakes bool
	// passedOver is true if the caller is deciding and a grant has already fallen short of its cost.
	passedOver bool
	uncounted  bool // as in caller
	// tracked is true if the caller counts towards the queue depth. depth may still be nil.
	tracked     bool
	depth       *queuedepth.Waiter
	depthTicket *queuedepth.Ticket // as in caller

	place        link[waiter] // in the queue
	deciderPlace link[waiter] // in queue.deciders
}

// precedes reports whether w, which has a ticket, arrived before another waiter.
func (w *waiter) precedes(other *waiter) bool {
	if other.ticket != 0 {
		return w.ticket < other.ticket
	}
	return w.since <= other.since
}

// queue has the waiting callers in FIFO order.
type queue struct {
	list[waiter]
	length int
	total  lease.Cost // the sum of all costs

	deciders list[waiter] // the waiters that are deciding; those that overtake come first
	deciding int          // the length of deciders
	due      lease.Cost   // the sum of the deciders' costs

	whileAvailable int32 // the waiters with WaitWhileAvailable
	tracked        int32 // the waiters that are tracked

	// deadline is an upper bound on the deadlines of the waiters that are not deciding.
	deadline time.Duration
}

// newQueue returns an empty queue for costs with the given number of limits.
func newQueue(limits int) queue {
	sums := make(lease.Cost, 2*limits)
	return queue{total: sums[:limits:limits], due: sums[limits:]}
}

// push puts w at the end. If w has waited for a direct decision, it goes before those that arrived
// after it.
func (q *queue) push(w *waiter) {
	after := q.tail
	for n := 0; w.ticket != 0 && n < direct.MaxItems && after != nil && w.precedes(after.of); n++ {
		after = after.prev
	}
	q.insert(w, &w.place, after)
	q.length++
	if w.tracked {
		q.tracked++
	}
	if w.request.Wait == WaitWhileAvailable {
		q.whileAvailable++
	}
	q.addCostOf(w, 1)
	if !w.deciding {
		q.deadline = max(q.deadline, w.deadline)
		return
	}
	q.deciders.push(w, &w.deciderPlace)
	q.deciding++
}

// remove takes w out, wherever it stands.
func (q *queue) remove(w *waiter) {
	q.list.remove(&w.place)
	q.length--
	if w.tracked {
		q.tracked--
		w.depth.Leave()
	}
	if w.request.Wait == WaitWhileAvailable {
		q.whileAvailable--
	}
	q.addCostOf(w, -1)
	if w.deciding {
		q.deciders.remove(&w.deciderPlace)
		q.deciding--
	}
	if q.length == q.deciding {
		q.deadline = 0
	}
}

// addCostOf adds a waiter's cost to the sums, or subtracts it.
func (q *queue) addCostOf(w *waiter, sign budget.Credits) {
	addCost(q.total, w.cost, sign)
	if w.deciding {
		addCost(q.due, w.cost, sign)
	}
}

func addCost(sum, cost lease.Cost, sign budget.Credits) {
	for i, n := range cost {
		sum[i] += sign * n
	}
}

// next returns the waiter to serve next, or nil if the queue is empty.
func (q *queue) next() *waiter {
	if w := q.deciders.first(); w != nil && w.overtakes {
		return w
	}
	return q.first()
}

// queueLocked queues a request whose verdict so far is v. Its cost is in scratch.
func (l *Limiter) queueLocked(
	now lease.Reading, r Request, h held, c *caller, v Verdict,
) (*waiter, error) {
	if l.queue.length >= MaxWaiters {
		return nil, rpc.Named("budget", l.budget, ErrOverloaded)
	}
	if !c.waited {
		c.waited, c.since = true, now.Mono
		l.usage.counts.Waited++
	}
	own := Request{N: r.N, Cost: r.Cost.clone(), Wait: r.Wait, Hold: r.Hold} // r must not escape
	w := &waiter{request: own, held: h, since: c.since, ticket: c.ticket, deadline: noDeadline,
		done: make(chan struct{}), cost: append(lease.Cost(nil), l.scratch...), span: c.span,
		deciding: l.decidesOnlyLocked(r.Wait), uncounted: c.uncounted, depthTicket: c.depthTicket,
		denied: v == Denied}
	if !c.deadline.IsZero() {
		w.deadline = l.client.scheduler.uptime() + min(time.Until(c.deadline), budget.MaxPer)
	}
	if l.queue.length > 0 {
		l.holder.RecordDemand(now, w.cost) // the holder was not asked to admit it
	}
	if l.queue.push(w); c.returning != nil {
		l.restorePlaceLocked(w, c.returning)
	}
	if l.queue.tracked > 0 && w.place.of != nil && !w.tracked {
		l.trackLocked(w)
	}
	l.tellBacklogLocked(now)
	l.wakeLocked()
	if l.phase == calling || l.phase == pausing {
		// Its turn may come before the response.
		if l.queue.length == 1 && (l.holder.Paced() || l.holder.UsesParts()) {
			l.client.scheduler.schedule(0, l)
		}
		l.client.scheduler.schedule(l.outageWaitLocked(now), l)
	}
	return w, nil
}

// decidesOnlyLocked reports whether a queued caller waits only for a decision. In shadow mode no
// caller waits for credits.
func (l *Limiter) decidesOnlyLocked(p WaitPolicy) bool {
	return p == WaitForDecision || l.shadowModeLocked()
}

func (l *Limiter) shadowModeLocked() bool { return l.rulesLocked().Mode == budget.ModeShadow }

// resolveLocked removes w from the queue and gives its caller the decision.
func (l *Limiter) resolveLocked(now lease.Reading, w *waiter, d Decision) {
	l.queue.remove(w)
	d = l.applyShadowModeLocked(now, d, w.cost)
	if d.Allowed() && l.layout.Mixed() {
		d = l.admitMixedLocked(now, w.request, w.held, w.cost, d, w.would)
	} else if d.Allowed() {
		l.holdLocked(now, w.held, w.cost, d.Verdict)
		if l.recordsShadow(d.Verdict) {
			l.recordAdmissionLocked(w.held, w.cost, d)
		}
	}
	if !w.uncounted {
		l.countLocked(d)
	}
	w.decision = d
	close(w.done)
}

// leave removes w from the queue because its caller's context has ended. If w was served meanwhile,
// that decision stands. In shadow mode the caller is admitted, and so is one whose deadline has
// passed in an outage that fails open. A caller that times out while an available cluster refuses a
// session gets that refusal: as its decision, or in its error if it waits for credits.
func (l *Limiter) leave(w *waiter, cause error) (Decision, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stopAwaitingShadowLocked(w); w.place.of == nil {
		return w.decision, nil
	}
	now := l.clock.now()
	defer l.leftLocked(now)
	if l.shadowModeLocked() {
		l.resolveLocked(now, w, Decision{Verdict: Pending, Decider: l.by})
		return w.decision, nil
	}
	if errors.Is(cause, ErrOverloaded) && !w.request.Wait.waitsForCredits() { // a server has shed it
		if d, denied := l.knownDenialLocked(now, w.cost); denied {
			l.resolveLocked(now, w, d)
			return d, nil
		}
	}
	if errors.Is(cause, context.DeadlineExceeded) && l.isDown(now) {
		if d := l.waiterInOutageLocked(now, w); d.Allowed() {
			l.resolveLocked(now, w, d)
			return d, nil
		}
	}
	refusal, refused := l.lastRefusalLocked()
	refused = refused && !l.isDown(now) && !errors.Is(cause, context.Canceled)
	if refused && !w.request.Wait.waitsForCredits() {
		l.resolveLocked(now, w, refusal)
		return refusal, nil
	}
	l.queue.remove(w)
	if w.request.Wait.waitsForCredits() {
		why := l.whyLocked(now)
		if refused {
			why = refusal.Err()
		}
		if d, denied := l.knownDenialLocked(now, w.cost); denied && why == nil {
			why = d.Err()
		}
		if why != nil {
			return l.undecided(), rpc.Errorf("%w: %w", why, cause)
		}
	}
	return l.undecided(), rpc.Named("budget", l.budget, cause)
}

// leftLocked follows a caller's departure from the queue. The next caller may need fewer credits.
// If there is none, the holder leaves the leader's queue and returns what it got for the caller.
func (l *Limiter) leftLocked(now lease.Reading) {
	l.tellBacklogLocked(now)
	l.serveLocked()
	l.schedulePacingLocked(now)
	l.wakeLocked()
}

// failAllLocked ends all waiting with d.
func (l *Limiter) failAllLocked(d Decision) {
	if l.queue.length == 0 {
		return
	}
	now := l.clock.now()
	for l.queue.length > 0 {
		l.resolveLocked(now, l.queue.first(), d)
	}
	l.tellBacklogLocked(now)
}

// tellBacklogLocked describes the queue to the holder. While deciders overtake the head, the holder
// sees only the deciders.
func (l *Limiter) tellBacklogLocked(now lease.Reading) {
	q := &l.queue
	next := q.next()
	if next == nil {
		l.holder.SetBacklog(nil)
		return
	}
	total, waiters := q.total, lease.Waiters{Since: next.since}
	if q.deciding > 0 {
		waiters.Due = q.due
	}
	switch {
	case next.overtakes || q.deciding == q.length:
		total = q.due
	case q.deadline == noDeadline:
		waiters.Until = math.MaxInt64
	default: // converted each time, because contexts do not follow a clock given to WithClock
		waiters.Until = now.Mono + int64(q.deadline-l.client.scheduler.uptime())
	}
	l.holder.SetBacklog(total)
	l.holder.SetWaiters(waiters)
}

// requeueLocked recomputes the costs of all waiters after the limits or the rules have changed. It
// rejects those whose cost is no longer valid, wherever they stand.
func (l *Limiter) requeueLocked() {
	waiting := l.queue.list
	l.queue = newQueue(len(l.layout.Limits()))
	if waiting.first() == nil {
		l.holder.SetBacklog(nil)
		return
	}
	now := l.clock.now()
	for w := waiting.first(); w != nil; w = waiting.first() {
		waiting.remove(&w.place)
		w.deciderPlace, w.would = link[waiter]{}, Decision{}
		w.deciding, w.denied, w.overtakes = l.decidesOnlyLocked(w.request.Wait), false, false
		w.cost = make(lease.Cost, len(l.layout.Limits()))
		err := l.resolveCostLocked(w.cost, w.request, w.held)
		l.queue.push(w)
		switch {
		case err != nil:
			l.resolveLocked(now, w, l.invalid(err))
		case isFree(w.cost) && l.hasOwnLimitsLocked():
			l.resolveLocked(now, w, l.allowedLocked(now, nil))
		case l.exceededLocked(w.cost) >= 0:
			if d := l.explainLocked(now, lease.Oversized, w.cost); !d.shadow {
				l.resolveLocked(now, w, d)
			}
		}
	}
	l.tellBacklogLocked(now)
}
