package ledger

import (
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// A timed lease of a sliding limit or a token bucket has its own expiry (ADR 0010). All timed
// charges of a key are in its latest account and move with it, so one lookup finds them. A table is
// kept as if its window were the one in which its last timed lease ends.

// timedExpiry returns the expiry of a timed lease for ask, or 0 if the lease is not timed. An
// override does not lengthen leases, because a backup records only the limit as it is defined.
func (l *Limit) timedExpiry(ask lease.Ask, t budget.Instant) budget.Instant {
	if ask.TTL <= 0 || !l.spec.Timed() {
		return 0
	}
	if l.defaultOverride != nil {
		ask.TTL = min(ask.TTL, l.definition.MaxTTL())
	}
	return l.spec.Expiry(t, ask.TTL)
}

// recordTimed records a timed lease that was charged to an account of the current window.
func (l *Limit) recordTimed(ls Lease) {
	l.retainTimed(ls.Expires)
	l.counters.timedOutstanding.Add(ls.Expires, ls.Amount)
}

// retainTimed keeps the current table for a timed charge that expires at until.
func (l *Limit) retainTimed(until budget.Instant) {
	l.timedUntil = max(l.timedUntil, until)
	l.accounts.timedUntil = max(l.accounts.timedUntil, until)
}

// HasTimedLeases reports whether the limit has ever granted a timed lease.
func (l *Limit) HasTimedLeases() bool { return l.timedUntil > 0 }

// lastLeaseExpiry returns the latest expiry of the leases that the limit has granted by t.
func (l *Limit) lastLeaseExpiry(t budget.Instant) budget.Instant {
	return max(l.untimedExpiry(t), l.timedUntil)
}

// timedAccount returns the account with key's timed charges, for writing. It adds no account. An
// active token bucket is advanced to t first, because its refill depends on the charges.
func (l *Limit) timedAccount(key string, t budget.Instant) *budget.Account {
	if l.retirement == nil && l.spec.Refills() {
		return l.writableAccount(key, t)
	}
	return l.latestAccount(key)
}

// retainedWindowsAt returns how many past windows the limit keeps when it rolls into w.
func (l *Limit) retainedWindowsAt(w budget.Window) int {
	past := l.retainedWindows()
	if l.timedUntil == 0 {
		return past
	}
	keep := past
	for i, tbl := range l.tables() {
		if tbl != nil && tbl.timedUntil > 0 &&
			w-l.windowAt(tbl.timedUntil-1) <= budget.Window(past) {
			keep = max(keep, int(w-l.window)+i)
		}
	}
	return keep
}

// returnDeadline returns the instant from which a timed lease can no longer be returned.
func (l *Limit) returnDeadline(ls Lease) budget.Instant {
	if l.retirement != nil {
		return ls.Expires
	}
	return ls.Expires.Add(l.spec.CountsAfterExpiry())
}

// spentUntil returns the end of the charge for credits of a timed lease that were spent at least
// early before its expiry. A token bucket cannot refill for time that has passed.
func (l *Limit) spentUntil(ls Lease, early time.Duration) budget.Instant {
	if l.spec.FirstHit {
		return ls.Expires
	}
	until := max(ls.Expires.Add(-early), ls.Granted+1)
	if l.spec.Refills() {
		until = max(until, l.now()+1)
	}
	return min(ls.Expires, l.spec.RoundExpiry(until))
}

func (l *Limit) settleTimedV9(key string, ls Lease) {
	if ls.Timed() && !l.spec.FirstHit {
		l.shortenCharge(key, ls, ls.Amount+ls.Unreturned, l.spec.RoundExpiry(l.now()+1))
	}
}

// shortenCharge moves the charge for n credits of a timed lease from its expiry to an earlier
// instant.
func (l *Limit) shortenCharge(key string, ls Lease, n budget.Credits, until budget.Instant) {
	if until >= ls.Expires {
		return
	}
	affected := l.moveTimedCharge(key, ls, n, until)
	l.ledger.adjustOffsets(affected, ls.ID)
	l.notifyFreed(key)
}

// moveTimedCharge is shortenCharge without its effects on credit offsets and waiters. It returns
// the accounts whose offsets the caller must adjust.
func (l *Limit) moveTimedCharge(
	key string, ls Lease, n budget.Credits, until budget.Instant,
) []creditedAccount {
	var affected []creditedAccount
	if l.retirement != nil {
		affected = l.creditedAccounts(key)
		l.advanceSuccessors(key)
	}
	a := l.timedAccount(key, l.now())
	if a == nil {
		panic(l.missingChargeMessage(ls.ID, n))
	}
	if l.retirement == nil {
		l.compact(key, a)
		affected = l.creditedAccounts(key)
	} else if total := l.retirement.total; total != nil {
		total.Timed.Move(a.Timed.Round(ls.Expires), a.Timed.Round(until), n)
	}
	if !a.Timed.Move(ls.Expires, until, n) {
		panic(l.missingChargeMessage(ls.ID, n))
	}
	return affected
}
