package ledger

import (
	"cmp"
	"iter"
	"slices"

	"github.com/leased-io/leased/budget"
)

// The limits of one metric that one command retires are a generation. An admission was charged to
// each of them, so a successor counts the largest of their charges, not the sum.
//
// A credit can be spent only while the holder has a lease of every limit. So the limit whose leases
// end first has the tightest bound, and covers the others, but only as far back as it has charges:
// a limit per second has none for the rest of the day. Before that instant, the others count.
//
// Without Rules.Generations, only the covering limit counts: see legacyCoveredBy.

// retireGeneration retires limits of one budget together.
func (ld *Ledger) retireGeneration(removed []*Limit) {
	for _, l := range removed {
		l.recordOverlaps()
	}
	for _, l := range removed {
		l.extendPredecessors(ld.now)
		covers := slices.ContainsFunc(removed, func(other *Limit) bool { return l.covers(other, ld.now) })
		l.retire(l.spec.Refills() || covers && l.spec.Align == "")
		l.retirement.generation = removed[0].serial
	}
	for _, l := range removed {
		from := never
		for _, other := range removed {
			if other.covers(l, ld.now) {
				from = min(from, other.coverageStart(l, ld.now))
			}
			if other.spec.Metric == l.spec.Metric { // a covered limit is incomplete without the others
				l.retirement.keepUntil = max(l.retirement.keepUntil, other.retirement.keepUntil)
			}
		}
		switch {
		case from <= l.created:
			l.retirement.fullyCovered = true
		case from < l.retirement.lastLeaseExpiry():
			l.retirement.coveredFrom = from
		}
	}
}

// extendPredecessors keeps the retired limits that l counts for as long as l would have counted
// them, so that l passes on what it inherited.
func (l *Limit) extendPredecessors(t budget.Instant) {
	for _, p := range l.predecessors {
		p.keepUntil = max(p.keepUntil,
			min(l.chargeExpiresAt(p.lastChargeEnd(), t), p.retiredAt.Add(MaxMemory)))
	}
}

// covers reports whether l's charges bound what is spent on the leases of other, if both retire at
// t. Slots neither cover nor are covered: they keep no record of what was released, and outlast
// other leases.
func (l *Limit) covers(other *Limit, t budget.Instant) bool {
	return l.spec.Metric == other.spec.Metric && !l.spec.Concurrent() && !other.spec.Concurrent() &&
		cmp.Or(cmp.Compare(l.lastLeaseExpiry(t), other.lastLeaseExpiry(t)),
			cmp.Compare(l.serial, other.serial)) < 0
}

// coverageStart returns the instant from which l has a charge for all that is spent on the leases
// of other, if both retire at t.
func (l *Limit) coverageStart(other *Limit, t budget.Instant) budget.Instant {
	from := l.windowStart()
	if l.spec.Align == "" && !l.spec.Refills() {
		from = l.endOf(l.window - budget.Window(l.spec.Past()) - 1)
		if l.droppedUntil > 0 {
			from = max(from, l.droppedUntil)
		}
	}
	// Timed charges and parts are dropped as soon as they stop counting.
	if l.timedUntil > from || !l.parts.IsZero() {
		from = max(from, t.Add(-l.spec.CountsAfterExpiry()))
	}
	switch {
	case l.serial < other.serial:
		return from
	case other.spec.Align != "": // l is newer: holders of earlier leases did not know it
		return max(from, other.alignedExpiryBound(l.created))
	}
	return max(from, other.lastLeaseExpiry(l.created))
}

// legacyCoveredBy reports whether other, which retires at the same time, counts instead of l: its
// leases end first, and every holder of a lease of l needs one of other. This is the rule of
// versions 3 to 6, which loses l's charges from before the window of other.
func (l *Limit) legacyCoveredBy(other *Limit) bool {
	first := cmp.Or(cmp.Compare(other.retirement.leaseExpiry, l.retirement.leaseExpiry),
		cmp.Compare(other.serial, l.serial)) < 0
	return l != other && l.spec.Metric == other.spec.Metric && first &&
		(other.serial < l.serial || other.created <= l.oldestGrantTime(l.retirement.retiredAt))
}

// oldestGrantTime returns a lower bound of the grant times of the leases that are outstanding at t.
func (l *Limit) oldestGrantTime(t budget.Instant) budget.Instant {
	switch {
	case l.spec.Align != "":
		return t.Add(-budget.MaxAlignedLease)
	case l.spec.Concurrent():
		return t.Add(-l.spec.Per)
	}
	return l.windowStart()
}

// generations yields the predecessors of l by generation. One that retired before version 7 is a
// generation by itself.
func (l *Limit) generations() iter.Seq[[]predecessor] {
	return func(yield func([]predecessor) bool) {
		for remaining := l.predecessors; len(remaining) > 0; {
			n := 1
			for n < len(remaining) && remaining[0].generation != 0 &&
				remaining[n].generation == remaining[0].generation {
				n++
			}
			if !yield(remaining[:n]) {
				return
			}
			remaining = remaining[n:]
		}
	}
}

// mergeInherited merges the charges that list returns for each predecessor of l.
func (l *Limit) mergeInherited(list func(predecessor) []budget.Out) (all []budget.Out) {
	for generation := range l.generations() {
		merged := list(generation[0])
		for _, p := range generation[1:] {
			merged = maxCharges(merged, list(p))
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

// forgetRetiredV9 makes the limit stop counting a retired limit that is being deleted.
func (l *Limit) forgetRetiredV9(r *retirement) {
	l.predecessors = slices.DeleteFunc(slices.Clone(l.predecessors),
		func(p predecessor) bool { return p.retirement == r })
	for i, p := range l.predecessors { // A restored snapshot must give the same values.
		if p.omitUntil == r.retiredAt {
			l.predecessors[i].omitUntil = l.omitsUntil(p.retirement)
		}
	}
	if len(l.predecessors) == 0 {
		l.predecessors = nil
	}
}

// countsRetiredUntilV9 returns until when the limit counts the charges of a retired limit, or 0.
func (l *Limit) countsRetiredUntilV9(r *retirement) budget.Instant {
	if !slices.ContainsFunc(l.predecessors, func(p predecessor) bool { return p.retirement == r }) {
		return 0
	}
	return l.chargeExpiresAt(l.predecessorOf(r).lastChargeEnd(), l.now())
}

func (ld *Ledger) removeLimitsV9(removed []*Limit) {
	switch {
	case ld.rules.Generations:
		ld.retireGeneration(removed)
	case ld.rules.RetiredLimits:
		for _, l := range removed {
			l.retire(false)
		}
		for _, l := range removed {
			l.retirement.fullyCovered = slices.ContainsFunc(removed, l.legacyCoveredBy)
		}
	default:
		for _, l := range removed {
			l.removeLegacy()
		}
	}
}
