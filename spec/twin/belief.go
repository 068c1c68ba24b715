package twin

import (
	"cmp"
	"maps"
	"slices"
)

// AtMostL is about every instant, so it is judged on the time axis (placement.go) from what holders
// recorded. A holder believes that it has the slots of a lease from its acceptance until it ends
// the lease or the lifetime is over, less the slots that it gave up before.

// beliefs are what holders believed of a limit's accounts, by key.
type beliefs map[string]*accountBeliefs

type accountBeliefs struct {
	list []belief
	kept int // how many of list were left when it was last judged
	// expected are the leases whose beliefs may still be added, in the order of their grants.
	expected []*lease
}

func (b *beliefs) of(key string) *accountBeliefs {
	a := (*b)[key]
	if a == nil {
		if *b == nil {
			*b = make(beliefs)
		}
		a = &accountBeliefs{}
		(*b)[key] = a
	}
	return a
}

// expect notes a new lease.
func (b *beliefs) expect(g *lease) {
	a := b.of(g.key)
	if len(a.expected) == cap(a.expected) {
		a.expected = slices.DeleteFunc(a.expected, func(g *lease) bool { return g.forgotten })
	}
	a.expected = append(a.expected, g)
}

// belief is so many slots more, or fewer, from an instant on.
type belief struct {
	at, n int64
	g     *lease
}

// spendsPerBelief is about how many admissions take the memory of a belief, with its lease.
const spendsPerBelief = 16

// believes keeps what the holder of a lease that is forgotten believed.
func (m *model) believes(g *lease) {
	if g.slots.judged || g.accepted == nil {
		return
	}
	g.slots.judged = true
	from, until := m.placeBelief(g)
	if until <= from {
		return
	}
	g.slots.endsBy = until
	n := g.amount
	list := []belief{{from, n, g}}
	for _, s := range g.slots.gaveUp {
		if s.at < until {
			list = append(list, belief{max(from, s.at-m.axisSlack()), -s.n, g})
			n -= s.n
		}
	}
	list = append(list, belief{until, -n, g})
	for _, l := range m.slotted {
		if l.limit == g.limit || l.isAfter(g.limit) {
			m.believe(l, g.key, list)
		}
	}
}

// believe adds beliefs to an account of l, and judges them now and then.
func (m *model) believe(l *slotLimit, key string, list []belief) {
	a := l.beliefs.of(key)
	a.list = append(a.list, list...)
	if len(a.list) >= max(m.spendCapacity()/spendsPerBelief, 2*a.kept) {
		m.judgeBeliefs(l, key)
	}
}

// judgeBeliefs adds an account's beliefs up in the order of the axis, and forgets leases that
// ended before all that are still alive were granted.
func (m *model) judgeBeliefs(l *slotLimit, key string) {
	a := l.beliefs[key]
	list := a.list
	slices.SortStableFunc(list, func(a, b belief) int {
		return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.n, b.n)) // what ends makes room
	})
	live, sum, fullest := map[*lease]bool{}, int64(0), tallyOf(l.limit, key)
	for _, b := range list {
		if sum += b.n; b.n < 0 {
			if b.at == b.g.slots.endsBy {
				delete(live, b.g)
			}
			continue
		}
		live[b.g] = true
		bound := slotsBound(l.limit, live)
		// Without a bound, only leases of replaced limits are held. The sum is negative while slots
		// that were given up at this instant are not yet added.
		if bound == 0 || sum < 0 {
			continue
		}
		if m.overshot == nil {
			m.overshot = checkAtMostL(l.limit, b, sum, bound)
		}
		fullest.fill(sum, bound)
	}
	if fullest.Bound > 0 {
		m.reportInterval(fullest)
	}
	// No lease was accepted before first that is not judged yet.
	first := m.now()
	for _, of := range m.slotted {
		if b := of.beliefs[key]; b != nil && (of == l || l.isAfter(of.limit)) {
			b.expected = slices.DeleteFunc(b.expected, func(g *lease) bool { return g.forgotten })
			for _, g := range b.expected {
				first = min(first, m.instantOf(g.born))
			}
		}
	}
	a.list = slices.DeleteFunc(list, func(b belief) bool { return b.g.slots.endsBy < first })
	a.kept = len(a.list)
}

// judgeAllBeliefs judges what is left when all files are at their ends.
func (m *model) judgeAllBeliefs() {
	for _, g := range m.leasesOf(func(g *lease) bool { return g.slots != nil }) {
		m.believes(g)
	}
	for _, l := range m.slotted {
		for _, key := range slices.Sorted(maps.Keys(l.beliefs)) {
			m.judgeBeliefs(l, key)
		}
	}
}

// forgetIdleBeliefs judges and forgets the accounts of l that have no lease, so that keys which are
// used once take no memory.
func (m *model) forgetIdleBeliefs(l *slotLimit) {
	var idle []string
	for key, a := range l.beliefs {
		if !slices.ContainsFunc(a.expected, func(g *lease) bool { return !g.forgotten }) {
			idle = append(idle, key)
		}
	}
	slices.Sort(idle)
	for _, key := range idle {
		if m.judgeBeliefs(l, key); len(l.beliefs[key].list) == 0 {
			delete(l.beliefs, key)
		}
	}
}
