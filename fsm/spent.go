package fsm

import (
	"slices"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
)

// Credits of a sliding limit count as spent at the end of the window that their lease was of, since
// they could be spent until then. Holders tell when they did spend them, so that they count no
// longer than a period from that tick on. And what was not spent may come back as long as it
// counts, also after the window (docs/proof-details.md, "Credits count from when they were spent").

// takeSpent moves the charges of credits that a session has spent to the time at which it did. A
// lease may be reported in parts, so a request that a retry decides anew must not come here.
func (s *State) takeSpent(ss *session, spent []lease.Spent) {
	for _, sp := range spent {
		at := slices.IndexFunc(ss.Leases, func(h heldLease) bool { return h.Lease == sp.Lease })
		ok := at >= 0 && s.maySpend(ss.Leases[at], sp)
		s.emitSpent(ss, sp, at, ok)
		if !ok {
			continue
		}
		h := ss.Leases[at]
		l := s.limits[h.Limit]
		ss.Leases[at].Amount -= sp.Amount
		s.dropEmpty(ss, at)
		h.Amount = sp.Amount
		l.writeOff(h)
		if h.timed() {
			s.shorten(ss, h, sp.Amount, s.spentUntil(h, sp.Early))
			continue
		}
		key := s.keyOf(ss, l)
		credited := s.creditedAccounts(l, key)
		l.accountIn(h.Window, key).Spend(sp.Tick, sp.Amount)
		s.followCharges(credited, key, h.Lease)
		if l.window-h.Window == budget.Window(l.TrailingWindows()) && sp.Tick < l.TickAt(s.t) {
			s.freed = s.appendFreed(s.freed, l, key)
		}
	}
}

// maySpend reports whether a report of spent credits is taken: up to what may still be returned of
// the lease, with a tick for a window lease and with Early for a timed one.
func (s *State) maySpend(h heldLease, sp lease.Spent) bool {
	l := s.limits[h.Limit]
	switch {
	case !s.returnable(h) || l.gone != nil || sp.Window != h.Window,
		sp.Amount < 1 || sp.Amount > h.Amount:
		return false
	case h.timed():
		return sp.Early > 0 && sp.Tick == 0
	}
	return l.TrailingWindows() > 0 && sp.Early == 0 && sp.Tick >= 0 && sp.Tick < budget.Ticks-1
}

// countsLate reports whether a lease is over, and its window still counts.
func (s *State) countsLate(l *limit, h heldLease) bool {
	return s.version.has(featureSpentReports) && l.gone == nil && l.window > h.Window &&
		l.window-h.Window <= budget.Window(l.TrailingWindows())
}

// spendable reports whether somebody may still spend of a lease.
func (s *State) spendable(h heldLease) bool {
	if h.timed() {
		return s.t < h.Expires && s.limits[h.Limit] != nil
	}
	return s.returnable(h) && !s.countsLate(s.limits[h.Limit], h)
}

// leastUseful returns which of a session's leases makes room for another one: one that is over, or
// else the oldest.
func (s *State) leastUseful(leases []heldLease) int {
	return max(0, slices.IndexFunc(leases, func(h heldLease) bool { return !s.spendable(h) }))
}

// accountIn returns key's account in a window that still counts, for writing.
func (l *limit) accountIn(w budget.Window, key string) *budget.Account {
	if w == l.window {
		return l.accounts.writable(key)
	}
	return l.past[l.window-w-1].writable(key)
}
