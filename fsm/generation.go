package fsm

import (
	"cmp"
	"iter"
	"slices"

	"github.com/leased-io/leased/core/budget"
)

// The limits of one metric that one command retires are a generation. An admission was charged to
// each of them, so a successor counts the largest of their charges, not the sum.
//
// A credit can be spent only while the holder has a lease of every limit. So the limit whose leases
// end first has the tightest bound, and it covers the others, but only as far back as it remembers:
// a limit per second knows nothing of the rest of the day. Before that horizon, the others count.
//
// Before version 7, the covering limit counted alone: see sparedBy.

// retireGeneration retires limits of one budget together.
func (s *State) retireGeneration(gone []*limit) {
	for _, l := range gone {
		l.extendPredecessors(s.t)
		covers := slices.ContainsFunc(gone, func(m *limit) bool { return l.covers(m, s.t) })
		s.retire(l, l.Refills() || covers && l.Align == "")
		l.gone.generation = gone[0].serial
	}
	for _, l := range gone {
		from := never
		for _, m := range gone {
			if m.covers(l, s.t) {
				from = min(from, m.horizon(l, s.t))
			}
			if m.Metric == l.Metric { // a covered limit is incomplete without the others
				l.gone.keep = max(l.gone.keep, m.gone.keep)
			}
		}
		switch {
		case from <= l.created:
			l.gone.spare = true
		case from < l.gone.end():
			l.gone.coveredFrom = from
		}
	}
}

// extendPredecessors keeps the retired limits that l counts for as long as l would have counted
// them, so that l passes on what it inherited.
func (l *limit) extendPredecessors(t budget.Instant) {
	for _, b := range l.replaced {
		b.keep = max(b.keep, min(l.counts(b.lastCharge(), t), b.at.Add(maxMemory)))
	}
}

// covers reports whether l's charges bound what is spent on the leases of m, if both retire at t.
// Slots neither cover nor are covered: they forget what was released, and outlast other leases.
func (l *limit) covers(m *limit, t budget.Instant) bool {
	return l.Metric == m.Metric && !l.Concurrent() && !m.Concurrent() &&
		cmp.Or(cmp.Compare(l.leasesEnd(t), m.leasesEnd(t)), cmp.Compare(l.serial, m.serial)) < 0
}

// horizon returns the instant from which l has a charge for all that is spent on the leases of m,
// if both retire at t.
func (l *limit) horizon(m *limit, t budget.Instant) budget.Instant {
	from := l.start()
	if l.Align == "" && !l.Refills() {
		from = l.End(l.window - budget.Window(l.Past()) - 1)
	}
	if l.timedUntil > from { // timed charges are dropped as soon as they stop counting
		from = max(from, t.Add(-l.CountsAfterExpiry()))
	}
	switch {
	case l.serial < m.serial:
		return from
	case m.Align != "": // l is newer: holders of m's earlier leases did not know it
		return max(from, l.created.Add(budget.MaxAlignedLease))
	}
	return max(from, m.leasesEnd(l.created))
}

// lastCharge returns the instant at which the last charge of the retired limit ends.
func (r *retirement) lastCharge() budget.Instant { return cmp.Or(r.coveredFrom, r.end()) }

// generations yields the predecessors of l by generation. One that retired before version 7 is a
// generation by itself.
func (l *limit) generations() iter.Seq[[]predecessor] {
	return func(yield func([]predecessor) bool) {
		for rest := l.replaced; len(rest) > 0; {
			n := 1
			for n < len(rest) && rest[0].generation != 0 && rest[n].generation == rest[0].generation {
				n++
			}
			if !yield(rest[:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}

// inheritedCharges merges the charges that list returns for each predecessor of l.
func (l *limit) inheritedCharges(list func(predecessor) []budget.Out) (all []budget.Out) {
	for generation := range l.generations() {
		merged := list(generation[0])
		for _, b := range generation[1:] {
			merged = maxCharges(merged, list(b))
		}
		all = append(all, merged...)
	}
	return all
}

// maxCharges returns charges whose sum after any instant is the larger of the sums of a and b after
// that instant. It reorders a and b.
func maxCharges(a, b []budget.Out) (merged []budget.Out) {
	latestFirst := func(c, d budget.Out) int { return cmp.Compare(d.Until, c.Until) }
	slices.SortFunc(a, latestFirst)
	slices.SortFunc(b, latestFirst)
	var sumA, sumB, sum budget.Credits
	for len(a) > 0 || len(b) > 0 {
		if len(a) == 0 || len(b) > 0 && b[0].Until > a[0].Until {
			a, b, sumA, sumB = b, a, sumB, sumA
		}
		if sumA += a[0].N; sumA > sum {
			merged, sum = append(merged, budget.Out{Until: a[0].Until, N: sumA - sum}), sumA
		}
		a = a[1:]
	}
	return merged
}
