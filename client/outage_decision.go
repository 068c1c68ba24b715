package client

import (
	"context"
	"errors"
	"time"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/lease"
)

// This file has what a limiter without credits decides while the cluster does not respond.
// docs/operations/outages.md describes the policy.

// failure is how a limiter's latest call has failed. The zero value says that it has not.
type failure struct {
	err error
	// refused says that err is why the coordinator has refused a session.
	refused bool
}

// isRejectedLocked reports whether the cluster has had no capacity for the limiter's call for so
// long that callers without credits are shed. A full budget sheds them at once, so that they do not
// fill queues that other budgets share.
func (l *Limiter) isRejectedLocked(now lease.Reading) bool {
	undecided, failed := errors.AsType[*rpc.Undecided](l.failure.err)
	return failed && undecided.Busy && l.call != nil &&
		(undecided.Full || time.Duration(now.Mono-l.call.since) >= l.unavailableAfter)
}

// isFullLocked reports whether the cluster has rejected the limiter's call, because its budget has
// no room for the key.
func (l *Limiter) isFullLocked() bool {
	undecided, failed := errors.AsType[*rpc.Undecided](l.failure.err)
	return failed && undecided.Full
}

// outlastsLocked reports whether a caller that waits for credits ignores the cluster's silence,
// which may still be an election or a restart.
func (l *Limiter) outlastsLocked(now lease.Reading, p WaitPolicy) bool {
	return p.waitsForCredits() && l.untilOutage(now, l.maxInterruption) > 0 && !l.shadowModeLocked()
}

// explainForLocked is explainLocked for a caller with a wait policy.
func (l *Limiter) explainForLocked(
	now lease.Reading, v lease.Verdict, cost lease.Cost, p WaitPolicy,
) Decision {
	if (v == lease.Pending || v == lease.Lost) && !l.notAllowedLocked() && !l.isFullLocked() &&
		l.outlastsLocked(now, p) {
		return Decision{Verdict: Pending, Decider: l.by}
	}
	return l.explainLocked(now, v, cost)
}

// outageDecisionLocked decides on a cost during an outage. A block or a denial that is not over
// still applies, so that an outage does not open an exhausted limit.
func (l *Limiter) outageDecisionLocked(now lease.Reading, cost lease.Cost) Decision {
	free := !l.budgetUnknown && isFree(cost)
	if !l.budgetUnknown && !free && l.holder.Denies(now, cost) {
		return l.explainLocked(now, lease.Refused, cost)
	}
	if d, denied := l.knownDenialLocked(now, cost); denied {
		return d
	}
	limits, d, blocked := l.outageLimitsLocked(now, cost)
	switch {
	case blocked:
	case free: // it needs no credits, whatever the outage policy
		d = l.allowedFreeLocked(now)
	default:
		d = l.inOutage(l.failOpenLocked(now, cost, limits))
	}
	if d.Verdict != Unavailable {
		return d
	}
	// A region that exceeds its share is rate limited. Its callers might fail open on Unavailable.
	denial, ok := l.holder.PartsDenial(now, cost)
	if !ok && l.queue.length > 0 && !l.holder.NeedsCluster(now, cost) {
		denial, ok = l.holder.PartsDenial(now, l.queue.first().cost) // the head gets the free parts
	}
	if ok {
		l.setDenialLocked(now, denial)
		d = l.deniedLocked(now)
		d.balance.remaining = denial.Left // the rest of the account is unreachable
	}
	return d
}

// waiterInOutageLocked is outageDecisionLocked for a waiter, whatever its wait policy.
func (l *Limiter) waiterInOutageLocked(now lease.Reading, w *waiter) Decision {
	if !l.budgetUnknown {
		d := l.outageDecisionLocked(now, w.cost)
		if l.waiveLocked(now, w, d) {
			d = l.outageDecisionLocked(now, w.cost)
		}
		return d
	}
	r := w.request
	r.Wait = NoWait
	return l.decideWithoutBudgetLocked(now, r, w.held)
}

// serveBehindHeadLocked decides, during an outage, on the callers that do not wait for as long as
// the head of the queue does.
func (l *Limiter) serveBehindHeadLocked() {
	now, q := l.clock.now(), &l.queue
	before := q.length
	for w := q.deciders.first(); w != nil; w = q.deciders.first() {
		l.resolveLocked(now, w, l.waiterInOutageLocked(now, w))
	}
	if q.whileAvailable > 0 && !q.first().denied && !l.outlastsLocked(now, WaitWhileAvailable) {
		for w, next := q.first(), (*waiter)(nil); w != nil; w = next {
			if next = w.place.after(); w.request.Wait != WaitWhileAvailable {
				continue
			}
			if d := l.waiterInOutageLocked(now, w); d.Verdict != Denied {
				l.resolveLocked(now, w, d)
			}
		}
	}
	if q.length < before {
		l.tellBacklogLocked(now)
	}
}

// expire decides on w because it has timed out, unless it waits for credits since shadow mode has
// ended. Only an outage lets it fail open.
func (l *Limiter) expire(ctx context.Context, w *waiter) {
	l.awaitOutage(ctx, w.done)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.queue.length > 1 && l.headNeedsClusterLocked(l.clock.now()) {
		l.serveLocked() // w may overtake the head
	}
	if l.stopAwaitingShadowLocked(w); w.place.of == nil || !w.deciding {
		return
	}
	now := l.clock.now()
	if l.isDown(now) {
		l.resolveLocked(now, w, l.waiterInOutageLocked(now, w))
	} else if d, refused := l.lastRefusalLocked(); refused && !l.shadowModeLocked() {
		l.resolveLocked(now, w, d)
	} else {
		l.resolveLocked(now, w, l.overloaded(l.failure.err))
	}
	l.leftLocked(now)
}

// lastErrorLocked returns the error of the latest request if that has failed. For a limiter that
// does not send its own, that is the client's.
func (l *Limiter) lastErrorLocked(now lease.Reading) error {
	if l.failure.err == nil && (l.key.parked || l.goesDirect.Load()) {
		return l.lastError(now)
	}
	return l.failure.err
}

// lastError returns the error of the client's latest request if that has failed or is overdue.
func (s *setup) lastError(now lease.Reading) error {
	if s.isDown(now) {
		return s.client.outageError()
	}
	return s.client.detector.LastError()
}

// outageWaitLocked returns how long until an outage may change the decisions on waiters: until it
// begins for them, and from then on until a denial ends or the share of a limit is there again.
func (l *Limiter) outageWaitLocked(now lease.Reading) time.Duration {
	if l.call == nil && !l.key.parked && !l.client.detector.Owed() {
		return maxTickInterval
	}
	threshold := l.maxInterruption
	if l.queue.deciding > 0 {
		threshold = l.unavailableAfter
	}
	if wait := l.untilOutage(now, threshold); wait > 0 {
		return wait
	}
	wait := maxTickInterval
	if left := l.denial.remaining(now); left > 0 {
		wait = min(wait, left)
	}
	if d, _ := l.outageDenialLocked(now); d.RetryAfter > 0 {
		wait = min(wait, d.RetryAfter)
	}
	if l.outside == nil {
		return wait
	}
	for i, s := range l.outside.shares {
		if left := l.layout.Limits()[i].Per - time.Duration(now.Mono-s.since); s.used > 0 && left > 0 {
			wait = min(wait, left)
		}
	}
	return wait
}

// outageDenialLocked returns a known denial or block of the account, whatever the cost.
func (l *Limiter) outageDenialLocked(now lease.Reading) (d Decision, denied bool) {
	if d, denied = l.knownDenialLocked(now, nil); !denied {
		_, d, denied = l.outageLimitsLocked(now, nil)
	}
	return d, denied
}
