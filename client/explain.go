package client

import (
	"errors"
	"time"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
)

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

// outage is how long the coordinator has owed an answer. The zero value says that it owes none.
type outage struct {
	owed   bool
	since  int64 // Mono of the first call that is not answered
	warned bool  // it was long enough to be logged
	last   error // of the latest call that failed; nil once a call was decided after it
	// refused says that last is why the coordinator has refused a session.
	refused bool
}

// begin notes that a call is made.
func (o *outage) begin(now lease.Reading) {
	if !o.owed {
		o.owed, o.since = true, now.Mono
	}
}

// failed notes that a call was not answered.
func (o *outage) failed(now lease.Reading, err error, unavailableAfter time.Duration) {
	o.last, o.refused = err, false
	o.warned = o.warned || o.remaining(now, unavailableAfter) <= 0
}

// remaining returns how long it takes until the coordinator counts as unavailable. Zero or less: it
// is.
func (o *outage) remaining(now lease.Reading, unavailableAfter time.Duration) time.Duration {
	if !o.owed {
		return idleMost
	}
	return unavailableAfter - time.Duration(now.Mono-o.since)
}

func (l *Limiter) unavailableLocked(now lease.Reading) bool {
	return l.outage.remaining(now, l.unavailableAfter) <= 0
}

// notAllowedLocked reports whether the coordinator has refused this client a session.
func (l *Limiter) notAllowedLocked() bool {
	return l.lost && errors.Is(l.outage.last, ErrNotAllowed)
}

// explainLocked turns a verdict of the holder other than Admitted into a decision. Where the
// coordinator is unavailable, a policy may admit the cost without credits.
func (l *Limiter) explainLocked(now lease.Reading, v lease.Verdict, cost lease.Cost) Decision {
	d := Decision{Decider: l.by}
	switch v {
	case lease.Refused:
		l.noteDenialLocked(now)
		return l.deniedLocked(now)
	case lease.Oversized:
		d.Verdict = TooLarge
		i := l.exceededLocked(cost)
		if i < 0 {
			i = l.tooLarge
		}
		d.Decider = l.decider(i)
		d.Cost = cost[i]
	case lease.NoBudget:
		d.Verdict = UnknownBudget
	case lease.Closed:
		d.Verdict = Closed
	default: // Pending, or Lost: another session is being opened
		blocked := l.blockedLocked(cost)
		switch {
		case l.notAllowedLocked():
			return l.notAllowed(l.outage.last)
		case !l.unavailableLocked(now):
			d.Verdict = Pending
		case blocked >= 0: // by the coordinator's last word; nobody knows for how long
			d.Verdict, d.Decider = Denied, l.decider(blocked)
		case l.failOpenLocked(now, cost):
			d.Verdict = FailedOpen
		default:
			d.Verdict = Unavailable
		}
	}
	return d
}

// deniedLocked returns the decision that the last refusal stands for.
func (l *Limiter) deniedLocked(now lease.Reading) Decision {
	if l.denial.by == nil {
		l.denial.by = l.decider(l.denial.limit)
		l.denial.by.Left = l.denial.left
	}
	d := Decision{Verdict: Denied, Decider: l.denial.by}
	if !l.denial.guess {
		d.RetryAfter = l.denial.remaining(now)
	}
	return d
}

// decider names a limit as what decided.
func (l *Limiter) decider(i int) *Decider {
	limit := l.layout.limits[i]
	return &Decider{Budget: l.budget, LimitOf: l.layout.owner(i, l.budget), Metric: limit.Metric,
		Kind: limit.Kind, Per: limit.Per, Amount: limit.Bound(), Blocked: limit.Blocked,
		refused: l.record.limit(limit)}
}

func (l *Limiter) invalid(cause error) Decision {
	return Decision{Verdict: Invalid, Decider: &Decider{Budget: l.budget, cause: cause}}
}

func (l *Limiter) notAllowed(cause error) Decision {
	d := l.invalid(cause)
	d.Verdict = NotAllowed
	return d
}

// noteDenialLocked remembers by which limit the holder has refused just now.
func (l *Limiter) noteDenialLocked(now lease.Reading) {
	d := l.holder.Denial(now)
	if d.Limit != l.denial.limit || d.Left != l.denial.left {
		l.denial.by = nil
	}
	l.denial.limit, l.denial.left = d.Limit, d.Left
	l.denial.until, l.denial.guess = now.Mono+int64(d.RetryAfter), d.Guess
}

// exceededLocked returns the first limit that is smaller than cost, or -1.
func (l *Limiter) exceededLocked(cost lease.Cost) int {
	for i, n := range cost {
		if limit := &l.layout.limits[i]; n > limit.Bound() && !limit.Blocked {
			return i
		}
	}
	return -1
}

// blockedLocked returns the first limit that cost draws on and that is blocked, or -1.
func (l *Limiter) blockedLocked(cost lease.Cost) int {
	for i, n := range cost {
		if n > 0 && l.layout.limits[i].Blocked {
			return i
		}
	}
	return -1
}

// whyLocked returns why credits are missing, or nil if the coordinator was only just asked.
func (l *Limiter) whyLocked(now lease.Reading) error {
	switch {
	case l.notAllowedLocked():
		return l.notAllowed(l.outage.last).Err()
	case l.denial.remaining(now) > 0:
		return l.deniedLocked(now).Err()
	case l.unavailableLocked(now):
		return Decision{Verdict: Unavailable, Decider: l.by}.Err()
	}
	return nil
}
