package fsm

import (
	"slices"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/unreplicated"
	"github.com/leased-io/leased/lease"
)

// A session settles a limit when it has ended all of its leases of it, and has returned what it did
// not spend. What it keeps was spent before that. So a limit that comes after this one counts it
// where it was spent, and not until the leases would have ended.

// mark returns what the session's marks say of a limit, or nil.
func (ss *session) mark(limit uint64) *askedLimit {
	for i := range ss.Asked {
		if ss.Asked[i].Limit == limit {
			return &ss.Asked[i]
		}
	}
	return nil
}

// recordCharge notes that the session was granted n credits of a limit, or returned -n. Only those
// of the limit's present window are known, and none of timed leases or from before version 3.
func (ss *session) recordCharge(l *limit, n budget.Credits) {
	if m := ss.mark(l.serial); m != nil && m.Window == l.window && !l.Concurrent() {
		m.Charged = max(0, m.Charged+n)
	}
}

// settleEnded settles the limits that a request says the session has ended.
func (s *State) settleEnded(ss *session, r *lease.Request) {
	for _, serial := range r.Ended {
		if l := s.limits[serial]; l != nil {
			s.settle(ss, l, false, 0)
		}
	}
}

// settleAll settles all limits that a session has credits of, which its holder has closed.
func (s *State) settleAll(ss *session) {
	for _, m := range ss.Asked {
		if l := s.limits[m.Limit]; l != nil {
			s.settle(ss, l, true, 0)
		}
	}
}

// settle notes that a session spends no lease of a limit any more. Closed says that it spends none
// at all. Slots are not settled: work may go on with them until their leases are over. If the
// session stands for a reservation, used is what that used of the limit.
func (s *State) settle(ss *session, l *limit, closed bool, used budget.Credits) {
	if l.Concurrent() {
		return
	}
	s.emitSettle(ss, l, closed, used, s.settleTimed(ss, l))
	ss.Leases = slices.DeleteFunc(ss.Leases, func(h heldLease) bool {
		if h.Limit == l.serial {
			l.writeOff(h)
		}
		return h.Limit == l.serial
	})
	m := ss.mark(l.serial)
	if m == nil || m.Charged == 0 || m.Window != l.window || l.gone != nil && l.gone.until <= s.t {
		return
	}
	key := s.keyOf(ss, l)
	if l.gone == nil {
		l.writable(key, s.t).Settle(m.Charged, s.t+1, 0)
	} else {
		credited := s.creditedAccounts(l, key)
		s.advanceSuccessors(l, key)
		l.newest(key).Settle(m.Charged, s.t+1, l.gone.at)
		if l.gone.all != nil {
			l.gone.all.Settle(m.Charged, s.t+1, l.gone.at)
		}
		s.followSettlement(credited, key)
	}
	m.Charged = 0
}

// takeBack puts n credits of a lease back into key's account, and reports whether it did.
func (s *State) takeBack(
	ss *session, l *limit, key string, h heldLease, n budget.Credits,
) bool {
	var account *budget.Account
	var successors []successor
	switch {
	case l.gone != nil:
		successors = s.advanceSuccessors(l, key)
		account = l.newest(key)
	case h.timed():
		account = l.timedAccount(key, s.t)
	case h.Until == 0 && h.Window != l.window:
		account = l.accountIn(h.Window, key)
	default:
		account = l.writable(key, s.t)
	}
	if account == nil || !l.uncharge(key, account, h, n) {
		return false
	}
	if !h.timed() || h.Window == l.window { // tenants count the grants of one window
		ss.subtractGranted(account, n)
	}
	if s.version.has(featureRetiredLimits) && h.Window == l.window && !h.timed() {
		ss.recordCharge(l, -n)
	}
	switch {
	case l.gone == nil || l.gone.all == nil:
	case h.timed():
		l.gone.all.Timed.Remove(h.Expires, n)
	default:
		l.gone.all.Used -= n
	}
	for _, to := range successors {
		to.refill(key, n)
	}
	return true
}

// uncharge removes n credits of a lease from its account, and reports whether it did.
func (l *limit) uncharge(key string, a *budget.Account, h heldLease, n budget.Credits) bool {
	switch {
	case h.timed():
		return a.ReturnTimed(l.forAccount(key, a), h.Expires, n)
	case h.Until > 0:
		return a.Free(h.Until, n)
	}
	return a.Return(l.Limit, n)
}

// appendFreed appends the accounts that may grant what was returned to key's account: itself, or if
// its limit has retired, those of the limits that count what it is charged.
func (s *State) appendFreed(
	to []unreplicated.AccountID, l *limit, key string,
) []unreplicated.AccountID {
	if l.gone == nil {
		return append(to, unreplicated.AccountID{Limit: l.serial, Key: key})
	}
	if p := s.budgets[l.budget]; p != nil {
		for _, m := range p.states {
			if m.succeeds(l) {
				to = append(to, unreplicated.AccountID{Limit: m.serial, Key: key})
			}
		}
	}
	return to
}

// succeeds reports whether the limit counts what a retired limit is charged, key by key.
func (l *limit) succeeds(old *limit) bool {
	return slices.ContainsFunc(l.replaced, func(b predecessor) bool {
		return b.retirement == old.gone && !b.otherKeys
	})
}

// successor is a bucket that counts what a retired limit is charged, and its account of a key.
type successor struct {
	limit   *limit
	account *budget.Account
	// initialTokens and inherited are the limit's, before the charge becomes less.
	initialTokens, inherited budget.Credits
}

// advanceSuccessors advances the accounts of key in all buckets that count what a retired limit l
// is charged, before that becomes less. An account that is not there yet will never know.
func (s *State) advanceSuccessors(l *limit, key string) (successors []successor) {
	p := s.budgets[l.budget]
	if p == nil {
		return nil
	}
	for _, m := range p.states {
		if !m.Refills() || !m.succeeds(l) {
			continue
		}
		if a, _ := m.find(key); a != nil {
			a = m.writable(key, s.t)
			successors = append(successors, successor{m, a, m.initialTokens(key), m.inherited(a, key)})
		}
	}
	return successors
}

// refill gives the bucket n credits that were returned, as far as there is room.
func (h successor) refill(key string, n budget.Credits) {
	room := h.limit.forKey(key).Burst - h.account.Charged() - h.limit.inherited(h.account, key)
	h.account.Tokens = max(h.account.Tokens, min(h.account.Tokens+h.refund(key, n), room))
}
