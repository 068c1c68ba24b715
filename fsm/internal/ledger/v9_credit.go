package ledger

import (
	"iter"
	"slices"

	"github.com/leased-io/leased/budget"
)

func (l *Limit) creditV9(key string, amount budget.Credits, reset bool) LimitCredit {
	result := LimitCredit{Limit: l.ForKey(key), Before: l.Available(key, l.now())}
	if l.Closed() {
		return result
	}
	if reset {
		amount = 2 * budget.MaxAmount // more than debt and usage together
	}
	result.Debt = l.cancelDebt(key, amount)
	result.Credited = result.Debt
	switch remainder := amount - result.Debt; {
	case remainder == 0:
	case l.spec.Independent() && !reset:
		result.Credited += l.addExtra(key, remainder)
	case l.spec.Refills():
		result.Credited += l.creditBucket(key, remainder)
		l.raiseBaseline(key)
		if reset {
			l.cancelExcess(key, result.Credited > result.Debt)
		}
	default:
		result.Credited += l.cancelCharges(key, remainder)
	}
	if reset && l.spec.FirstHit {
		l.endFirstHitWindow(key)
	}
	result.Left = l.Available(key, l.now())
	return result
}

// addExtra lets key's fixed window grant up to n more credits, and returns how many.
func (l *Limit) addExtra(key string, n budget.Credits) budget.Credits {
	n = min(n, budget.MaxAmount-l.ForKey(key).Capacity()-l.offsetAmount(key, l.now()))
	if n > 0 {
		o := l.cloneOffset(key)
		o.Extra += n
		l.storeOffset(o)
		l.emitCredit(key, creditEffect{gift: n})
	}
	return n
}

// bucketCapacity returns how many tokens key's bucket can hold in addition to its outstanding
// leases.
func (l *Limit) bucketCapacity(a *budget.Account, key string, t budget.Instant) budget.Credits {
	return max(0, l.ForKey(key).Capacity()-l.externalCharges(a, key, t)-a.Charged())
}

// creditBucket credits up to maxCredits of key's usage, and returns how many. Cancelled charges
// that do not fit into a lowered burst reduce the excess, so that a larger burst gets them.
func (l *Limit) creditBucket(key string, maxCredits budget.Credits) budget.Credits {
	refilled := l.refillBucket(key, maxCredits)
	before := l.accountAt(key, l.now()).Tokens
	cancelled := l.cancelCharges(key, maxCredits-refilled)
	if cancelled > 0 {
		a := l.advanceBucket(key)
		a.ReduceExcess(before + cancelled - a.Tokens)
	}
	return refilled + cancelled
}

// refillBucket refills up to maxCredits of the tokens that key has spent, and returns how many.
func (l *Limit) refillBucket(key string, maxCredits budget.Credits) budget.Credits {
	a := l.accountAt(key, l.now())
	capacity := l.bucketCapacity(&a, key, l.now())
	if last := len(l.rateHistory) - 1; last >= 0 && l.rateHistory[last].Until == l.now() &&
		l.rateHistory[last].Largest == 0 {
		// A burst that was raised at this instant may be lowered again and leave no rate history.
		capacity -= max(0, l.spec.Capacity()-l.rateHistory[last].Burst)
	}
	n := min(maxCredits, max(0, capacity-a.Tokens))
	if n > 0 {
		l.ensureBucket(key).Tokens += n
		l.emitCredit(key, creditEffect{cancelled: n})
	}
	return n
}

// ensureBucket returns key's token bucket for writing, and creates it if necessary.
func (l *Limit) ensureBucket(key string) *budget.Account {
	if l.NeedsAccount(key) {
		l.ledger.accounts++
	}
	return l.writableAccount(key, l.now())
}

// advanceBucket advances key's token bucket to the present and returns it for writing. It returns
// nil for other kinds, and if key has no account.
func (l *Limit) advanceBucket(key string) *budget.Account {
	if l.table != nil {
		l.existing(key)
		return nil
	}
	if !l.spec.Refills() || l.NeedsAccount(key) {
		return nil
	}
	return l.writableAccount(key, l.now())
}

// cancelCharges cancels up to maxCredits of key's charges, the latest first, and returns how many.
func (l *Limit) cancelCharges(key string, maxCredits budget.Credits) budget.Credits {
	return l.cancelChargesInOrder(key, maxCredits, slices.Backward)
}

// cancelChargesInOrder is cancelCharges with an iterator over the charges, which are sorted oldest
// first.
func (l *Limit) cancelChargesInOrder(
	key string, maxCredits budget.Credits, order func([]budget.Out) iter.Seq2[int, budget.Out],
) (sum budget.Credits) {
	charges := l.activeCharges(key, l.now())
	if maxCredits == 0 || charges.Sum == 0 {
		return 0
	}
	if l.spec.Refills() {
		l.ensureBucket(key)
	}
	o := l.cloneOffset(key)
	o.Uncancelled, o.LastLease = budget.Charges{}, *l.ledger.lastLease
	maxCredits = min(maxCredits, max(0, charges.Sum-o.Cancelled.Sum-o.Extra))
	for _, c := range order(charges.List) {
		uncancelled := max(0, c.N-o.Cancelled.At(c.Until))
		n := min(uncancelled, maxCredits-sum)
		if n > 0 {
			sum += n
			o.Cancelled.Add(c.Until, n)
		}
		if uncancelled > n {
			o.Uncancelled.Add(c.Until, uncancelled-n)
		}
	}
	l.storeOffset(o)
	l.emitCredit(key, creditEffect{cancelled: sum})
	if a := l.advanceBucket(key); a != nil {
		a.Tokens = max(a.Tokens, min(a.Tokens+sum, l.bucketCapacity(a, key, l.now())))
	}
	return sum
}

// activeCharges returns key's charges that count at t, including those of retired limits, by the
// instant at which they stop counting. It ignores the offset.
func (l *Limit) activeCharges(key string, t budget.Instant) (charges budget.Charges) {
	add := func(until budget.Instant, n budget.Credits) {
		if until > t && n > 0 {
			charges.Add(until, n)
		}
	}
	a := l.accountAt(key, t)
	switch {
	case l.spec.Independent():
		add(never, a.Used+l.inheritedTotal(&a, key))
		return charges
	case l.spec.Refills():
		charges = budget.Charges{Sum: a.Timed.Sum, List: slices.Clone(a.Timed.Unpacked())}
		add(l.windowEnd(), a.Used)
	default:
		for until, n := range l.chargeExpiries(a, key) {
			add(until, n)
		}
	}
	for _, c := range l.inheritedChargesAfter(key, l.lookbackStart(t)) {
		if !l.spec.Refills() {
			c.Until = l.chargeExpiresAt(c.Until, t)
		}
		add(c.Until, c.N)
	}
	return charges
}

// inheritedChargesAfter returns key's charges in retired limits that end after an instant.
func (l *Limit) inheritedChargesAfter(key string, from budget.Instant) []budget.Out {
	return l.mergeInherited(func(p predecessor) []budget.Out {
		return slices.DeleteFunc(p.charges(key), func(c budget.Out) bool { return c.Until <= from })
	})
}

// hasExpiringOffset reports whether retry times of key's sliding window or bucket depend on an
// offset.
func (l *Limit) hasExpiringOffset(key string, t budget.Instant) bool {
	return l.offsetAmount(key, t) > 0 && !l.spec.Independent()
}

// availableAtWithOffset is availableAt for a sliding window or a bucket with an offset.
func (l *Limit) availableAtWithOffset(
	a *budget.Account, key string, need budget.Credits, t budget.Instant,
) budget.Instant {
	if l.spec.Refills() {
		return l.refilledAtWithCharges(*a, key, need,
			append(l.offsetChargesAfter(key, t), l.inheritedChargesAfter(key, t)...))
	}
	if l.ForKey(key).Amount-l.ordinaryCharges(a, key, t)-a.Charged() >= need {
		return l.windowEnd()
	}
	return l.netChargesAllow(a, key, need, t)
}

// offsetChargesAfter returns the part of offsetCharges that counts at t.
func (l *Limit) offsetChargesAfter(key string, t budget.Instant) []budget.Out {
	return slices.DeleteFunc(l.offsetCharges(key), func(c budget.Out) bool { return c.Until <= t })
}

// netChargesAllow returns when enough of key's charges, less its offset, have expired for need
// credits. The limit does not refill, and has too few credits at t.
func (l *Limit) netChargesAllow(
	a *budget.Account, key string, need budget.Credits, t budget.Instant,
) budget.Instant {
	left := l.ForKey(key).Amount - l.ordinaryCharges(a, key, t) - a.Charged()
	net := l.activeCharges(key, t)
	for _, c := range l.offsetChargesAfter(key, t) {
		net.Add(c.Until, c.N)
	}
	for _, c := range net.List {
		if left += c.N; left >= need {
			return c.Until
		}
	}
	return net.Last()
}
