package fsm

import (
	"cmp"
	"slices"

	"github.com/leased-io/leased/core/budget"
)

// This file says what a limit counts of the retired ones in whose place it came. A charge is n
// credits that somebody may spend until u, exclusive. Whoever grants counts the charges that can be
// spent in the interval that the limit bounds (docs/proof-details.md, LastGrant.v).

// predecessor is a retired limit that was there before another one of the same name.
type predecessor struct {
	*retirement
	// otherKeys is true if keys are made in another way now. Then each key bears the charges of all.
	otherKeys bool
}

// follow returns the retired limits whose charges a limit of p counts, ordered by generation.
func (s *State) follow(l *limit, p budget.Budget) (before []predecessor) {
	for _, m := range s.retiredAs[tombstone{l.budget, l.Metric}] {
		if m.gone.spare || m.gone.after >= l.serial {
			continue
		}
		b := predecessor{m.gone, !m.gone.keys.SameKeys(p)}
		if b.otherKeys && m.gone.all == nil {
			m.gone.all, m.gone.allDeficit = m.gone.sum(), m.gone.sumDeficits()
		}
		before = append(before, b)
	}
	slices.SortStableFunc(before, func(a, b predecessor) int {
		return cmp.Compare(a.generation, b.generation)
	})
	return before
}

// charged returns what key is charged that may be spent at t or later.
func (b predecessor) charged(key string, t budget.Instant) (n budget.Credits) {
	if b.coveredFrom > 0 && t >= b.coveredFrom {
		return 0
	}
	if b.otherKeys {
		return b.all.ChargedAfter(t, b.until)
	}
	l := b.limit
	if a := l.accounts.get(key); a != nil {
		n = a.ChargedAfter(t, b.until)
	}
	for i, window := range l.past {
		if a := window.get(key); a != nil {
			n += a.ChargedAfter(t, l.End(l.window-budget.Window(i+1)))
		}
	}
	return n
}

// charges returns what key is charged: credits, and until when they can be spent.
func (b predecessor) charges(key string) []budget.Out {
	list := b.windowCharges(key)
	for _, o := range b.timedCharges(key) {
		list = append(list, budget.Out{Until: min(o.Until, b.lastCharge()), N: o.N})
	}
	return list
}

// timedCharges returns key's charges of timed leases, for reading, even where they are covered.
func (b predecessor) timedCharges(key string) []budget.Out {
	if b.otherKeys {
		return b.all.Timed.List
	}
	if a, _ := b.limit.find(key); a != nil {
		return a.Timed.List
	}
	return nil
}

// windowCharges returns the other charges of key.
func (b predecessor) windowCharges(key string) (list []budget.Out) {
	last := cmp.Or(b.coveredFrom, never)
	add := func(a *budget.Account, end budget.Instant) {
		rest := a.Used
		for _, o := range a.Out {
			rest -= o.N
			list = append(list, budget.Out{Until: min(o.Until, last), N: o.N})
		}
		if rest > 0 {
			list = append(list, budget.Out{Until: min(end, last), N: rest})
		}
	}
	if b.otherKeys {
		add(b.all, b.until)
		return list
	}
	l := b.limit
	if a := l.accounts.get(key); a != nil {
		add(a, b.until)
	}
	for i, window := range l.past {
		if a := window.get(key); a != nil {
			add(a, l.End(l.window-budget.Window(i+1)))
		}
	}
	return list
}

// countsFrom returns the first instant that counts for the limit, at t: the beginning of its
// window, or of the first of those that a sliding limit adds up. Slots and buckets count what may
// be spent from now on.
func (l *limit) countsFrom(t budget.Instant) budget.Instant {
	switch {
	case l.Lasts():
		return t
	case l.TrailingWindows() > 0:
		return l.End(l.window - budget.Window(l.TrailingWindows()) - 1)
	}
	return l.start()
}

// counts returns until when the limit counts a charge until u, which is not after t if it does not.
// The end of a window that follows the calendar may move, so ask again then.
func (l *limit) counts(u, t budget.Instant) budget.Instant {
	switch {
	case l.Refills(): // an account that nobody asked since is full by then
		return u.Add(l.memory())
	case l.Concurrent():
		return u
	case l.countsFrom(t) >= u:
		return t
	case l.Align != "":
		return max(u, l.end())
	}
	return l.End(l.Limit.WindowAt(u-1) + budget.Window(l.TrailingWindows()))
}

// inherited returns what retired limits count against key, whose account a was advanced to the
// present.
func (l *limit) inherited(a *budget.Account, key string) (n budget.Credits) {
	from := l.countsFrom(a.At)
	for generation := range l.generations() {
		most := budget.Credits(0)
		for _, b := range generation {
			most = max(most, b.charged(key, from))
		}
		n += most
	}
	return n
}

// frees is when credits count no more.
type frees struct {
	at budget.Instant
	n  budget.Credits
}

// correctedOpensAt is opensAt for a limit that counts charges of retired ones: the first instant at
// which need credits are left, if nothing is granted or returned until then.
func (l *limit) correctedOpensAt(
	a *budget.Account, key string, need budget.Credits, t budget.Instant,
) budget.Instant {
	from := l.countsFrom(a.At)
	charges := l.inheritedCharges(func(b predecessor) []budget.Out {
		return slices.DeleteFunc(b.charges(key), func(c budget.Out) bool { return c.Until <= from })
	})
	switch {
	case l.Refills() && len(charges) == 0:
		return l.forKey(key).ReadyAt(*a, need, l.end())
	case l.Refills():
		return l.correctedRefillAt(*a, key, need, charges)
	}
	left, at := l.forKey(key).Amount-l.chargedBefore(a, key, t)-a.Charged(), l.end()
	var list []frees
	for _, c := range charges {
		list = append(list, frees{l.counts(c.Until, a.At), c.N})
	}
	switch {
	case l.Concurrent():
		at = a.At
		for _, o := range a.Out {
			list = append(list, frees{o.Until, o.N})
		}
	case l.TrailingWindows() > 0:
		if left < need {
			at = t
		}
		for end, n := range l.frees(*a, key) {
			if end > t {
				list = append(list, frees{end, n})
			}
		}
	default:
		list = append(list, frees{l.end(), a.Used})
	}
	slices.SortFunc(list, func(f, g frees) int { return cmp.Compare(f.at, g.at) })
	for _, f := range list {
		if left >= need {
			break
		}
		left, at = left+f.n, max(at, f.at)
	}
	if left < need { // a late heartbeat may need more slots than there are by now
		return never
	}
	return at
}

// correctedRefillAt is correctedOpensAt for a bucket, which is smaller until each charge is over.
func (l *limit) correctedRefillAt(
	a budget.Account, key string, need budget.Credits, charges []budget.Out,
) budget.Instant {
	paces, end := l.pacesOf(key), l.end()
	charges = append(charges, budget.Out{Until: end}) // when its own leases are over
	slices.SortFunc(charges, func(c, d budget.Out) int { return cmp.Compare(c.Until, d.Until) })
	now := l.forKey(key)
	for _, c := range charges {
		now.Burst -= c.N
	}
	for _, c := range charges {
		if at := now.ReadyAt(a, need, c.Until); at < c.Until {
			return at
		}
		a = l.forKey(key).Advance(a, paces, end, c.Until)
		now.Burst += c.N
	}
	return now.ReadyAt(a, need, never)
}
