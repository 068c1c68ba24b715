package twin

import (
	"cmp"
	"maps"
	"slices"
)

// AtMostL is about every instant, so it is judged on the time axis (placement.go) from what holders
// recorded. A holder believes that it has the slots of a lease from its acceptance until it ends
// the lease or the lifetime is over, less the slots that it gave up before.

// beliefs are what holders believed of a limit's accounts, by key, and how much of that was left
// when it was last judged.
type beliefs struct {
	byKey  map[string][]belief
	judged int
}

// belief is so many slots more, or fewer, from an instant on.
type belief struct {
	at, n int64
	g     *lease
}

// maxBeliefs is how many changes of an account are kept before those are judged and dropped that
// lie before all others. It grows with what lives at a time.
const maxBeliefs = 4096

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
	if l.beliefs.byKey == nil {
		l.beliefs.byKey = make(map[string][]belief)
	}
	l.beliefs.byKey[key] = append(l.beliefs.byKey[key], list...)
	if len(l.beliefs.byKey[key]) >= max(maxBeliefs, 2*l.beliefs.judged) {
		m.judgeBeliefs(l, key)
		l.beliefs.judged = len(l.beliefs.byKey[key])
	}
}

// judgeBeliefs adds an account's beliefs up in the order of the axis, and forgets leases that
// ended before all that are still alive were granted.
func (m *model) judgeBeliefs(l *slotLimit, key string) {
	list := l.beliefs.byKey[key]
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
		// Without a bound, only leases of replaced limits are held. The sum is negative while slots that
		// were given up at this instant are not yet added.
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
	for _, g := range m.leases {
		if g.slots != nil && g.limit == l.limit && g.key == key {
			first = min(first, m.instantOf(g.born))
		}
	}
	ended := func(b belief) bool { return b.g.slots.endsBy < first }
	l.beliefs.byKey[key] = slices.DeleteFunc(list, ended)
}

// judgeAllBeliefs judges what is left when all files are at their ends.
func (m *model) judgeAllBeliefs() {
	for _, g := range m.leasesOf(func(g *lease) bool { return g.slots != nil }) {
		m.believes(g)
	}
	for _, l := range m.slotted {
		for _, key := range slices.Sorted(maps.Keys(l.beliefs.byKey)) {
			m.judgeBeliefs(l, key)
		}
	}
}
