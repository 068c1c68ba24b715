package ledger

import (
	"slices"

	"github.com/leased-io/leased/budget"
)

// This file moves usage between the limits of different budgets or clusters.

// Count is a part of a key's usage: N credits that count until End.
type Count struct {
	N   budget.Credits
	End budget.Instant
}

// UsedKeys returns the sorted keys that may have usage. Where every key inherits the usage of all
// earlier keys (templateChanged), it has only those with an account.
func (l *Limit) UsedKeys() (keys []string) {
	tables := []*table{l.accounts}
	if !l.spec.Independent() {
		tables = slices.Clone(l.tables())
	}
	usedWithoutAccount := l.load != nil // parts need no account
	for _, p := range l.predecessors {
		if p.templateChanged {
			usedWithoutAccount = true
		} else {
			tables = append(tables, p.limit.tables()...)
		}
	}
	if usedWithoutAccount && !l.keyspec.keyed {
		keys = append(keys, "")
	}
	for _, t := range tables {
		for key := range t.all() {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// CountsOf returns the usage of key in a fixed window without FirstHit or a sliding window, latest
// first. Leased credits count as used, and a credit cancels the earliest charges.
func (l *Limit) CountsOf(key string) (counts []Count) {
	now := l.now()
	a := l.accountAt(key, now)
	used := l.reportedUsage(&a, key, now)
	if used == 0 {
		return nil
	}
	if l.spec.Independent() {
		return []Count{{used, l.windowEnd()}}
	}
	var own []Count
	for end, n := range l.chargeExpiries(a, key) {
		own = append(own, Count{n, end})
	}
	for _, c := range slices.Backward(own) {
		if n := min(c.N, used); n > 0 && c.End > now {
			counts, used = append(counts, Count{n, c.End}), used-n
		}
	}
	if used > 0 { // it is inherited from a replaced limit
		counts = slices.Insert(counts, 0, Count{used, now.Add(l.spec.Memory())})
	}
	return counts
}

// AddCounts adds spent credits to key's account in a fixed or sliding window, even beyond its
// amount. A first-hit window stays open until their end, even if N is 0.
func (l *Limit) AddCounts(key string, counts []Count) {
	if o := l.ledger.origin(); len(counts) == 0 || l.Closed() && (o == nil || !o.Staged) {
		return // only a staged restore may charge a closed limit
	}
	if l.ledger.origin().isRestoring() {
		l.moveWindowEnd(counts[0].End.Sub(l.now()))
	}
	l.AddAccount(key, 0)
	l.writableAccount(key, l.now()) // the timed charges move to the current table
	total := budget.Credits(0)
	for _, t := range l.activeTables() {
		if a := t.get(key); a != nil {
			total += a.Charged()
		}
	}
	for _, c := range counts {
		c.N = max(0, min(c.N, budget.MaxAmount-total))
		total += c.N
		a := l.addCount(key, c)
		a.Peak = max(a.Peak, min(total, budget.MaxAmount))
		l.counters.granted += c.N
	}
}

// addCount returns the account that it has charged. Key must have one in the current table.
func (l *Limit) addCount(key string, c Count) *budget.Account {
	a, until := l.accounts.writable(key), c.End.Add(-l.spec.Memory())
	switch {
	case l.spec.FirstHit:
		until = l.spec.Expiry(l.now(), c.End.Sub(l.now()))
		a.At = max(a.At, until)
		l.emitCredit(key, creditEffect{reset: true}) // the window is that of another budget
	case l.spec.Independent():
		return l.addToWindow(key, 0, c.N)
	case until <= 0: // it was spent before this cluster began, and came with a backup
		return l.addToWindow(key, l.ageCountingUntil(c.End), c.N)
	default:
		until = l.spec.RoundExpiry(until)
		l.compact(key, a)
	}
	if c.N > 0 {
		a.Timed.Add(until, c.N)
	}
	l.retainTimed(until)
	return a
}
