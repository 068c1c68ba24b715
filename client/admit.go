package client

import (
	"cmp"
	"context"
	"time"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/cost"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/reports/queuedepth"
)

// held is the reservation or slot that receives a request's cost if it is admitted. At most one
// field is set. A reservation has its own copy of the cost, which replaces Request.Cost.
//
// Functions take it beside the Request and not in one struct with it, because its pointers escape
// to the heap, and the caller's Cost would escape with them.
type held struct {
	reservation *Reservation
	slot        *Slot
}

// isAdmitted reports whether a cost of 0 passes a block: see cost.AlreadyAdmitted.
func (h held) isAdmitted() bool { return h.reservation != nil && h.reservation.admitted }

// caller is what a request keeps from its first wait to its last. It may wait for direct decisions,
// and then in a Limiter's queue.
type caller struct {
	span     rpc.Span  // nil: it is not traced
	deadline time.Time // of its context; zero: there is none
	waited   bool
	since    int64 // Mono of the first wait
	// timedOut says that the cluster did not respond to a direct decision in time.
	timedOut bool
	// uncounted says that the decision may not be final, so AdmitAll counts it later.
	uncounted bool
	// ticket orders the callers that waited for a direct decision before they wait for credits. It is
	// 0 for all others.
	ticket uint64
	// depthTicket receives the queue position. It may be nil.
	depthTicket *queuedepth.Ticket
	returning   *part // the part of AdmitAll, if its request has a place in the queues
}

// closedDecision is returned by a zero-value Limiter or Key.
var closedDecision = Decision{Verdict: Closed, Decider: &Decider{}}

// admit decides on a request: on the fast path if possible, otherwise under the lock, and finally
// in the queue if the wait policy permits. The error is nil if there is a decision.
//
// Methods that hold nothing call admit and not Admit, whose validation and larger result would add
// measurably to the fast path.
func (l *Limiter) admit(ctx context.Context, r Request, h held) (Decision, error) {
	if l.setup == nil {
		return closedDecision, nil
	}
	if err := ctx.Err(); err != nil {
		return l.canceled(err)
	}
	fast := l.fast.Load()
	if d, decided := fast.decide(l, r); decided {
		return d, nil
	}
	var c caller
	d, decided, err := Decision{}, false, error(nil)
	if l.goesDirect.Load() && r.mayGoDirect() {
		d, decided, err = l.decideStrict(ctx, r, &c)
	}
	if !decided {
		d, err = l.admitSlow(ctx, r, h, fast, &c)
	}
	if c.waited {
		l.endWait(&c, d.Verdict, err)
	}
	return d, err
}

// endWait records the wait of a caller that has its result.
func (s *setup) endWait(c *caller, v Verdict, err error) {
	s.record.wait(time.Duration(s.clock.now().Mono - c.since))
	if c.span != nil {
		c.span.End(v.String(), err)
	}
}

// admitSlow decides on a request under the lock or in the queue. tried is the fast path that could
// not decide. The caller may have waited for a direct decision before.
func (l *Limiter) admitSlow(
	ctx context.Context, r Request, h held, tried *fastPath, c *caller,
) (Decision, error) {
	if r.Wait != NoWait && !c.waited {
		c.span = l.spanOf(ctx)
	}
	c.deadline, _ = ctx.Deadline()
	if h.reservation != nil {
		h.reservation.admitted = cost.IsAlreadyAdmitted(ctx)
	}
	if r.Wait.waitsForCredits() {
		c.depthTicket = queuedepth.TicketOf(ctx)
	}
	timeout := l.decisionTimeout()
	if c.waited {
		timeout -= time.Duration(l.clock.now().Mono - c.since)
	}
	d, w, err := l.decideOrQueue(r, h, tried, c)
	if w == nil {
		return d, err
	}
	var expired <-chan time.Time
	if (r.Wait == WaitForDecision || l.isShadow()) && (c.deadline.IsZero() || c.timedOut) {
		timer := time.NewTimer(timeout)
		defer timer.Stop()
		expired = timer.C
	}
	for {
		select {
		case <-w.done:
			return w.decision, nil
		case <-expired:
			l.expire(ctx, w)
		case <-ctx.Done():
			return l.leave(w, ctx.Err())
		}
	}
}

// decisionTimeout returns how long a caller without a deadline waits for a decision.
func (s *setup) decisionTimeout() time.Duration { return max(DefaultPatience, s.unavailableAfter) }

// canceled returns the results for a caller whose context was done when it arrived.
func (s *setup) canceled(err error) (Decision, error) {
	return Decision{Decider: s.by}, rpc.Named("budget", s.budget, err)
}

// undecided returns the Decision that accompanies an error. It has no verdict.
func (l *Limiter) undecided() Decision { return Decision{Decider: l.by} }

// allowSlow is the slow path of AllowN and AllowCost.
func (l *Limiter) allowSlow(n int64, cost Cost, tried *fastPath) Decision {
	r := Request{N: n, Cost: cost, Wait: NoWait}
	d, _, _ := l.decideOrQueue(r, held{}, tried, nil)
	return d
}

// decideOrQueue decides under the lock, or queues the caller and returns its waiter. tried is the
// fast path that could not decide. c may be nil with NoWait.
func (l *Limiter) decideOrQueue(
	r Request, h held, tried *fastPath, c *caller,
) (Decision, *waiter, error) {
	if l.setup == nil {
		return closedDecision, nil, nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if h.reservation != nil && int(l.reservations.open)+l.queue.length >= MaxReservations {
		return l.undecided(), nil, rpc.Named("budget", l.budget, ErrOverloaded)
	}
	if fast := l.fast.Load(); fast != tried { // another caller has renewed it meanwhile
		if d, decided := fast.decide(l, r); decided {
			return d, nil, nil
		}
	}
	// R10: the clock is read after the grant is loaded and before credits are spent. Taking the lock
	// loads the grant, which cannot change while the lock is held.
	now := l.clock.now()
	sinceLast := time.Duration(now.Mono - l.usage.last)
	if c != nil && c.returning.exchangesLocked(l) && l.resolveCostLocked(l.scratch, r, h) == nil &&
		!isFree(l.scratch) && !l.closed { // the queue decides, after the placeholder's refund
		l.usage.last = now.Mono
		w, err := l.queueLocked(now, r, h, c, Pending)
		return l.undecided(), w, err
	}
	d := l.decideLocked(now, r, h)
	if r.Wait.shouldWait(d) || c != nil && c.returning != nil && d.Verdict == Denied {
		w, err := l.queueLocked(now, r, h, c, d.Verdict)
		if w != nil {
			l.trackQueueLocked(now, d.Verdict)
		}
		return l.undecided(), w, err
	}
	if d.Verdict == Pending {
		if refusal, refused := l.lastRefusalLocked(); refused {
			d = refusal
		}
	}
	if d.Verdict == Pending && r.Wait == NoWait {
		l.noWaitPending.Add(1)
	}
	if c == nil || !c.uncounted {
		l.countLocked(d)
	}
	l.wakeAfterLocked(now, cmp.Or(d.Would, d.Verdict))
	if sinceLast <= renewWithin && h.reservation == nil {
		l.renewFastLocked(now)
	}
	return d, nil, nil
}

// decideLocked decides on a request, and spends its cost if it is admitted. In shadow mode, a
// blocking caller still waits for the cluster's response, which is what enforcement would act on.
// If the budget was deleted, the caller does not wait for the next attempt to open a session.
func (l *Limiter) decideLocked(now lease.Reading, r Request, h held) Decision {
	l.usage.last = now.Mono
	d := l.enforceLocked(now, r, h)
	if d.Verdict == Pending && l.phase == pausing && l.shadowModeLocked() {
		if refusal, _ := l.lastRefusalLocked(); refusal.Verdict == UnknownBudget {
			d = refusal
		}
	}
	if d.Verdict == Pending && r.Wait != NoWait && l.queue.length < MaxWaiters {
		return d
	}
	if l.layout.Mixed() {
		return l.decideMixedLocked(now, r, h, d)
	}
	if d.Verdict != Allowed {
		d = l.applyShadowModeLocked(now, d, l.scratch)
	}
	if d.Allowed() {
		l.holdLocked(now, h, l.scratch, d.Verdict)
		if l.recordsShadow(d.Verdict) {
			l.recordAdmissionLocked(h, l.scratch, d)
		}
	}
	return d
}

// enforceLocked returns the decision without shadow mode, and leaves the resolved cost in scratch.
func (l *Limiter) enforceLocked(now lease.Reading, r Request, h held) Decision {
	if l.closed {
		return Decision{Verdict: Closed, Decider: l.by}
	}
	if l.budgetUnknown {
		return l.decideWithoutBudgetLocked(now, r, h)
	}
	if err := l.resolveCostLocked(l.scratch, r, h); err != nil {
		return l.invalid(err)
	}
	if isFree(l.scratch) && !h.isAdmitted() {
		return l.decideFreeLocked(now, l.scratch)
	}
	return l.enforceCostLocked(now, r)
}

// enforceCostLocked is enforceLocked for the cost in scratch, which a waiver may have made free.
func (l *Limiter) enforceCostLocked(now lease.Reading, r Request) Decision {
	if isFree(l.scratch) {
		return l.allowedFreeLocked(now)
	}
	if l.queue.length > 0 && !l.headNeedsClusterLocked(now) {
		return l.decideBehindQueueLocked(now, l.scratch, r.Wait)
	}
	if v := l.spendLocked(now, r); v != lease.Admitted {
		return l.explainForLocked(now, v, l.scratch, r.Wait)
	}
	return l.allowedLocked(now, l.scratch)
}

// spendLocked asks the holder to admit the cost in scratch, for a caller that is not queued.
func (l *Limiter) spendLocked(now lease.Reading, r Request) lease.Verdict {
	switch {
	case r.Hold == HoldReservation: // never with NoWait
		return l.holder.ReserveBlocking(now, l.scratch, &l.reservations.next().taken)
	case r.Wait == NoWait:
		return l.holder.Admit(now, l.scratch)
	}
	return l.holder.AdmitBlocking(now, l.scratch)
}
