package fsm

import "slices"

// The overrides of a limit that is removed without a successor end immediately, because no limit
// has their lineage any more. Their memory is reclaimed by a sweep, a little with each log entry.

// sweepBatch is the number of keys that one step of the sweep visits. It exceeds MaxOverrides, so
// that one step is enough before version 7.
const sweepBatch = 2 * MaxOverrides

// limitOf returns the index of the budget's limit that has a lineage, or -1.
func (p *policy) limitOf(lineage uint64) int {
	return slices.IndexFunc(p.states, func(l *limit) bool { return l.lineage == lineage })
}

// needsSweep reports whether some key has an override of a removed limit.
func (p *policy) needsSweep() bool {
	for lineage := range p.settings.overrides { // in any order: any match decides
		if p.limitOf(lineage) < 0 {
			return true
		}
	}
	return false
}

// scheduleSweep adds the budget to those that are swept, or removes it, as it needs.
func (s *State) scheduleSweep(p *policy) {
	names := &s.keyTotals.sweeping
	switch i, listed := slices.BinarySearch(*names, p.Name); {
	case p.needsSweep() == listed:
	case listed:
		*names = slices.Delete(*names, i, i+1)
	default:
		*names = slices.Insert(*names, i, p.Name)
	}
}

// sweepKeys takes one step of the sweep, in the first budget that needs it.
func (s *State) sweepKeys() {
	for len(s.keyTotals.sweeping) > 0 {
		// Commands may have removed the last such override since the budget was scheduled.
		p := s.budgets[s.keyTotals.sweeping[0]]
		needed := p.needsSweep()
		if s.sweep(p); needed {
			return
		}
	}
}

// sweep removes the overrides of removed limits from the next keys of a budget.
func (s *State) sweep(p *policy) {
	defer s.scheduleSweep(p)
	if !p.needsSweep() {
		return
	}
	var swept []keyEntry
	cursor, visited := "", 0
	for key, k := range p.settings.list.after(p.settings.sweepCursor) {
		next := k
		for _, o := range k.overrides {
			if p.limitOf(o.lineage) < 0 {
				next = next.with(o.lineage, nil)
			}
		}
		if next != k {
			swept = append(swept, keyEntry{key, next})
		}
		if visited++; visited == sweepBatch {
			cursor = key
			break
		}
	}
	p.settings.sweepCursor = cursor
	for _, e := range swept {
		s.storeKey(p, e.key, e.settings)
	}
}
