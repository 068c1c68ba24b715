package ledger

import (
	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/account"
	"github.com/leased-io/leased/lease"
)

// Returns, reports and settlements are all account.Account.Return. They reach the account whether
// or not the limit that granted the lease has been replaced since.

// Return puts n credits of a returnable lease back into key's account, and leaves keep credits in
// the lease for later returns. The holder may spend the rest until the lease ends.
func (l *Limit) Return(key string, holder Holder, ls *Lease, n, keep budget.Credits) {
	if l.table == nil {
		l.returnV9(key, holder, ls, n, keep)
		return
	}
	l.refundLease(key, holder, "", *ls, n)
	l.notifyFreed(key)
	rest := ls.Amount - n - keep
	l.countOutstanding(*ls, -n)
	l.counters.returned += n
	l.countSpent(*ls, rest)
	ls.Amount = keep
	if ls.Timed() {
		ls.Unreturned += rest
	}
}

// refundLease puts n credits of a lease back into key's account. The holder is nil for a direct
// charge, which names its tenant instead.
func (l *Limit) refundLease(key string, holder Holder, tenant string, ls Lease, n budget.Credits) {
	if l.Retired() && l.chargeEnd(ls) <= l.now() { // the sweep may have dropped its charge
		return
	}
	r := l.existing(key)
	if r == nil {
		return
	}
	r.Return(l.accountLease(ls), n, 0, 0)
	// Tenants count the grants of one window. The budget's sharing may have changed since.
	if r.Tenants != nil && r.Serial == l.serial && ls.Window == l.window {
		if holder != nil {
			tenant = holder.Tenant(r.Tenants.By)
		}
		r.Tenants.Return(tenant, n)
	}
}

// markSpent records that n credits of a lease were spent before an instant.
func (l *Limit) markSpent(key string, ls account.Lease, n budget.Credits, before budget.Instant) {
	if before >= ls.End {
		return
	}
	if r := l.existing(key); r != nil {
		r.Return(ls, 0, n, before)
		l.notifyFreed(key)
	}
}

// notifyFreed reports the accounts that may grant what was returned to key's account.
func (l *Limit) notifyFreed(key string) {
	if l.table == nil {
		l.notifyFreedV9(key)
	} else if owner := l.table.owner; owner != nil && !owner.Retired() {
		l.ledger.freed(owner.serial, key)
	}
}

// Credits count as spent at the end of their lease, because they could be spent until then. A
// holder reports when it did spend them, so that a sliding window counts them for only a period
// from then on (spec/proof-details.md, "Credits count from when they were spent").

// CheckSpent reports whether ApplySpent accepts a report: it has at most the returnable amount of
// the lease, and a tick for a window lease or Early for a timed one. For a timed lease it also
// returns the new end of the charge.
func (ld *Ledger) CheckSpent(ls Lease, report lease.Spent) (until budget.Instant, ok bool) {
	l := ld.limits[ls.Limit]
	switch {
	case !ld.Returnable(ls) || l.retirement != nil || report.Window != ls.Window,
		report.Amount < 1 || report.Amount > ls.Amount:
		return 0, false
	case !ls.Timed():
		return 0, l.spec.TrailingWindows() > 0 && report.Early == 0 &&
			report.Tick >= 0 && report.Tick < budget.Ticks-1
	case report.Early <= 0 || report.Tick != 0:
		return 0, false
	case l.table == nil:
		return l.spentUntil(ls, report.Early), true
	}
	return l.spentBefore(ls, report), true
}

// spentBefore returns the instant before which reported credits were spent.
func (l *Limit) spentBefore(ls Lease, report lease.Spent) budget.Instant {
	if ls.Timed() {
		return max(ls.Expires.Add(-report.Early), ls.Granted+1)
	}
	return l.endOf(ls.Window).Add(-l.spec.AfterTick(report.Tick))
}

// ApplySpent takes reported credits out of a lease, and moves their charge to the time of spending.
func (l *Limit) ApplySpent(key string, ls *Lease, report lease.Spent) {
	if l.table == nil {
		l.applySpentV9(key, ls, report)
		return
	}
	ls.Amount -= report.Amount
	l.countSpent(*ls, report.Amount)
	l.markSpent(key, l.accountLease(*ls), report.Amount, l.spentBefore(*ls, report))
}

// SettleLease ends the charge of a lease with its own expiry now, because its holder spends no more
// of it. The caller writes the lease off.
func (l *Limit) SettleLease(key string, ls Lease) {
	switch {
	case l.table == nil:
		l.settleTimedV9(key, ls)
	case ls.End > 0 || ls.Timed():
		l.markSpent(key, l.accountLease(ls), ls.Amount+ls.Unreturned, l.now()+1)
	}
}

// Settle records that n credits, which were leased to key until the end of the current window, have
// been spent by now. A shorter limit then counts them from now, and not from that end. Settle
// returns false and does nothing if the limit has retired and those leases have ended.
func (l *Limit) Settle(key string, n budget.Credits) bool {
	switch {
	case l.table == nil:
		return l.settleV9(key, n)
	case l.Retired() && l.retirement.leaseExpiry <= l.now():
		return false
	case l.spec.Align == "": // a lease of an aligned limit has its own end
		if r := l.existing(key); r != nil {
			// The credits may be from before a reset, so they have the lowest ID.
			r.Return(account.Lease{End: l.windowEnd()}, 0, n, l.now()+1)
		}
		if l.Retired() || !l.spec.Independent() {
			l.notifyFreed(key)
		}
	}
	return true
}
