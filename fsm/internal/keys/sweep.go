package keys

import "slices"

// SweepBatch is the number of keys that one call of Sweep visits.
const SweepBatch = 2048

// IsLive reports whether the budget keeps the overrides of a lineage. Those of other lineages no
// longer apply, and the sweep frees their memory.
type IsLive func(lineage uint64) bool

// NeedsSweep reports whether some key has an override of a removed limit.
func (t *Table) NeedsSweep(live IsLive) bool {
	for lineage := range t.overrides { // the order does not affect the result
		if !live(lineage) {
			return true
		}
	}
	return false
}

// NextSweep returns the name of the first budget that is queued for the sweep, if there is one.
func (s *Store) NextSweep() (budgetName string, ok bool) {
	if len(s.sweeping) == 0 {
		return "", false
	}
	return s.sweeping[0], true
}

// Sweep removes the overrides of removed limits from the next SweepBatch keys of a table, which is
// queued afterwards if and only if such overrides remain. It reports whether the table had any.
func (s *Store) Sweep(t *Table, live IsLive) bool {
	if !t.NeedsSweep(live) {
		s.setQueued(t, false)
		return false
	}
	var changes []Change
	cursor, visited := "", 0
	for key, k := range t.list.after(t.sweepCursor) {
		next := k
		for _, o := range k.overrides {
			if !live(o.lineage) {
				next = next.With(o.lineage, nil)
			}
		}
		if next != k {
			changes = append(changes, Change{key, next})
		}
		if visited++; visited == SweepBatch {
			cursor = key
			break
		}
	}
	t.sweepCursor = cursor
	for _, c := range changes {
		s.Put(t, c.Key, c.Settings)
	}
	s.setQueued(t, t.NeedsSweep(live))
	return true
}

// setQueued adds a table's budget to the sweep queue, or removes it.
func (s *Store) setQueued(t *Table, queued bool) {
	switch i, found := slices.BinarySearch(s.sweeping, t.budget); {
	case queued == found:
	case found:
		s.sweeping = slices.Delete(s.sweeping, i, i+1)
	default:
		s.sweeping = slices.Insert(s.sweeping, i, t.budget)
	}
}
