package ledger

import (
	"cmp"
	"slices"

	"github.com/leased-io/leased/budget"
)

// A limit counts the charges of the retired limits that it replaced. A charge is n credits that a
// holder may spend before an instant. A limit counts the charges that can be spent in the interval
// that it bounds (spec/proof-details.md, LastGrant.v).

// predecessor is a retired limit, as seen by a successor with the same budget name and metric.
type predecessor struct {
	*retirement
	// templateChanged is true if the key template has changed, and the successor does not match
	// accounts by name. Each key then counts the charges of all keys.
	templateChanged bool
	// The successor omits the charges that end by omitUntil: see v9_overlap.go.
	omitUntil budget.Instant
	// ignoresCover is true if the successor counts the charges even where another limit covers them.
	ignoresCover bool
}

// predecessorOf returns r as l sees it, if l matches accounts by name.
func (l *Limit) predecessorOf(r *retirement) predecessor {
	return predecessor{retirement: r, omitUntil: l.omitsUntil(r),
		ignoresCover: l.continuesFirstHit(r.limit)}
}

// coverStart returns the instant from which the successor counts another limit instead, or 0.
func (p predecessor) coverStart() budget.Instant {
	if p.ignoresCover {
		return 0
	}
	return p.coveredFrom
}

// lastChargeEnd returns the end of the last charge that the successor counts.
func (p predecessor) lastChargeEnd() budget.Instant {
	return cmp.Or(p.coverStart(), p.lastLeaseExpiry())
}

// matchesByName reports whether each key of the limit counts only the charges of the key with the
// same name, whichever template built it.
func (l *Limit) matchesByName() bool { return l.ledger.rules.NamedAccounts && !l.sharesUsage }

// countsOtherKeys reports whether the keys of an active limit count the usage of other keys.
func (l *Limit) countsOtherKeys() bool {
	return l.keyspec.keyed && l.load != nil ||
		slices.ContainsFunc(l.predecessors, func(p predecessor) bool { return p.templateChanged })
}

// SharesUsage reports whether the limit still has the rule from before Rules.NamedAccounts, by
// which its keys count the usage of other keys. Put replaces such a limit.
func (l *Limit) SharesUsage() bool { return l.sharesUsage }

// findPredecessors returns the retired limits whose charges l counts, ordered by generation.
func (l *Limit) findPredecessors() (preds []predecessor) {
	for _, other := range l.ledger.retiredByName[limitName{l.budget, l.spec.Metric}] {
		p := l.predecessorOf(other.retirement)
		if p.fullyCovered && !p.ignoresCover || p.lastSerial >= l.serial {
			continue
		}
		if !l.matchesByName() {
			p.templateChanged = other.keyspec.keyed != l.keyspec.keyed ||
				other.keyspec.text != l.keyspec.text
		} else if other.keyspec.keyed != l.keyspec.keyed {
			continue // the limits have no key in common
		}
		if p.templateChanged && p.total == nil {
			p.total, p.totalDeficit = p.sumAccounts(), p.sumDeficits()
		}
		preds = append(preds, p)
	}
	slices.SortStableFunc(preds, func(a, b predecessor) int {
		return cmp.Compare(a.generation, b.generation)
	})
	return preds
}

// chargedAfter returns key's charges that may be spent at t or later.
func (p predecessor) chargedAfter(key string, t budget.Instant) (n budget.Credits) {
	if p.omitUntil > 0 {
		t = max(t, p.omitUntil)
	}
	if from := p.coverStart(); from > 0 && t >= from {
		return 0
	}
	if p.templateChanged {
		return p.total.ChargedAfter(t, p.leaseExpiry)
	}
	if c := p.residualFor(key); c.N > 0 && c.Until > t {
		return c.N
	}
	l := p.limit
	if a := l.accounts.get(key); a != nil {
		n = a.ChargedAfter(t, p.leaseExpiry)
	}
	for i, tbl := range l.past {
		if a := tbl.get(key); a != nil {
			n += a.ChargedAfter(t, l.endOf(l.window-budget.Window(i+1)))
		}
	}
	return n
}

// charges returns all charges of key.
func (p predecessor) charges(key string) []budget.Out {
	list := p.windowCharges(key)
	for _, out := range p.timedCharges(key) {
		list = append(list, budget.Out{Until: min(out.Until, p.lastChargeEnd()), N: out.N})
	}
	if p.omitUntil > 0 {
		return slices.DeleteFunc(list, func(c budget.Out) bool { return c.Until <= p.omitUntil })
	}
	return list
}

// timedCharges returns key's charges of timed leases, for reading, even where they are covered.
func (p predecessor) timedCharges(key string) []budget.Out {
	if p.templateChanged {
		return p.total.Timed.List
	}
	if a, _ := p.limit.findAccount(key); a != nil {
		return a.Timed.Unpacked()
	}
	return nil
}

// windowCharges returns key's charges of leases that are not timed.
func (p predecessor) windowCharges(key string) (list []budget.Out) {
	last := cmp.Or(p.coverStart(), never)
	add := func(a *budget.Account, end budget.Instant) {
		unsettled := a.Used
		for _, out := range a.Out {
			unsettled -= out.N
			if out.N > 0 { // see unsettle
				list = append(list, budget.Out{Until: min(out.Until, last), N: out.N})
			}
		}
		if unsettled > 0 {
			list = append(list, budget.Out{Until: min(end, last), N: unsettled})
		}
	}
	if p.templateChanged {
		add(p.total, p.leaseExpiry)
		return list
	}
	if c := p.residualFor(key); c.N > 0 {
		return []budget.Out{{Until: min(c.Until, last), N: c.N}}
	}
	l := p.limit
	if a := l.accounts.get(key); a != nil {
		add(a, p.leaseExpiry)
	}
	for i, tbl := range l.past {
		if a := tbl.get(key); a != nil {
			add(a, l.endOf(l.window-budget.Window(i+1)))
		}
	}
	return list
}

// lookbackStart returns the start of the interval that the limit bounds at t: that of its window,
// or of the oldest trailing window. Concurrency limits and token buckets count from t.
func (l *Limit) lookbackStart(t budget.Instant) budget.Instant {
	switch {
	case l.spec.Lasts():
		return t
	case l.spec.TrailingWindows() > 0:
		return l.endOf(l.window - budget.Window(l.spec.TrailingWindows()) - 1)
	}
	return l.windowStart()
}

// chargeExpiresAt returns when the limit stops counting a charge that ends at u. The result is not
// after t if the charge no longer counts. A calendar correction may change it for an aligned limit.
func (l *Limit) chargeExpiresAt(u, t budget.Instant) budget.Instant {
	switch {
	case l.spec.Refills(): // an idle account is full by then
		return u.Add(l.retention())
	case l.spec.Concurrent():
		return u
	case l.lookbackStart(t) >= u:
		return t
	case l.spec.Align != "":
		return max(u, l.windowEnd())
	}
	return l.endOf(l.windowAt(u-1) + budget.Window(l.spec.TrailingWindows()))
}

// inheritedTotal returns the charges of retired limits that count against key, whose account a was
// advanced to the present.
func (l *Limit) inheritedTotal(a *budget.Account, key string) (n budget.Credits) {
	from := l.lookbackStart(a.At)
	for generation := range l.generations() {
		largest := budget.Credits(0)
		for _, p := range generation {
			largest = max(largest, p.chargedAfter(key, from))
		}
		n += largest
	}
	return n
}

// chargeExpiry is the instant at which n credits stop counting.
type chargeExpiry struct {
	at budget.Instant
	n  budget.Credits
}

// availableAtWithPredecessors is availableAt for a limit that has predecessors.
func (l *Limit) availableAtWithPredecessors(
	a *budget.Account, key string, need budget.Credits, t budget.Instant,
) budget.Instant {
	charges := l.inheritedChargesAfter(key, l.lookbackStart(a.At))
	switch {
	case l.spec.Refills() && len(charges) == 0:
		return l.ForKey(key).ReadyAt(*a, need, l.windowEnd())
	case l.spec.Refills():
		return l.refilledAtWithCharges(*a, key, need, charges)
	}
	left, at := l.ForKey(key).Amount-l.ordinaryCharges(a, key, t)-a.Charged(), l.windowEnd()
	var list []chargeExpiry
	for _, c := range charges {
		list = append(list, chargeExpiry{l.chargeExpiresAt(c.Until, a.At), c.N})
	}
	switch {
	case l.spec.Concurrent():
		at = a.At
		for _, out := range a.Out {
			list = append(list, chargeExpiry{out.Until, out.N})
		}
	case l.spec.TrailingWindows() > 0:
		if left < need {
			at = t
		}
		for end, n := range l.chargeExpiries(*a, key) {
			if end > t {
				list = append(list, chargeExpiry{end, n})
			}
		}
	default:
		list = append(list, chargeExpiry{l.windowEnd(), a.Used})
	}
	slices.SortFunc(list, func(x, y chargeExpiry) int { return cmp.Compare(x.at, y.at) })
	for _, x := range list {
		if left >= need {
			break
		}
		left, at = left+x.n, max(at, x.at)
	}
	if left < need { // a late heartbeat may need more slots than there are by now
		return never
	}
	return at
}

// refilledAtWithCharges returns when a token bucket has need credits, if each of the charges
// reduces its burst until that charge ends.
func (l *Limit) refilledAtWithCharges(
	a budget.Account, key string, need budget.Credits, charges []budget.Out,
) budget.Instant {
	rates, end := l.effectiveRates(key), l.windowEnd()
	charges = append(charges, budget.Out{Until: end}) // when its own leases end
	slices.SortFunc(charges, func(c, d budget.Out) int { return cmp.Compare(c.Until, d.Until) })
	spec := l.ForKey(key)
	capacity := spec.Capacity()
	for _, c := range charges {
		capacity -= c.N
	}
	for _, c := range charges {
		if at := spec.ReadyAtCapacity(a, capacity, need, c.Until); at < c.Until {
			return at
		}
		a = l.ForKey(key).Advance(a, rates, end, c.Until)
		capacity += c.N
	}
	return spec.ReadyAtCapacity(a, capacity, need, never)
}

// fixedWindowAvailableAt is availableAt for a fixed window that has predecessors. The account's own
// charges and credits expire with the window. A later window counts the inherited charges that have
// not expired at its start.
func (l *Limit) fixedWindowAvailableAt(
	a *budget.Account, key string, need budget.Credits, t budget.Instant,
) budget.Instant {
	spare, at := l.ForKey(key).Amount-need, l.windowEnd()
	if spare >= l.ordinaryCharges(a, key, t)+a.Charged() {
		return l.expectedWindowEnd()
	} else if spare < 0 {
		return never
	}
	charges := l.inheritedChargesAfter(key, l.windowStart())
	slices.SortFunc(charges, func(c, d budget.Out) int { return cmp.Compare(d.Until, c.Until) })
	for _, c := range charges {
		if spare -= c.N; spare < 0 {
			at = l.nextWindowFrom(c.Until)
			break
		}
	}
	if l.spec.Align == "" || l.cal.LeapAt() == 0 || at < l.cal.LeapAt() {
		return max(at, l.expectedWindowEnd())
	}
	at = l.cal.LeapAt() // the announced leap comes first, and moves the windows
	view := l.viewAt(at)
	if then := view.accountAt(key, at); view.remaining(&then, key, at) < need {
		at = view.fixedWindowAvailableAt(&then, key, need, at)
	}
	return max(at, l.expectedWindowEnd())
}
