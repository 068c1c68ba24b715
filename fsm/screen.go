package fsm

import (
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/unreplicated"
	"github.com/leased-io/leased/lease"
)

// The leader answers a command without the log if it would be denied and has no other effect. That
// is safe whatever the leader's state is, since nothing is granted. An earlier attempt of the same
// request may still be granted afterwards. The holder drops that answer (R9), so its credits are
// lost like those of any answer that does not arrive.

const (
	// maxUnlogged is for how long a session's requests may bypass the log, which alone keeps the
	// session alive.
	maxUnlogged = SessionTTL / 5
	// demandReports is how often in a window a denied session records its demand of a shared limit.
	demandReports = 8
)

// Screen prepares commands for the log. It replaces each Acquire or Decide that competes with
// waiters by a copy that respects their order. It returns nil if all commands must be proposed.
// Otherwise it returns a result for each, whose Code is 0 if that command must be proposed. The
// caller has checked the permissions.
func (w *Waitlist) Screen(cmds []Command) (results []Result) {
	if !slices.ContainsFunc(cmds, w.concerns) {
		return nil
	}
	w.queues.Screen(func(tx *unreplicated.Tx, view unreplicated.View, now budget.Instant) {
		s := view.(stateView).s
		// An override that is due ends with the next entry, which may also forget a retired limit.
		current := (s.NextExpiry() == 0 || now < s.NextExpiry()) && !s.ledger.GCDue(now)
		for i := range cmds {
			var res Result
			switch c := &cmds[i]; {
			case !w.concerns(*c):
			case c.Acquire != nil:
				res = w.screenAcquire(tx, s, c, now)
			case c.Decide != nil:
				res = w.screenBatch(tx, s, c, now)
			default:
				res = s.screenReserve(tx, c.Reserve, now)
			}
			if res.Code == 0 || !current {
				continue
			}
			if results == nil {
				results = make([]Result, len(cmds))
			}
			results[i] = res
		}
	})
	return results
}

// concerns reports whether a command may be denied, or may compete with a waiter. It takes no lock.
func (w *Waitlist) concerns(c Command) bool {
	return c.Reserve != nil || c.Decide != nil && w.concernsBatch(c.Decide) ||
		c.Acquire != nil && (w.queues.Waiting() || w.queues.DeniedLately(c.Acquire.Session))
}

// screenAcquire adjusts an Acquire to the queues, and returns its result unless it needs the log.
func (w *Waitlist) screenAcquire(
	tx *unreplicated.Tx, s *State, c *Command, now budget.Instant,
) Result {
	ss, at, ok := s.peekRequest(c.Acquire, now)
	if !ok {
		return Result{}
	}
	if w.queues.Waiting() && len(c.Acquire.Asks) > 0 {
		c.Acquire = tx.Adjust(c.Acquire, at.accounts(ss))
	}
	r := c.Acquire
	if hasEffects(r) || now.Sub(ss.Touched) > maxUnlogged {
		return Result{}
	}
	res := Result{Code: CodeDone} // a request without asks only leaves the queue
	if len(r.Asks) > 0 {
		if res = s.predictDenial(ss, &at, r.Asks, now); res.Code == 0 || at.owesDemand(ss, r, now) {
			return Result{}
		}
	} else if !w.queues.DeniedLately(r.Session) {
		return Result{}
	}
	res.Revision, res.Balances = at.revision, at.balancesAt(now)
	return res
}

// hasEffects reports whether a request changes the state even if it is denied.
func hasEffects(r *lease.Request) bool {
	return len(r.Returns)+len(r.Spent)+len(r.Ended)+len(r.Corrections)+len(r.Parts) > 0 ||
		slices.ContainsFunc(r.Asks, func(a lease.Ask) bool { return a.Keep > 0 })
}

// owesDemand reports whether a denied request must be logged to record its demand of a shared
// limit.
func (sc *scope) owesDemand(ss *session, r *lease.Request, now budget.Instant) bool {
	return slices.ContainsFunc(r.Asks, func(a lease.Ask) bool {
		l, last := sc.states[a.Limit], &ss.Decided
		if l.Sharing() == nil {
			return false
		}
		start, end := l.WindowBounds()
		return last.Result.Denial == nil || last.At < start || now >= end ||
			now.Sub(last.At) > l.Spec().Span()/demandReports
	})
}

// screenReserve returns the denial of a new reservation, or the zero Result if it needs the log.
func (s *State) screenReserve(tx *unreplicated.Tx, c *Reserve, now budget.Instant) Result {
	if c.Instead != nil || c.invalidReason() != "" || s.reservations.byID[c.ID] != nil {
		return Result{}
	}
	ss, at, refused := s.newSession(&c.Whom)
	if refused.Code != 0 || at.costProblem(c) != "" {
		return Result{}
	}
	named, _ := at.asks(c.Cost)
	asks, accounts := withNeed(named), at.accounts(ss)
	waives := at.waivesFor(c)
	asks = slices.DeleteFunc(asks, func(a lease.Ask) bool { return waives && at.isWaivable(a.Limit) })
	for i := range asks {
		a := &asks[i]
		a.TTL = c.leaseTTL(at.limits[a.Limit])
		a.Reserved = tx.ReservedForLarger(&accounts[a.Limit], a.Need)
	}
	res := s.predictDenial(ss, &at, asks, now)
	if res.Code == 0 || accounts[res.Denial.Limit].Shared { // its demand must be recorded
		return Result{}
	}
	res.Limits, res.Detail = at.only(res.Denial.Limit)
	res.Denial.Limit = 0
	return c.markEnforced(res)
}

// predictDenial returns the denial that checkLimits would find for some asks at t, without changing
// the state. It returns the zero Result if they may be granted, are too large, or would repay a
// debt. Before version 10, it ignores what a shared limit withholds for other tenants.
func (s *State) predictDenial(ss *session, at *scope, asks []lease.Ask, t budget.Instant) Result {
	var lefts [budget.MaxLimits]budget.Credits
	short, some := false, false
	for _, a := range asks {
		l, key := at.view(a.Limit)
		in := l.ForKey(key)
		if _, owes := l.Debts(key); owes || a.Need > in.Bound() && !in.Blocked {
			return Result{}
		}
		left := max(0, l.AvailableTo(key, ss.requester(l), a, t)-a.Reserved)
		lefts[a.Limit], short, some = left, short || left < a.Need, some || left > 0
	}
	if len(asks) == 0 || some && !short {
		return Result{}
	}
	res, guess := Result{Code: CodeDenied}, false
	for _, a := range asks {
		if short && lefts[a.Limit] >= a.Need {
			continue
		}
		l, key := at.view(a.Limit)
		d, reason := l.DenialAt(key, ss.requester(l), a, t)
		d.Left, guess = lefts[a.Limit], guess || d.Guess
		if res.Denial == nil || d.RetryAfter > res.Denial.RetryAfter {
			res.Denial, res.Refusal = &d, Refusal{l.Serial(), reason, at.isWaivable(a.Limit)}
		}
	}
	if res.Denial.Guess = guess; !guess {
		res.Denial.Refilled = s.refillDelay(at, asks, t)
	}
	return res
}
