package ledger

import (
	"fmt"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

func (l *Limit) countHolderV9(key string, holder Holder) (row int32) {
	a := l.writableAccount(key, l.now())
	if holder != nil {
		a.Askers++ // the number of holders that requested credits in this window
		if l.sharing != nil {
			l.tenantOf(&a.Tenants, holder).Holders++
		}
	}
	row, _ = l.accounts.findRow(key)
	return row
}

func (l *Limit) uncountHolderV9(key string, holder Holder) {
	a := l.accounts.writable(key)
	if a == nil || a.Askers == 0 {
		return
	}
	a.Askers--
	l.uncountTenant(a.Tenants, holder)
}

func (l *Limit) grantV9(
	key string, holder Holder, ask lease.Ask, d *budget.Division, renewed *Lease,
) (lease.Grant, Lease) {
	now, account := l.now(), l.accounts.writable(key)
	amount := budget.Credits(0)
	if ask.Want > 0 {
		amount = l.grantSize(new(l.ForKey(key)), holder, ask, l.Grantable(key, ask, d), account)
	}
	if amount == 0 && renewed == nil {
		return lease.Grant{}, Lease{}
	}
	expires := l.timedExpiry(ask, now)
	if l.spec.FirstHit {
		expires = l.enterFirstHitWindow(account)
	}
	l.charge(key, account, amount, expires)
	l.recordAmount(account, l.requestAmount)
	if l.sharing != nil {
		// With timed leases, a bucket can grant more than its burst in one window.
		row := l.tenantOf(&account.Tenants, holder)
		row.Granted = min(row.Granted+amount, budget.MaxAmount)
	}
	kept := l.renewSlots(key, ask, renewed)
	*l.ledger.lastLease++
	grant := lease.Grant{Lease: *l.ledger.lastLease, Limit: ask.Limit, Window: l.window,
		Amount: amount + kept, TTL: l.grantExpiry(now).Sub(now)}
	ls := Lease{ID: grant.Lease, Limit: l.serial, Window: l.window, Amount: grant.Amount}
	if l.spec.Concurrent() {
		ls.Until = l.leaseExpiry(now)
	} else if expires > 0 {
		grant.TTL, grant.Timed = expires.Sub(now), true
		ls.Granted, ls.Expires = now, expires
		l.recordTimed(ls)
	}
	l.recordGrant(grant.Amount, kept)
	return grant, ls
}

// charge charges n available credits to key's account: until expires, or if that is 0, to the
// current window.
func (l *Limit) charge(key string, a *budget.Account, n budget.Credits, expires budget.Instant) {
	if n == 0 {
		return
	}
	if expires > 0 && !l.spec.FirstHit { // rounding would move the end of a window
		l.compact(key, a)
	}
	var ok bool
	if spec, external := l.ForKey(key), l.externalCharges(a, key, l.now()); expires > 0 {
		ok = a.ChargeUntil(spec, external, n, expires)
	} else {
		ok = a.Charge(spec, external, n)
	}
	if !ok {
		panic(l.ledger.violation("NoOverGrant", fmt.Sprintf(
			"limit %d cannot be charged %d: %+v", l.serial, n, *a)))
	}
	if credited := l.offsetAmount(key, l.now()); credited > 0 {
		a.Peak = max(a.Peak, l.ForKey(key).Capacity()+credited)
	}
}

// renewSlots extends the slots of a lease that an ask keeps, and frees its other slots. It returns
// the number of kept slots, which is 0 if old is nil.
func (l *Limit) renewSlots(key string, ask lease.Ask, old *Lease) budget.Credits {
	if old == nil {
		return 0
	}
	account, released := l.accounts.writable(key), old.Amount-ask.Keep
	if released > 0 && !account.Free(old.Until, released) ||
		!account.Extend(old.Until, l.leaseExpiry(l.now()), ask.Keep) {
		panic(l.missingChargeMessage(old.ID, old.Amount))
	}
	if released > 0 {
		l.counters.returned += released
		l.notifyFreed(key)
	}
	return ask.Keep
}
