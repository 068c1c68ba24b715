package ledger

import (
	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// LimitCredit is the effect of a reset or credit on one limit.
type LimitCredit struct {
	Limit budget.Limit `cbor:"1,keyasint"` // effective for the key
	// Credited is the total, of which Debt cancelled a debt.
	Credited budget.Credits `cbor:"2,keyasint,omitempty"`
	Debt     budget.Credits `cbor:"3,keyasint,omitempty"`
	// Before and Left are what the account could grant before and after the command. After a reset,
	// Left includes the unspent leases, which their holders have yet to return.
	Before budget.Credits `cbor:"4,keyasint,omitempty"`
	Left   budget.Credits `cbor:"5,keyasint,omitempty"`
}

// Credit credits or refunds amount to key's account, or resets it: see those methods of
// account.Account. A closed limit takes nothing. The caller has checked the capacity with
// CreditAllocates.
func (l *Limit) Credit(key string, amount budget.Credits, reset, refund bool) LimitCredit {
	if l.table == nil {
		return l.creditV9(key, amount, reset)
	}
	result := LimitCredit{Limit: l.ForKey(key), Before: l.Available(key, l.now())}
	result.Left = result.Before
	if l.Closed() || l.NeedsAccount(key) && (reset || refund || !l.spec.Independent()) {
		return result
	}
	r := l.writable(key)
	effect := creditEffect{gift: -r.Extra.Sum, reset: reset}
	switch {
	case reset:
		result.Debt, result.Credited = r.Debt, r.Debt+max(0, r.Used()-r.Limit.Held)
		r.Reset(uint64(*l.ledger.lastLease) + 1)
	case refund:
		result.Debt, result.Credited = r.Refund(amount)
	default:
		result.Debt, result.Credited = r.Credit(amount)
	}
	effect.gift = max(0, effect.gift+r.Extra.Sum)
	effect.debt, effect.cancelled = result.Debt, result.Credited-result.Debt-effect.gift
	l.emitCredit(key, effect)
	result.Left = l.Available(key, l.now())
	return result
}

// OpenCredits returns what key's account is charged for leases that have not ended. It returns 0
// before version 10.
func (l *Limit) OpenCredits(key string) budget.Credits {
	if l.table == nil || l.NeedsAccount(key) {
		return 0
	}
	v := l.view(key, l.now())
	defer v.release()
	return v.row.Open.Sum
}

// ChargeEnd returns the instant from which a lease of the limit can no longer be spent.
func (l *Limit) ChargeEnd(ls Lease) budget.Instant { return l.chargeEnd(ls) }

// Carry charges key's account, which was just reset, n credits that can be spent before end.
func (l *Limit) Carry(key string, n budget.Credits, end budget.Instant) {
	l.writable(key).Carry(n, end)
}

// RefundCarried refunds n credits that Carry has charged with the same end.
func (l *Limit) RefundCarried(key string, n budget.Credits, end budget.Instant) {
	l.refundLease(key, nil, "", Lease{ID: anyLease, End: end}, n)
	l.notifyFreed(key)
}

// DebtHolder returns the limit that takes the overruns of key's reservations on l: the one that has
// its accounts now, or l if it was removed.
func (l *Limit) DebtHolder(key string) *Limit {
	if l.table == nil {
		return l.debtHolderV9(key)
	}
	if owner := l.table.owner; owner != nil && !owner.Retired() {
		return owner
	}
	return l
}

// AddDebt charges an overrun of n credits to key's account: see account.Account.Overrun. A retired
// limit takes no debt. OpenSession is called only before version 10.
func (l *Limit) AddDebt(key string, n budget.Credits, openSession func() lease.SessionID) {
	if l.table == nil {
		l.addDebtV9(key, n, openSession)
	} else if !l.Retired() {
		l.writable(key).Overrun(n)
	}
}

// CountsFrom returns the earliest time of an admission that still counts in key's account.
func (l *Limit) CountsFrom(key string) budget.Instant {
	switch {
	case l.spec.Refills():
		return l.now().Add(-l.spec.RefillTime(l.spec.Burst))
	case l.spec.FirstHit && l.table != nil:
		v := l.view(key, l.now())
		defer v.release()
		if v.row.Window.End > 0 {
			return v.row.Window.Start
		}
	case !l.spec.Timed():
		return l.windowStart()
	}
	return l.now().Add(-l.spec.Per)
}

// AddOverspend charges n credits of money to key's account of an active limit, whatever it has
// left: see account.Account.Overspend. OpenSession is as for AddDebt.
func (l *Limit) AddOverspend(key string, n budget.Credits, openSession func() lease.SessionID) {
	if l.table == nil {
		l.addOverspendV9(key, n, openSession)
		return
	}
	l.writable(key).Overspend(n)
}

// Headroom returns the largest overrun that key's account accepts. If the limit was blocked or
// removed since the reservation, it has no amount, and the reserved amount is used instead.
func (l *Limit) Headroom(key string, reserved budget.Credits) budget.Credits {
	spec := l.ForKey(key)
	switch {
	case l.Retired() || spec.Blocked:
		return reserved
	case l.table == nil:
		return max(0, spec.Capacity()-l.debts[key].N)
	}
	v := l.view(key, l.now())
	defer v.release()
	return v.row.Headroom()
}

// AddUsage charges each account with what its key uses of a limit in another ledger, as far as it
// has room. It changes nothing unless the two limits have the same metric, kind and period.
func (l *Limit) AddUsage(from *Limit) {
	if l.spec.ID() != from.spec.ID() || l.spec.Concurrent() || from.table == nil ||
		l.keyspec.keyed != from.keyspec.keyed {
		return
	}
	for row := range int32(from.table.Len()) { // in any order
		key := from.table.Key(row)
		_, matches := l.keyspec.template.Match(key)
		n := min(from.Status(key, from.now()).Used, l.Available(key, l.now()))
		if n > 0 && (matches || key == "") {
			l.writable(key).Overrun(n)
		}
	}
}

// InheritDebt is AddDebt for n credits that key owes to the retired limit with the serial number
// from. The key must match the limit's template.
func (l *Limit) InheritDebt(from uint64, key string, n budget.Credits, open SessionOpener) {
	labels, _ := l.keyspec.template.Match(key)
	l.AddDebt(key, n, func() lease.SessionID { return open(l, key, labels) })
}

// CreditAllocates reports whether a credit for key may add an offset, and an account.
func (l *Limit) CreditAllocates(key string) (offset, account bool) {
	if l.table != nil {
		return false, l.spec.Independent() && l.NeedsAccount(key)
	}
	return l.ledger.offsets.byAccount[accountID{l.serial, key}] == nil,
		l.spec.Refills() && l.NeedsAccount(key)
}
