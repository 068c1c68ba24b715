package client

import (
	"errors"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// minRetryAfter is the retry time of a denial that was over when its response arrived. Zero would
// mean that the time is unknown.
const minRetryAfter = time.Millisecond

// denial is the coordinator's last refusal. The zero value is none.
type denial struct {
	limit int
	left  budget.Credits
	until int64    // Mono
	guess bool     // until is when to ask again, and nobody knows when there is enough
	by    *Decider // the limit; nil until a caller is denied by it
}

// remaining returns how long the denial still stands. Zero or less: it does not.
func (d denial) remaining(now lease.Reading) time.Duration {
	return time.Duration(d.until - now.Mono)
}

// notAllowedLocked reports whether the coordinator has refused this client a session.
func (l *Limiter) notAllowedLocked() bool {
	return l.lost && errors.Is(l.failure.err, ErrNotAllowed)
}

// explainLocked turns the holder's verdict on a cost into a decision. If the cluster is
// unavailable, a policy may admit the cost without credits.
func (l *Limiter) explainLocked(now lease.Reading, v lease.Verdict, cost lease.Cost) Decision {
	switch v {
	case lease.Admitted:
		return l.allowedLocked(now, cost)
	case lease.Refused:
		l.noteDenialLocked(now)
		return l.deniedLocked(now)
	case lease.Oversized:
		i := l.exceededLocked(cost)
		if i < 0 {
			i = l.tooLarge
		}
		d := Decision{Verdict: TooLarge, Decider: l.decider(i), balance: l.balanceLocked(now, i)}
		d.Cost = cost[i]
		return d
	case lease.NoBudget:
		return Decision{Verdict: UnknownBudget, Decider: l.by}
	case lease.Closed:
		return Decision{Verdict: Closed, Decider: l.by}
	}
	switch { // Pending, or Lost: another session is being opened
	case l.notAllowedLocked():
		return l.notAllowed(l.failure.err)
	case l.isDown(now):
		return l.outageDecisionLocked(now, cost)
	case l.isRejectedLocked(now):
		return l.overloaded(l.failure.err)
	}
	return Decision{Verdict: Pending, Decider: l.by}
}

// deniedLocked returns the decision for the latest denial.
func (l *Limiter) deniedLocked(now lease.Reading) Decision {
	if l.denial.by == nil {
		l.denial.by = l.decider(l.denial.limit)
		l.denial.by.Left = l.denial.left
	}
	d := Decision{Verdict: Denied, Decider: l.denial.by, balance: l.balanceLocked(now, l.denial.limit)}
	if l.denial.guess {
		return d
	}
	if d.RetryAfter = l.denial.remaining(now); d.RetryAfter <= 0 {
		d.RetryAfter = minRetryAfter
	}
	d.balance.reset = max(d.balance.reset, d.RetryAfter)
	return d
}

// decider returns a new Decider for a rejection by limit i.
func (l *Limiter) decider(i int) *Decider {
	by := l.layout.describe(i, l.budget)
	by.refused = l.record.limit(l.layout.Limits()[i])
	return &by
}

func (s *setup) invalid(cause error) Decision {
	return Decision{Verdict: Invalid, Decider: &Decider{Budget: s.budget, cause: cause}}
}

func (s *setup) notAllowed(cause error) Decision {
	d := s.invalid(cause)
	d.Verdict = NotAllowed
	return d
}

// noteDenialLocked remembers by which limit the holder has refused just now.
func (l *Limiter) noteDenialLocked(now lease.Reading) {
	l.setDenialLocked(now, l.holder.Denial(now))
}

func (l *Limiter) setDenialLocked(now lease.Reading, d lease.Denial) {
	if d.Limit != l.denial.limit || d.Left != l.denial.left {
		l.denial.by = nil
	}
	l.denial.limit, l.denial.left = d.Limit, d.Left
	l.denial.until, l.denial.guess = now.Mono+int64(d.RetryAfter), d.Guess
}

// exceededLocked returns the first limit that is smaller than cost, or -1. A key is not judged by
// the budget's amounts before it knows whether it has an override.
func (l *Limiter) exceededLocked(cost lease.Cost) int {
	if !l.holder.LimitsKnown() {
		return -1
	}
	for i, n := range cost {
		if limit := &l.layout.Limits()[i]; n > limit.Bound() && !limit.Blocked {
			return i
		}
	}
	return -1
}

// whyLocked returns why credits are missing, or nil if the coordinator was only just asked.
func (l *Limiter) whyLocked(now lease.Reading) error {
	switch {
	case l.notAllowedLocked():
		return l.notAllowed(l.failure.err).Err()
	case l.denial.remaining(now) > 0 && !l.layout.IsShadow(l.denial.limit):
		return l.deniedLocked(now).Err()
	case l.isDown(now):
		if d, denied := l.outageDenialLocked(now); denied {
			return d.Err()
		}
		return Decision{Verdict: Unavailable, Decider: l.by}.Err()
	case l.isRejectedLocked(now):
		return l.overloaded(l.failure.err).Err()
	case !l.hasSessionLocked() || l.goesDirect.Load(): // the holder has not seen the denial
		if d, denied := l.knownDenialLocked(now, nil); denied {
			return d.Err()
		}
	}
	return nil
}
