package fsm

import (
	"slices"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
)

// A Reserve with Instead replaces a reservation whose work is running. From version 7 on that is
// atomic: a dry run decides the new reservation as if the old one were cancelled, and is rolled
// back. The old one is cancelled only if the new one will be granted.

// replaced returns the open reservation that c replaces, or nil. Before version 7 it cancels that
// reservation at once, whatever becomes of c, and returns nil.
func (s *State) replaced(c *Reserve) *reservation {
	if c.Instead == nil {
		return nil
	}
	old := s.reservation(*c.Instead)
	if old == nil || old.State != ReservationOpen {
		return nil
	}
	if !s.version.has(featureAtomicReplacement) {
		s.cancel(old)
		return nil
	}
	return old
}

// cancel cancels an open reservation. It does nothing with nil.
func (s *State) cancel(r *reservation) {
	if r != nil {
		s.settleReservation(&Settle{ID: r.ID, Cancel: true})
	}
}

// refuseReplacement refuses asks that could not be granted even with old's credits. It leaves old
// and its charges as they are. It refuses nothing if old is nil. Late is the open reservation with
// the same id as the new one, or nil.
func (s *State) refuseReplacement(
	old, late *reservation, ss *session, at *scope, asks []lease.Ask,
) (refused Result, is bool) {
	if old == nil {
		return Result{}, false
	}
	if refused, is := s.reservations.refuse(ss.Budget, s.bounds.reservations, old, late); is {
		return refused, true
	}
	if refused, is := s.prepareReservation(ss, at, asks); is {
		return refused, true
	}
	var undo undoLog
	s.refundTentatively(old, &undo)
	for _, a := range asks {
		l, key := at.limit(a.Limit)
		undo.save(func() *budget.Account { return l.accounts.writable(key) })
		// Debt is repaid first, also from the refund. Charge does nothing with 0.
		account := l.accounts.writable(key)
		account.Charge(l.forKey(key), l.chargedBefore(account, key, s.t),
			min(l.owed[key].N, l.left(account, key, s.t)))
	}
	refused, is = s.denyReservation(ss, at, asks)
	undo.rollBack()
	if is {
		s.recordDemand(ss, at, asks) // as for any denied request; the rollback has undone it
	}
	return refused, is
}

// refundTentatively changes the accounts as cancelling a reservation would, and nothing else.
func (s *State) refundTentatively(r *reservation, undo *undoLog) {
	ss := r.session()
	for _, h := range ss.Leases {
		if !s.returnable(h) {
			continue
		}
		l := s.limits[h.Limit]
		key := s.keyOf(ss, l)
		switch {
		case s.mayBeCancelled(l, key, h.Lease):
			continue
		case l.gone == nil && (h.timed() || l.Refills()): // advance first, as the tally counts that
			undo.save(func() *budget.Account { return l.timedAccount(key, s.t) })
		case l.gone == nil:
			undo.save(func() *budget.Account { return l.accountIn(h.Window, key) })
		default:
			undo.save(func() *budget.Account { return l.newest(key) })
			undo.save(func() *budget.Account { return l.gone.all })
			for _, to := range s.advanceSuccessors(l, key) {
				undo.save(func() *budget.Account { return to.limit.accounts.writable(key) })
			}
		}
		s.takeBack(ss, l, key, h, h.Amount)
	}
}

// undoLog has copies of accounts from before a dry run.
type undoLog []savedAccount

type savedAccount struct {
	// writable finds the account again. A table keeps its sum only if each write goes through it.
	writable func() *budget.Account
	was      budget.Account
}

// save copies the account that writable returns, if there is one.
func (u *undoLog) save(writable func() *budget.Account) {
	if a := writable(); a != nil {
		was := *a
		was.Out, was.Timed, was.Tenants = slices.Clone(a.Out), a.Timed.Clone(), a.Tenants.Clone()
		*u = append(*u, savedAccount{writable, was})
	}
}

// rollBack restores every account to its earliest copy.
func (u undoLog) rollBack() {
	for _, saved := range slices.Backward(u) {
		*saved.writable() = saved.was
	}
}
