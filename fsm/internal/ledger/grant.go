package ledger

import (
	"fmt"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// SetRowHint tells the limit the row that CountHolder returned for the next key. That saves a hash
// lookup, which with a million keys costs more than the rest of a grant. A wrong hint is harmless.
func (l *Limit) SetRowHint(row int32) { l.accounts.setHint(row) }

// CountHolder creates or advances key's account in the current window. If holder is not nil, it
// counts as a new holder of the account in this window. CountHolder returns the account's row for
// SetRowHint.
func (l *Limit) CountHolder(key string, holder Holder) (row int32) {
	a := l.writableAccount(key, l.now())
	if holder != nil {
		a.Askers++ // the number of holders that requested credits in this window
		if l.sharing != nil {
			l.tenantOf(a, holder).Holders++
		}
	}
	row, _ = l.accounts.findRow(key)
	return row
}

// UncountHolder reverses CountHolder in the current window.
func (l *Limit) UncountHolder(key string, holder Holder) {
	a := l.accounts.writable(key)
	if a == nil || a.Askers == 0 {
		return
	}
	a.Askers--
	if l.sharing == nil || a.Tenants == nil || a.Tenants.By != l.sharing.By {
		return
	}
	if row := l.tenantOf(a, holder); row.Holders > 0 {
		row.Holders--
	}
}

// Grantable returns what key's account can grant to an ask, without what is reserved for earlier
// waiters. The division d is the result of Divide if the limit is shared, and otherwise nil.
func (l *Limit) Grantable(key string, ask lease.Ask, d *budget.Division) budget.Credits {
	left := l.remaining(l.accounts.get(key), key, l.now())
	if l.sharing != nil {
		left = min(left, d.May(l.now()))
	}
	return max(0, left-ask.Reserved)
}

// Grant charges a new lease for an ask whose need is grantable, and returns the lease as it is sent
// and as it is stored. It returns zero values if there is nothing to grant. Renewed is the lease
// whose slots the ask keeps, or nil; the new lease replaces it.
func (l *Limit) Grant(
	key string, holder Holder, ask lease.Ask, d *budget.Division, renewed *Lease,
) (lease.Grant, Lease) {
	now, account := l.now(), l.accounts.writable(key)
	amount := budget.Credits(0)
	if ask.Want > 0 {
		amount = l.grantSize(key, holder, ask, d)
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
		row := l.tenantOf(account, holder)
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

// grantSize returns how much to grant to an ask: see budget.Account.GrantSize, and Share for an ask
// without TTL. A tenant's part of a shared account is always divided among its holders by Share.
// GrantSize adds a part of the whole limit, which would let a busy tenant take at once what is
// released late in a window.
func (l *Limit) grantSize(
	key string, holder Holder, ask lease.Ask, d *budget.Division,
) budget.Credits {
	account := l.accounts.get(key)
	if l.sharing != nil {
		tenant := *account
		row := account.Tenants.Row(l.sharing, holder.Tenant(l.sharing.By))
		tenant.Askers, tenant.PrevAskers = row.Holders, row.PrevHolders
		account = &tenant
	}
	left := l.Grantable(key, ask, d)
	if ask.TTL > 0 && l.sharing == nil {
		return account.GrantSize(l.ForKey(key), ask.Need, ask.Due, ask.Want, left)
	}
	size := account.Share(max(ask.Need, min(ask.Due, left)), ask.Want, left)
	if l.ledger.rules.SpentReports && l.spec.TrailingWindows() > 0 {
		size = max(size, min(ask.Want, left, l.tickShare(account)))
	}
	return size
}

// tickShare returns one holder's part of the credits that a tick of a sliding limit frees. It is
// the smallest useful grant: Account.Share would hand out so few credits one at a time.
func (l *Limit) tickShare(a *budget.Account) budget.Credits {
	holders := budget.Credits(max(1, a.Askers, a.PrevAskers))
	parts := budget.Credits(l.spec.TrailingWindows()) * budget.Ticks * holders
	return (l.lower(l.spec).Amount + parts - 1) / parts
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
