package ledger

import (
	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

func (l *Limit) returnV9(key string, holder Holder, ls *Lease, n, keep budget.Credits) {
	l.counters.returned += n
	affected := l.creditedAccounts(key)
	if !l.refund(key, holder, *ls, n) {
		panic(l.missingChargeMessage(ls.ID, ls.Amount))
	}
	l.ledger.adjustOffsets(affected, ls.ID)
	if ls.Timed() {
		l.counters.timedOutstanding.Remove(ls.Expires, ls.Amount-keep)
		ls.Amount, ls.Unreturned = keep, ls.Unreturned+ls.Amount-n-keep
	} else {
		spent := *ls
		ls.Amount = keep
		spent.Amount -= n + ls.Amount
		l.writeOff(spent)
	}
	l.notifyFreed(key)
}

// refund puts n credits of a lease back into key's account, and reports whether it could. The
// holder is nil for a direct charge, which no tenant was granted.
func (l *Limit) refund(key string, holder Holder, ls Lease, n budget.Credits) bool {
	var account *budget.Account
	var successors []successor
	switch {
	case l.retirement != nil:
		successors = l.advanceSuccessors(key)
		account = l.latestAccount(key)
	case ls.Timed():
		account = l.timedAccount(key, l.now())
	case ls.Until == 0 && ls.Window != l.window:
		account = l.accountInWindow(ls.Window, key)
	default:
		account = l.writableAccount(key, l.now())
	}
	if account == nil {
		return false
	}
	chargedUntil := account.Timed.Round(ls.Expires)
	if !l.uncharge(key, account, ls, n) {
		return false
	}
	// Tenants count the grants of one window. The budget's sharing may have changed since.
	if account.Tenants != nil && holder != nil && (!ls.Timed() || ls.Window == l.window) {
		account.Tenants.Return(holder.Tenant(account.Tenants.By), n)
	}
	switch {
	case l.retirement == nil || l.retirement.total == nil:
	case ls.Timed():
		l.retirement.total.Timed.Remove(chargedUntil, n)
	default:
		l.retirement.total.Used -= n
	}
	if holder == nil && !ls.Timed() {
		l.unsettle(account, n)
	}
	for _, succ := range successors {
		succ.refill(key, n)
	}
	return true
}

// unsettle removes n refunded credits from the settled charges of a fixed window. Direct charges
// are settled while their limit is active, so they are all in the first element. It stays even if
// it is empty, because the total of a retired limit has the latest instant of all accounts.
func (l *Limit) unsettle(a *budget.Account, n budget.Credits) {
	a.Out[0].N -= n
	r := l.retirement
	if r == nil || r.total == nil {
		return
	}
	i := len(r.total.Out) - 1 // see sumAccounts
	if a.Out[0].Until <= r.retiredAt && r.total.Out[i].Until > r.retiredAt {
		i--
	}
	r.total.Out[i].N -= n
}

// uncharge removes n credits of a lease from its account, and reports whether it did.
func (l *Limit) uncharge(key string, a *budget.Account, ls Lease, n budget.Credits) bool {
	switch {
	case ls.Timed():
		uncapped := a.Tokens + n
		if !a.ReturnTimed(l.specForAccount(key, a), ls.Expires, n) {
			return false
		}
		// A retired bucket is not advanced to the present, and its successors get the refund.
		// With an offset, adjustOffsets may still add the credits that did not fit.
		if l.ledger.rules.ResizedBuckets && l.retirement == nil && l.offsetOf(key) == nil {
			a.ReduceExcess(uncapped - a.Tokens)
		}
		return true
	case ls.Until > 0:
		return a.Free(ls.Until, n)
	}
	return a.Return(l.spec, n)
}

func (l *Limit) notifyFreedV9(key string) {
	for other := range l.dependents {
		l.ledger.freed(other.serial, key)
	}
}

// dependents yields the active limits that count l's charges per key: l itself, or its successors
// if it has retired.
func (l *Limit) dependents(yield func(*Limit) bool) {
	if l.retirement == nil {
		yield(l)
		return
	}
	for _, other := range l.ledger.byBudget[l.budget] {
		if other.isSuccessorOf(l) && !yield(other) {
			return
		}
	}
}

func (l *Limit) applySpentV9(key string, ls *Lease, report lease.Spent) {
	spent := *ls
	spent.Amount = report.Amount
	ls.Amount -= report.Amount
	l.writeOff(spent)
	if ls.Timed() {
		l.shortenCharge(key, spent, report.Amount, l.spentUntil(spent, report.Early))
		return
	}
	affected := l.creditedAccounts(key)
	l.accountInWindow(ls.Window, key).Spend(report.Tick, report.Amount)
	l.ledger.adjustOffsets(affected, ls.ID)
	if l.window-ls.Window == budget.Window(l.spec.TrailingWindows()) &&
		report.Tick < l.spec.TickAt(l.now()) {
		l.notifyFreed(key)
	}
}

func (l *Limit) settleV9(key string, n budget.Credits) bool {
	r, now := l.retirement, l.now()
	if r == nil {
		l.writableAccount(key, now).Settle(n, now+1, 0)
		return true
	}
	if r.leaseExpiry <= now {
		return false
	}
	affected := l.creditedAccounts(key)
	l.advanceSuccessors(key)
	l.latestAccount(key).Settle(n, now+1, r.retiredAt)
	if r.total != nil {
		r.total.Settle(n, now+1, r.retiredAt)
	}
	l.ledger.adjustOffsetsAfterSettlement(affected)
	return true
}
