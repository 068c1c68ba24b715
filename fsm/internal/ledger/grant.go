package ledger

import (
	"fmt"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/account"
	"github.com/leased-io/leased/fsm/internal/accounttable"
	"github.com/leased-io/leased/lease"
)

// SetRowHint tells the limit the row that CountHolder returned for the next key. That saves a hash
// lookup, which with a million keys costs more than the rest of a grant. A wrong hint is harmless.
func (l *Limit) SetRowHint(row int32) {
	if l.table == nil {
		l.accounts.setHint(row)
		return
	}
	l.table.SetHint(row)
}

// NeedsAccount reports whether a request for key adds an account to the limit.
func (l *Limit) NeedsAccount(key string) bool {
	if l.table == nil {
		return l.needsAccountV9(key)
	}
	_, ok := l.table.Find(key)
	return !ok
}

// AddAccount creates key's account if it needs one. Creator is the client to record, or 0. The
// caller has checked the capacity, and calls CountHolder next.
func (l *Limit) AddAccount(key string, creator uint64) {
	switch {
	case !l.NeedsAccount(key):
	case l.table == nil:
		l.countAccount(key, creator)
	default:
		l.createRow(key, creator)
	}
}

// CountHolder creates or advances key's account. If holder is not nil, it counts as a new holder of
// the account in this window. CountHolder returns the account's row for SetRowHint.
func (l *Limit) CountHolder(key string, holder Holder) (row int32) {
	if l.table == nil {
		return l.countHolderV9(key, holder)
	}
	r := l.writable(key)
	if holder != nil {
		r.Holders++
		if l.sharing != nil {
			l.tenantOf(&r.Tenants, holder).Holders++
		}
	}
	row, _ = l.table.Find(key)
	return row
}

// UncountHolder reverses CountHolder in the current window.
func (l *Limit) UncountHolder(key string, holder Holder) {
	if l.table == nil {
		l.uncountHolderV9(key, holder)
	} else if r := l.existing(key); r != nil && r.Holders > 0 {
		r.Holders--
		l.uncountTenant(r.Tenants, holder)
	}
}

// Grantable returns what key's account can grant to an ask, without what is reserved for earlier
// waiters. The division d is the result of Divide if the limit is shared, and otherwise nil.
func (l *Limit) Grantable(key string, ask lease.Ask, d *budget.Division) budget.Credits {
	return l.grantable(l.leftNow(key), ask, d)
}

func (l *Limit) grantable(left budget.Credits, ask lease.Ask, d *budget.Division) budget.Credits {
	if l.sharing != nil {
		left = min(left, d.May(l.now()))
	}
	return max(0, left-ask.Reserved)
}

// leftNow returns what key's account can grant after CountHolder.
func (l *Limit) leftNow(key string) budget.Credits {
	if l.table == nil {
		return l.remaining(l.accounts.get(key), key, l.now())
	}
	return l.Available(key, l.now())
}

// Grant charges a new lease for an ask whose need is grantable, and returns the lease as it is sent
// and as it is stored. It returns zero values if there is nothing to grant. Renewed is the lease
// whose slots the ask keeps, or nil; the new lease replaces it.
func (l *Limit) Grant(
	key string, holder Holder, ask lease.Ask, d *budget.Division, renewed *Lease,
) (lease.Grant, Lease) {
	if l.table == nil {
		return l.grantV9(key, holder, ask, d, renewed)
	}
	now, r := l.now(), l.writable(key)
	var amount, charged, kept budget.Credits
	if ask.Want > 0 {
		spec := l.ForKey(key)
		left := l.grantable(l.left(r, spec.Blocked, now), ask, d)
		if l.sharing != nil {
			left = max(min(left, ask.Need), budget.WithoutHoldback(left))
		}
		amount = l.grantSize(&spec, holder, ask, left,
			&budget.Account{Askers: r.Holders, PrevAskers: r.PrevHolders, Tenants: r.Tenants})
	}
	if amount == 0 && renewed == nil {
		return lease.Grant{}, Lease{}
	}
	*l.ledger.lastLease++
	ls := l.newLease(ask, now)
	if renewed != nil && renewed.Until > ls.Until {
		// The period was shortened. If the response is lost, the holder relies on its old lease.
		ls.Until, l.timedUntil = renewed.Until, max(l.timedUntil, renewed.Until)
	}
	if amount > 0 {
		charged = l.chargeLease(r, &ls, amount)
		l.recordRequestAmount(r, l.requestAmount)
	}
	if l.sharing != nil {
		l.tenantOf(&r.Tenants, holder).Grant(amount)
	}
	if renewed != nil {
		kept = ask.Keep
		l.renew(key, *renewed, kept, ls.Until)
	}
	ls.ID, ls.Amount = *l.ledger.lastLease, amount+kept
	l.recordGrant(ls.Amount, kept)
	l.countOutstanding(ls, charged+kept)
	return lease.Grant{Lease: ls.ID, Limit: ask.Limit, Window: l.window, Amount: ls.Amount,
		TTL: l.chargeEnd(ls).Sub(now), Timed: ls.Timed()}, ls
}

// newLease returns the terms of a lease that is granted at t.
func (l *Limit) newLease(ask lease.Ask, t budget.Instant) Lease {
	ls := Lease{Limit: l.serial, Window: l.window}
	switch {
	case l.spec.Concurrent():
		ls.Until = l.leaseExpiry(t)
	case l.spec.FirstHit:
		ls.Granted, ls.Expires = t, never // charge cuts it to the key's window
	case l.spec.Timed() && ask.TTL > 0:
		// An override does not lengthen leases, because a restore waits for the defined limit.
		ls.Granted, ls.Expires = t, t.Add(min(ask.TTL, l.spec.MaxTTL(), l.Definition().MaxTTL()))
	case l.spec.Align != "":
		ls.End = l.grantExpiry(t)
	}
	return ls
}

// chargeLease charges n available credits of a lease. In a first-hit limit, it ends the lease with
// the account's window. It returns by how much the account's charges have grown, for the Tally.
func (l *Limit) chargeLease(r *accounttable.Row, ls *Lease, n budget.Credits) budget.Credits {
	before := r.Open.Sum
	if _, ok := r.Grant(n, l.chargeEnd(*ls)); !ok {
		panic(l.ledger.violation("NoOverGrant", fmt.Sprintf(
			"limit %d cannot be charged %d: %+v", l.serial, n, r.Account)))
	}
	if l.spec.FirstHit {
		ls.Expires = r.Window.End
	}
	l.timedUntil = max(l.timedUntil, ls.Expires)
	return r.Open.Sum - before
}

// recordRequestAmount records the amount of a request that charges r, or 0 if it has none.
// Operators then see whether the key is throttled.
func (l *Limit) recordRequestAmount(r *accounttable.Row, amount budget.Credits) {
	if !l.spec.Lasts() {
		r.RequestAmount = amount
	}
}

// renew extends kept slots of a lease until end, and frees its other slots. The lease may be of a
// limit that l has replaced.
func (l *Limit) renew(key string, old Lease, kept budget.Credits, end budget.Instant) {
	r, granter := l.writable(key), l.ledger.limits[old.Limit]
	r.Return(granter.accountLease(old), old.Amount-kept, 0, 0)
	r.Renew(granter.accountLease(old), kept, end)
	granter.countOutstanding(old, -old.Amount)
	granter.counters.returned += old.Amount - kept
	if granter != l {
		granter.counters.returned += kept
		l.counters.granted += kept
	}
	if kept < old.Amount {
		l.notifyFreed(key)
	}
}

// chargeEnd returns the instant from which a lease of the limit can no longer be spent.
func (l *Limit) chargeEnd(ls Lease) budget.Instant {
	switch {
	case ls.End > 0 && ls.Timed():
		return min(ls.End, ls.Expires)
	case ls.End > 0 || ls.Timed() || ls.Until > 0:
		return max(ls.End, ls.Expires, ls.Until)
	case l.spec.Align != "": // it is from before version 10, and the earliest end is safe
		return l.started + 1
	}
	return l.endOf(ls.Window)
}

func (l *Limit) accountLease(ls Lease) account.Lease {
	return account.Lease{ID: uint64(ls.ID), End: l.chargeEnd(ls)}
}

// grantSize returns how much of left to grant to an ask: see budget.Account.GrantSize, and Share
// for an ask without TTL. Demand has the account's holders and tenants.
//
// A tenant's part of a shared account is always divided among its holders by Share. GrantSize adds
// a part of the whole limit, which would let a busy tenant take at once what is released late in a
// window.
func (l *Limit) grantSize(
	spec *budget.Limit, holder Holder, ask lease.Ask, left budget.Credits, demand *budget.Account,
) budget.Credits {
	if l.sharing != nil {
		tenant := demand.Tenants.Row(l.sharing, holder.Tenant(l.sharing.By))
		demand = &budget.Account{Askers: tenant.Holders, PrevAskers: tenant.PrevHolders}
	}
	if ask.TTL > 0 && l.sharing == nil {
		return demand.GrantSize(*spec, ask.Need, ask.Due, ask.Want, left)
	}
	size := demand.Share(max(ask.Need, min(ask.Due, left)), ask.Want, left)
	if l.ledger.rules.SpentReports && l.spec.TrailingWindows() > 0 {
		size = max(size, min(ask.Want, left, l.tickShare(demand)))
	}
	return size
}

// tickShare returns one holder's part of the credits that a tick of a sliding limit frees. It is
// the smallest useful grant: Account.Share would hand out so few credits one at a time.
func (l *Limit) tickShare(demand *budget.Account) budget.Credits {
	holders := budget.Credits(max(1, demand.Askers, demand.PrevAskers))
	parts := budget.Credits(l.spec.TrailingWindows()) * budget.Ticks * holders
	return (l.lower(l.spec).Amount + parts - 1) / parts
}
