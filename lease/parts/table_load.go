package parts

import (
	"cmp"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/leased-io/leased/budget"
)

// Load is what parts take from each account of a limit over time, if no further ask arrives. It is
// derived from tables, and immutable.
type Load struct {
	steps []LoadStep // by Until
	// renewable has the instants at which the limit's own leases that have a session stop counting.
	renewable []budget.Instant
	// unsettledUntil is when the last reservation, or inherited lease that has a session, ends.
	unsettledUntil budget.Instant
	inheritedUntil budget.Instant
}

// LoadStep is the load from the end of the previous step until an instant.
type LoadStep struct {
	Until budget.Instant
	// Charged counts against the account, and Refill is subtracted from a token bucket's Amount.
	Charged, Refill budget.Credits
	// Reserved is withheld from what the account has left.
	Reserved budget.Credits
}

// loadItem is the contribution of one lease or reservation to a Load.
type loadItem struct {
	until             budget.Instant
	charged, reserved budget.Credits
	period            time.Duration
}

// NewLoad returns the load on a limit of its own parts, and of those of the retired limits that it
// replaces.
func NewLoad(limit budget.Limit, own Table, inherited []Table) Load {
	var load Load
	items := make([]loadItem, 0, len(own.Sessions)+len(own.Ended))
	for l := range own.leases {
		items = append(items, l.load())
	}
	for _, row := range own.Sessions {
		if row.Lease.Size > 0 {
			load.renewable = append(load.renewable, row.Lease.countsUntil())
		}
		if row.Reserved.N > 0 {
			items = append(items, loadItem{until: row.Reserved.Until, reserved: row.Reserved.N})
			load.unsettledUntil = max(load.unsettledUntil, row.Reserved.Until)
		}
	}
	for _, t := range inherited {
		for l := range t.leases {
			item := l.loadOnSuccessor(limit)
			items, load.inheritedUntil = append(items, item), max(load.inheritedUntil, item.until)
		}
		load.unsettledUntil = max(load.unsettledUntil, Table{Sessions: t.Sessions}.LastExpiry())
	}
	slices.Sort(load.renewable)
	load.steps = sumLoad(limit, items)
	return load
}

// load returns what a lease takes from its own limit (P1 Charge).
func (l tableLease) load() loadItem {
	return loadItem{until: l.countsUntil(), charged: l.Size, period: l.Period}
}

// loadOnSuccessor returns what a lease takes from a limit that replaces its own (P5 Edit).
func (l tableLease) loadOnSuccessor(limit budget.Limit) loadItem {
	switch {
	case limit.Refills():
		return l.load()
	case limit.Kind == budget.KindSliding:
		memory := limit.Memory()
		return loadItem{until: l.Until.Add(memory), charged: min(l.Uses, l.usesWithin(memory))}
	}
	return loadItem{until: l.Until, charged: l.Uses}
}

// sumLoad returns one step for each instant at which items end. It reorders the items.
func sumLoad(limit budget.Limit, items []loadItem) []LoadStep {
	slices.SortFunc(items, func(a, b loadItem) int { return cmp.Compare(b.until, a.until) })
	steps, sizes := make([]LoadStep, 0, len(items)), map[time.Duration]budget.Credits{}
	var sum LoadStep
	for i, item := range items {
		sum.Until = item.until
		sum.Charged = min(sum.Charged+item.charged, budget.MaxAmount)
		sum.Reserved = min(sum.Reserved+item.reserved, budget.MaxAmount)
		if p := item.period; p > 0 && limit.Refills() { // rounds once for each period
			before := limit.PartsRefill(sizes[p], p)
			sizes[p] = min(sizes[p]+item.charged, budget.MaxAmount)
			sum.Refill = min(sum.Refill+limit.PartsRefill(sizes[p], p)-before, budget.MaxAmount)
		}
		if i+1 == len(items) || items[i+1].until != item.until {
			steps = append(steps, sum)
		}
	}
	slices.Reverse(steps)
	return steps
}

// At returns the load at t. A fixed window has the load of its first instant. After the last step,
// the result has no load and never ends.
func (l *Load) At(t budget.Instant) LoadStep {
	i := sort.Search(len(l.steps), func(i int) bool { return l.steps[i].Until > t })
	if i == len(l.steps) {
		return LoadStep{Until: math.MaxInt64}
	}
	return l.steps[i]
}

// InheritedUntil returns when the load of retired limits ends, or 0 if there is none.
func (l *Load) InheritedUntil() budget.Instant { return l.inheritedUntil }

// Uncertain reports whether a prediction at now for the instant at depends on asks to come.
func (l *Load) Uncertain(now, at budget.Instant) bool {
	i, _ := slices.BinarySearch(l.renewable, now+1)
	return now < l.unsettledUntil || i < len(l.renewable) && l.renewable[i] <= at
}

// Rates subtracts the load from the rates of a token bucket: those in history, and then its own.
// A resulting Amount may be negative: see budget.Pace.
func (l *Load) Rates(bucket budget.Limit, history []budget.Pace) []budget.Pace {
	rates := make([]budget.Pace, 0, len(l.steps)+len(history))
	current := budget.Pace{Until: math.MaxInt64, Amount: bucket.Amount, Burst: bucket.Capacity()}
	for steps := l.steps; len(steps) > 0; {
		rate, step := current, steps[0]
		if len(history) > 0 {
			if rate = history[0]; rate.Until <= step.Until {
				history = history[1:]
			}
		}
		if step.Until <= rate.Until {
			steps = steps[1:]
		}
		rates = append(rates, budget.Pace{Until: min(rate.Until, step.Until),
			Amount: rate.Amount - step.Refill, Burst: max(min(0, rate.Burst), rate.Burst-step.Charged)})
	}
	return append(rates, history...)
}

// RefillRoom returns how many more parts with a period fit the refill rate of a token bucket, next
// to those that count at now. It matters after an edit, when older parts have another period.
func RefillRoom(
	bucket budget.Limit, period time.Duration, tables []Table, now budget.Instant,
) budget.Credits {
	sizes := map[time.Duration]budget.Credits{}
	for _, t := range tables {
		for l := range t.leases {
			if now < l.countsUntil() {
				sizes[l.Period] = min(sizes[l.Period]+l.Size, budget.MaxAmount)
			}
		}
	}
	refill := bucket.Amount
	for p, size := range sizes { // in any order
		if p != period {
			refill = max(0, refill-bucket.PartsRefill(size, p))
		}
	}
	return max(0, bucket.PartsWithin(refill, period)-sizes[period])
}
