package fsm

import (
	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/holds"
)

// Calendar time lags behind the wall clocks until the leader has announced a leap. A hold that
// is granted meanwhile may be early: its requests run, and are billed, in a window that the limit
// has not reached. The old window admits them, and the new one counts them too, so that the bill
// for the new window stays within the limit.

// isEarly reports whether a hold that is granted now belongs to a later window of a limit. The
// window must be about to end by calendar time too, since the leader's wall clock may be wrong.
func (s spendLedger) isEarly(h *holds.Hold, l moneyLimit) bool {
	if l.Spec().Align == "" {
		return false
	}
	_, end := l.CalendarBounds()
	return h.Wall >= end &&
		(end.Sub(s.calendar.TimeAt(s.t)) <= budget.MaxAlignedLease || s.calendar.LeapReaches(end))
}

// chargeEarly charges n microdollars to the windows for which a hold was early.
func (s spendLedger) chargeEarly(h *holds.Hold, n budget.Credits) {
	for _, l := range h.Leases {
		if !l.Early || n <= 0 {
			continue
		}
		c := holds.Charge{Account: s.accountToCharge(h), Limit: l.Lease.Limit, Wall: h.Wall, Amount: n}
		if !s.chargePostponed(c) {
			s.holds.Postpone(c)
		}
	}
}

// heldEarly returns the money that a limit's current window must keep for early holds, and the part
// of it for which no refund is expected.
func (s spendLedger) heldEarly(l moneyLimit) (all, abandoned budget.Credits) {
	if !s.holds.HasEarly(l.account) || l.Spec().Align == "" {
		return 0, 0
	}
	for h := range s.holds.OfAccount(l.account) {
		if !isEarlyFor(h, l) {
			continue
		}
		all = min(all+h.Amount, budget.MaxAmount)
		if s.abandoned(h, s.t) {
			abandoned = min(abandoned+h.Amount, budget.MaxAmount)
		}
	}
	return all, abandoned
}

// isEarlyFor reports whether a hold was granted early for the current window of a limit.
func isEarlyFor(h *holds.Hold, l moneyLimit) bool {
	for _, held := range h.Leases {
		if held.Early && held.Lease.Limit == l.Serial() {
			start, end := l.CalendarBounds()
			return start <= h.Wall && h.Wall < end
		}
	}
	return false
}
