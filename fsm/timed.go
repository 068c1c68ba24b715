package fsm

import (
	"fmt"
	"time"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
)

// A timed lease of a sliding limit or a bucket has its own expiry (ADR 0010). All timed charges of
// a key are in its latest account, and move on with it, so that one lookup finds them. A table is
// remembered as if its window were the one in which its last timed lease ends.

// timed reports whether the lease has its own expiry.
func (h heldLease) timed() bool { return h.Expires > 0 }

// expiry returns when a timed lease for an ask ends, or 0 if the ask gets another sort of lease. An
// override does not lengthen leases, because a backup records only the limit as it was put.
func (l *limit) expiry(a lease.Ask, t budget.Instant) budget.Instant {
	if a.TTL <= 0 || !l.Timed() {
		return 0
	}
	if l.common != nil {
		a.TTL = min(a.TTL, l.put.MaxTTL())
	}
	return l.Expiry(t, a.TTL)
}

// noteTimed records a timed lease that was charged to an account of the current window.
func (l *limit) noteTimed(h heldLease) {
	l.timedUntil = max(l.timedUntil, h.Expires)
	l.accounts.timedUntil = max(l.accounts.timedUntil, h.Expires)
	l.tally.timedOut.Add(h.Expires, h.Amount)
}

// leasesEnd returns when all leases are over that the limit has granted until t.
func (l *limit) leasesEnd(t budget.Instant) budget.Instant { return max(l.Until(t), l.timedUntil) }

// findTimed returns key's latest account in a past window that has had timed charges, or nil. The
// result does not depend on what is charged, so that a return never makes a request need a new
// account after its spent reports were taken.
func (l *limit) findTimed(key string) (a *budget.Account, ago int) {
	for i, window := range l.past {
		if window == nil || window.timedUntil == 0 {
			continue
		}
		if a := window.get(key); a != nil {
			return a, i + 1
		}
	}
	return nil, 0
}

// timedAccount returns the account that has key's timed charges, for writing. It adds no account.
// A bucket in force is advanced to t, since its refill up to then depends on the charges.
func (l *limit) timedAccount(key string, t budget.Instant) *budget.Account {
	if l.gone == nil && l.Refills() {
		return l.writable(key, t)
	}
	return l.newest(key)
}

// rememberedAt returns how many windows before w the limit remembers when it rolls into w.
func (l *limit) rememberedAt(w budget.Window) int {
	past := l.remembered()
	if l.timedUntil == 0 {
		return past
	}
	keep := past
	for i, window := range l.tables() {
		if window != nil && window.timedUntil > 0 &&
			w-l.WindowAt(window.timedUntil-1) <= budget.Window(past) {
			keep = max(keep, int(w-l.window)+i)
		}
	}
	return keep
}

// returnsEnd returns the instant from which a timed lease can no longer be returned.
func (l *limit) returnsEnd(h heldLease) budget.Instant {
	if l.gone != nil {
		return h.Expires
	}
	return h.Expires.Add(l.CountsAfterExpiry())
}

// keepTimed updates the timed lease at an index after a return. What is neither returned nor kept
// may still be spent until the lease expires, unless the session settles earlier.
func (s *State) keepTimed(ss *session, at int, r lease.Return) {
	h := &ss.Leases[at]
	s.limits[h.Limit].tally.timedOut.Remove(h.Expires, h.Amount-r.Keep)
	h.Amount, h.Rest = r.Keep, h.Rest+h.Amount-r.Amount-r.Keep
	s.dropEmpty(ss, at)
}

// spentUntil returns the end of the charge for credits of a timed lease that were spent at least
// early before its expiry. A bucket cannot refill for time that has passed.
func (s *State) spentUntil(h heldLease, early time.Duration) budget.Instant {
	l := s.limits[h.Limit]
	until := max(h.Expires.Add(-early), h.Granted+1)
	if l.Refills() {
		until = max(until, s.t+1)
	}
	return min(h.Expires, l.RoundExpiry(until))
}

// settleTimed ends the charges of a session's timed leases of a limit now, and returns the instant
// that it moved them to, or 0 if none moved. The caller then removes the leases.
func (s *State) settleTimed(ss *session, l *limit) (moved budget.Instant) {
	if l.timedUntil <= s.t {
		return 0
	}
	until := l.RoundExpiry(s.t + 1)
	for _, h := range ss.Leases {
		if h.Limit == l.serial && h.Expires > until {
			s.shorten(ss, h, h.Amount+h.Rest, until)
			moved = until
		}
	}
	return moved
}

// shorten moves the charge for n credits of a timed lease from its expiry to an earlier instant.
func (s *State) shorten(ss *session, h heldLease, n budget.Credits, until budget.Instant) {
	if until >= h.Expires {
		return
	}
	l := s.limits[h.Limit]
	key := s.keyOf(ss, l)
	credited := s.creditedAccounts(l, key)
	if l.gone != nil {
		s.advanceSuccessors(l, key)
		if l.gone.all != nil {
			l.gone.all.Timed.Move(h.Expires, until, n)
		}
	}
	if a := l.timedAccount(key, s.t); a == nil || !a.Timed.Move(h.Expires, until, n) {
		panic(broken("Books", s.index, s.term, fmt.Sprintf(
			"lease %d of %d is not charged to limit %d", h.Lease, n, h.Limit)))
	}
	s.followCharges(credited, key, h.Lease)
	s.freed = s.appendFreed(s.freed, l, key)
}
