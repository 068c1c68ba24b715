package client

import (
	"context"
	"math"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/reports/queuedepth"
)

// This file passes on what a queue knows: the head's denial to its followers, the backlog to the
// cache, and the length to package queuedepth and to Status.

// FailFast makes Wait, Reserve and every other call that waits for credits fail within about a
// round trip if the credits cannot arrive before the context's deadline, as Wait of x/time/rate
// does. The verdict is Denied, and the error matches both context.DeadlineExceeded and ErrDenied.
// Its RetryAfter includes the callers that are queued ahead in the same limiter.
//
// A caller keeps waiting if the retry time is unknown, as with slots. A caller that fails early
// misses credits that a refund or a raised limit would have freed in time. Durable Reservations
// ignore the option.
func FailFast() LimiterOption { return func(o *limiterOptions) { o.failFast = true } }

// rejected takes the decision on which a waiter goes to sleep. It reports whether the waiter only
// follows others, who wake it when it is its turn.
func (t *waiters) rejected(w *waiter, p *part, d Decision) (follows bool) {
	t.mu.Lock()
	if w.parked && d.Verdict == Pending {
		t.mu.Unlock()
		return false
	}
	q := w.queue
	startsQueue := !q.contended && !w.parked && (d.Verdict != Pending || p.exact || !w.active)
	if startsQueue {
		t.setContendedLocked(q, true)
	}
	if w.inLeaderQueue {
		w.denial = d
	}
	if p.decision.Verdict != Pending && !p.grant.drained && !p.grant.recalling {
		q.track(w)
	}
	head := q.ordered.first()
	if head == w && (d.Verdict == Denied && p.decision.Verdict == Denied || p.exact) {
		q.denial, q.deniedAt = Decision{}, p.clock.now().Mono
		if d.Verdict == Denied {
			q.denial = d
			q.denyDeciders(p, false)
		}
		q.recalling = p.grant.recalling
	}
	if p.failFast && q.denial.RetryAfter > 0 && !q.recalling && !w.parked {
		q.rejectLate(p.layout, w)
	}
	follows = head != w && !w.active && !w.parked && !w.decides && !w.inLeaderQueue
	t.mu.Unlock()
	if l := p.lookup(); l != nil && startsQueue {
		l.queueStarted(d.Verdict == Denied && !p.exact)
	}
	return follows
}

// headDenied passes on the denial of a head that leaves.
func (t *waiters) headDenied(w *waiter, p *part) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if q := w.queue; q.ordered.first() == w && !p.decision.Blocked {
		q.denial, q.deniedAt = p.decision, p.clock.now().Mono
		q.denyDeciders(p, true)
		q.denial = Decision{}
	}
}

// denyDeciders gives the head's denial to the callers that only wait for a decision. If the head
// leaves, that is only for those that cost as much, which would each wait for a round trip.
func (q *waitQueue) denyDeciders(head *part, leaves bool) {
	i := head.layout.indexOf(q.denial.Decider, head.budget)
	for w := q.ordered.first().place.after(); w != nil && q.deciders > 0; w = w.place.after() {
		if w.decides && !q.denial.shadow && (!leaves || i >= 0 && w.cost[i] >= head.cost[i]) {
			w.passedOn = q.denial
			w.signal()
		}
	}
}

// takeDenial returns the denial that ends a waiter's wait, or zero.
func (t *waiters) takeDenial(w *waiter) Decision {
	t.mu.Lock()
	defer t.mu.Unlock()
	return w.passedOn
}

// rejectLate implements FailFast, for the whole queue if w is its head and otherwise for w. If the
// head is rejected, the others stay, because the next cost may fit sooner.
func (q *waitQueue) rejectLate(lay *layout, w *waiter) {
	denied, head := q.standingDenial(), q.ordered.first()
	i, uptime := lay.indexOf(denied.Decider, q.of.budget), q.of.client.scheduler.uptime()
	if i < 0 {
		return
	}
	ahead, end := budget.Credits(0), (*waiter)(nil)
	if w != head {
		if w.place.after() != nil {
			return
		}
		ahead = q.total[i] - w.cost[i]
	}
	for ; w != end && head.passedOn.Verdict == 0; w = w.place.after() {
		d := denied
		d.RetryAfter += queueDelay(*denied.limit, head.cost[i], min(ahead+w.cost[i], budget.MaxAmount))
		if w.decides || w.until-uptime >= d.RetryAfter {
			ahead = min(ahead+w.cost[i], budget.MaxAmount)
			continue
		}
		d.Decider = new(*d.Decider)
		d.cause, w.passedOn = context.DeadlineExceeded, d
		w.signal()
	}
}

// queueDelay returns a lower bound on how much longer a limit takes to grant total credits than to
// grant the first of them.
func queueDelay(limit budget.Limit, first, total budget.Credits) time.Duration {
	switch {
	case limit.Blocked || total <= first:
		return 0
	case limit.Refills():
		// RefillTime is for at most one burst.
		return time.Duration(min(float64(limit.Per)*float64(total-first)/float64(limit.Amount),
			float64(budget.MaxPer)))
	}
	return min(time.Duration((total-1)/limit.Amount), budget.MaxPer/limit.Per) * limit.Per
}

// describe tells a cache's holder which credits the queue of its account waits for. served is a
// waiter that needs none any more, or nil.
func (t *waiters) describe(l *leaseCache, served *waiter) {
	t.mu.Lock()
	defer t.mu.Unlock()
	q, n := t.queues[l.key.id], len(l.layout.Limits())
	var head *waiter
	if q != nil {
		if head = q.ordered.first(); head == served && head != nil {
			head = head.place.after()
		}
	}
	if head == nil || !head.exact {
		l.holder.SetBacklog(nil)
		return
	}
	if served != nil {
		q.count(served, -1)
		defer q.count(served, 1)
	}
	waiting := lease.Waiters{Since: head.since}
	if q.deciders > 0 {
		waiting.Due = q.due[:n]
	}
	switch {
	case q.total == q.due:
	case q.deadline == noDeadline:
		waiting.Until = math.MaxInt64
	default:
		waiting.Until = l.clock.now().Mono + int64(q.deadline-l.client.scheduler.uptime())
	}
	l.holder.SetBacklog(q.total[:n])
	l.holder.SetWaiters(waiting)
}

// maxSpans bounds the waiters whose spans a cache's call is linked to.
const maxSpans = 8

// spans returns the spans of the first waiters of an account.
func (t *waiters) spans(id string) (spans []rpc.Span) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if q := t.queues[id]; q != nil {
		for n, w := 0, q.ordered.first(); w != nil && n < maxSpans; n, w = n+1, w.place.after() {
			if w.span != nil {
				spans = append(spans, w.span)
			}
		}
	}
	return spans
}

// track has the callers that wait for credits count towards the queue depth, from now on and until
// they have all left. Those that wait only for a round trip do not count.
func (q *waitQueue) track(w *waiter) {
	join := func(w *waiter) {
		if w.depth != nil || w.decides {
			return
		}
		var next *queuedepth.Waiter
		if behind := w.place.after(); behind != nil {
			next = behind.depth
		}
		w.depth = q.of.client.depth.Join(q.of.account().inBudget(q.of.budget), w.depthTicket, next)
	}
	for other := q.ordered.first(); other != nil && !q.tracked; other = other.place.after() {
		join(other)
	}
	q.tracked = true
	join(w)
}

// trackShortfall tracks the queue of a cache if its credits and the balances of a response do not
// cover it. A token bucket can refill enough for the head during each round trip, so that the
// cluster never denies a request.
func (t *waiters) trackShortfall(l *leaseCache, balances []lease.Balance) {
	limits := l.layout.Limits()
	if t.queued.Load() == 0 || len(balances) != len(limits) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	q := t.queues[l.key.id]
	if q == nil || q.tracked || q.ordered.first() == nil {
		return
	}
	for i, held := range l.holder.Status(l.clock.now()).Limits {
		if limits[i].Refills() && held.Live+balances[i].Left < q.total[i] {
			q.track(q.ordered.first())
		}
	}
}

func (a account) inBudget(name string) queuedepth.Account {
	return queuedepth.Account{Budget: name, Labels: a.sortedLabels()}
}

// queueStatus describes the queue of an account.
type queueStatus struct {
	length int
	denial Decision // that of the head, or zero
	// wait estimates that of the last caller, if no other limiter uses the account.
	wait time.Duration
	// need is what the head asks of the denying limit, whose index is limit. It is 0 if unknown.
	need  budget.Credits
	limit int
}

// currentDenial returns the head's denial with the credits that were returned since. The head does
// not ask again for those unless they cover its need.
func (s queueStatus) currentDenial(limits []LimitStatus) Decision {
	d := s.denial
	if s.need == 0 || s.limit >= len(limits) || d.Blocked {
		return d
	}
	if l := &limits[s.limit]; l.Remaining < s.need && l.Remaining-l.Live > d.Left {
		d.Decider = new(*d.Decider)
		d.Left = l.Remaining - l.Live
	}
	return d
}

func (t *waiters) status(id string) (s queueStatus) {
	if t.queued.Load() == 0 {
		return s
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	q := t.queues[id]
	if q == nil {
		return s
	}
	s = queueStatus{length: q.members, denial: q.standingDenial()}
	d := s.denial
	if d.Verdict == 0 || d.limit == nil {
		return s
	}
	if i := q.of.terms.Load().layout.indexOf(d.Decider, q.of.budget); i >= 0 {
		s.limit, s.need = i, q.ordered.first().cost[i]
		if d.RetryAfter > 0 {
			s.wait = d.RetryAfter + queueDelay(*d.limit, s.need, q.total[i])
		}
	}
	return s
}
