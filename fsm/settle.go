package fsm

import (
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/lease"
)

// A session settles a limit once it has stopped using all its leases of that limit and has returned
// the unspent credits. The remainder was spent before the settlement, so a successor limit can
// count it as of that time instead of until the leases would have expired.

// limitRecord returns the session's record for the limit with the given serial number, or nil.
func (ss *session) limitRecord(limit uint64) *limitRecord {
	for i := range ss.Asked {
		if ss.Asked[i].Limit == limit {
			return &ss.Asked[i]
		}
	}
	return nil
}

// recordCharge records that the session was granted n credits of a limit, or returned -n. Only the
// limit's current window is tracked, without timed leases and grants from before version 3.
func (ss *session) recordCharge(l *ledger.Limit, n budget.Credits) {
	if rec := ss.limitRecord(l.Serial()); rec != nil && rec.Window == l.Window() &&
		!l.Spec().Concurrent() {
		rec.Charged = max(0, rec.Charged+n)
	}
}

// recordReturn records that a session has returned n credits of a limit's current window. A holder
// may spend the rest of a lease that it returns in part, so only a complete return ends its leases.
func (s *State) recordReturn(ss *session, l *ledger.Limit, n budget.Credits) {
	ss.recordCharge(l, -n)
	if rec := ss.limitRecord(l.Serial()); rec != nil && rec.Charged == 0 {
		s.releaseLeases(rec)
	}
}

// heldInWindow returns what a session can return to the current window of an aligned limit. It is
// the initial charge of a record, and positive only if addLimitRecord has dropped an earlier one.
func (s *State) heldInWindow(ss *session, l *ledger.Limit) (n budget.Credits) {
	if !s.version.has(featureCountedLeases) || l.Spec().Align == "" {
		return 0
	}
	for _, held := range ss.Leases {
		if held.Limit == l.Serial() && held.Window == l.Window() {
			n += held.Amount
		}
	}
	return n
}

// settleEnded settles the limits in r.Ended.
func (s *State) settleEnded(ss *session, r *lease.Request) {
	for _, serial := range r.Ended {
		if l := s.ledger.Limit(serial); l != nil {
			s.settle(ss, l, false)
		}
	}
}

// settleAll settles every limit of a session that its holder has closed.
func (s *State) settleAll(ss *session) {
	for _, rec := range ss.Asked {
		if l := s.ledger.Limit(rec.Limit); l != nil && rec.Window != -1 {
			s.settle(ss, l, true)
		}
	}
}

// settle records that a session has stopped spending its leases of l. closed means that the whole
// session has ended. Slots are not settled, because work may use them until their leases expire.
func (s *State) settle(ss *session, l *ledger.Limit, closed bool) {
	if l.Spec().Concurrent() {
		return
	}
	ss.Leases = slices.DeleteFunc(ss.Leases, func(held ledger.Lease) bool {
		if held.Limit != l.Serial() {
			return false
		}
		l.SettleLease(s.accountKey(ss, l), held)
		s.ledger.WriteOff(held)
		return true
	})
	s.emitSettle(ss, l, closed)
	rec := ss.limitRecord(l.Serial())
	s.releaseLeases(rec)
	if rec != nil {
		s.confirmCarried(ss, rec, 0)
		rec.HeldBelow = 0
	}
	if rec != nil && rec.Charged > 0 && rec.Window == l.Window() &&
		l.Settle(s.accountKey(ss, l), rec.Charged) {
		rec.Charged = 0
	}
}
