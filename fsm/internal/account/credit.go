package account

import "github.com/leased-io/leased/budget"

// maxExtra bounds the credits with different ends that an account stores. They differ only after
// edits of the period.
const maxExtra = 4

// extra returns the unspent extra credits that the limit can use. They never add slots.
func (a *Account) extra() Credits {
	if a.Limit.Kind == Slots {
		return 0
	}
	return a.Extra.Sum
}

// Refund cancels up to n credits of debt, and then of usage. It returns the first part and the
// total. With 30 of 100 used, a refund of 500 leaves 100.
func (a *Account) Refund(n Credits) (debt, total Credits) {
	debt = min(n, a.Debt)
	a.Debt -= debt
	total = debt + a.cancelSpent(n-debt)
	return debt, total + a.Open.take(0, n-total) // the earliest, so later leases can be returned
}

// Credit is Refund, except in a Fixed window. That keeps what the key does not owe as extra credits
// until the window's end, even if the limit changes before then. With 30 of 100 used, a credit of
// 500 leaves 570.
func (a *Account) Credit(n Credits) (debt, total Credits) {
	if a.Limit.Kind != Fixed {
		return a.Refund(n)
	}
	debt = min(n, a.Debt)
	a.Debt -= debt
	extra := max(0, min(n-debt, budget.MaxAmount-a.Limit.Amount-a.Extra.Sum))
	if extra > 0 {
		a.Extra.add(Charge{a.Window.End, extra})
		a.Extra.merge(a.At, Never, maxExtra, spacing{})
	}
	return debt, debt + extra
}

// spendExtra lets extra credits pay for the usage beyond a fixed window's limit. That happens only
// when the window or a credit ends, because a lease can be refunded until then.
func (a *Account) spendExtra() {
	if a.Extra.Sum > 0 && a.Limit.Kind == Fixed {
		a.cancelSpent(a.Extra.take(0, -a.room()))
	}
}

// cancelSpent cancels up to n spent credits that count, and returns how many.
func (a *Account) cancelSpent(n Credits) Credits {
	if a.Limit.Kind == Bucket {
		n = min(n, a.Limit.Burst-a.tokens())
		a.Spent.cancel(a.horizon(), n)
	} else {
		n = a.Spent.cancel(a.start(), n)
	}
	for i := range a.Gauges {
		g := &a.Gauges[i]
		g.Used = max(0, g.Used-n)
		if g.Used == 0 && a.Debt == 0 {
			g.Part = 0
		}
	}
	return n
}

// Reset records the last reset of an account, so that returns of earlier leases are ignored.
type Reset struct {
	// NextLease is the ID of the first lease after the reset.
	NextLease uint64
	// Until is when no earlier lease can be returned any more.
	Until Instant
}

// Reset forgets all usage and debt, and ends a first-hit window. Extra credits stay as far as they
// exceed that usage, so the key has its whole limit or what it had before, whichever is more.
// NextLease is larger than the ID of every lease so far, and at most that of the next one.
func (a *Account) Reset(nextLease uint64) {
	// A lease whose charge was credited lasts for at most the reach of its limit.
	lastEnd := max(a.Open.lastEnd(), a.At.Add(a.Memory), a.Window.End)
	reset := Reset{nextLease, max(a.LastReset.Until, lastEnd.Add(a.Memory))}
	a.Extra.take(0, a.Limit.Capacity()-a.Limit.Held-a.room()+a.Open.Sum)
	extra := a.Extra
	a.Extra = Charges{}
	a.Init(a.Limit, a.Window, a.At)
	a.Extra, a.LastReset = extra, reset
}

// Carry charges n credits again that a holder may still spend before end, although a reset has
// just forgotten their lease. They open no first-hit window unless they count as spent.
func (a *Account) Carry(n Credits, end Instant) {
	a.charge(end, n)
	a.compact()
}

// Overrun adds usage that no lease has covered. What does not fit becomes a debt of at most the
// limit's capacity: an overrun of 30 in an exhausted window of 100 leaves 70 in the next.
func (a *Account) Overrun(n Credits) {
	a.addDebt(min(n, a.Headroom()+max(0, a.balance())))
}

// Headroom returns by how much an Overrun can still raise the debt.
func (a *Account) Headroom() Credits { return max(0, a.Limit.Capacity()-a.Debt) }

// Overspend adds money that was spent without a lease. It counts in full: in a fixed or first-hit
// window until that ends, and otherwise as a debt.
func (a *Account) Overspend(n Credits) {
	if a.Limit.Kind != Fixed && a.Limit.Kind != FirstHit {
		a.addDebt(n)
		return
	}
	a.use(n)
	a.compact()
}

func (a *Account) addDebt(n Credits) {
	if a.Limit.Kind != Slots {
		a.Debt += n
		a.repay()
		a.Debt = min(a.Debt, budget.MaxAmount)
		a.compact()
	}
}

// repay turns the debt into usage, as far as there is room.
func (a *Account) repay() {
	if a.Debt == 0 {
		return
	}
	if n := min(a.Debt, a.balance()); n > 0 {
		a.Debt -= n
		a.use(n)
	}
}

// use charges n credits that are spent now, whether or not they fit.
func (a *Account) use(n Credits) {
	a.begin()
	end := a.At
	if a.At == 0 || a.Window.End > 0 && a.Window.Start == a.At { // it would precede the window
		end++
	}
	a.charge(end, n)
}
