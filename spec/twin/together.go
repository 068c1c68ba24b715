package twin

import (
	"maps"
	"math"
	"slices"
)

// What a corrected limit grants is held to the charges of the leases before it. What it promises is
// about real time and about credits that are spent: from the change on, on old and new leases
// together, no more than the limit allows that granted last (Theorem 6, LastGrant.v). So Safe and
// AnyInterval judge what was spent on old leases with the admissions of the limits that came after.

// remember keeps an admission on a lease that may be after the end of its limit: a file may tell it
// long before the log comes to that.
func (m *model) remember(g *lease, s spend) {
	if m.version < corrects {
		return
	}
	s.at, s.bound = nil, 0
	if r := g.limit.retired; r != nil {
		r.spent[g.key] = m.appendSpend(g.limit, r.spent[g.key], s)
		return
	}
	if now := m.now(); len(g.ahead) > 0 && g.ahead[0].last < now {
		g.ahead = slices.DeleteFunc(g.ahead, func(s spend) bool { return s.last < now })
	}
	g.ahead = m.appendSpend(g.limit, g.ahead, s)
}

// spentBefore returns what was spent from one instant to another on leases of limits before l that
// key bears.
func (l *limit) spentBefore(before []*generation, key string, from, to int64) (all []spend) {
	for _, g := range before {
		// Each limit of a generation has the same admissions, so l's predecessor suffices.
		samePeriod := slices.IndexFunc(g.limits, func(r *retired) bool { return r.per == l.per })
		r := g.limits[max(0, samePeriod)]
		lists := [][]spend{r.spent[key], r.spent[""]}
		if l.byName {
			lists = lists[:1]
		} else if r.bearsAll(l, key) {
			lists = slices.Collect(maps.Values(r.spent))
		}
		for _, spent := range lists {
			for _, s := range spent {
				if from < s.first && s.last <= to {
					all = append(all, s)
				}
			}
		}
	}
	return all
}

// endOf returns the instant on the axis by which the log had left a window.
func (m *model) endOf(w *window) int64 {
	if w.closed == nil {
		return math.MaxInt64
	}
	return m.instantOf(w.closed)
}

// together checks what was admitted in a window of a window limit, once that is known, with what
// was spent meanwhile on leases of limits before it.
func (m *model) together(a *account) {
	w, t := a.window, &a.tally
	if len(w.before) == 0 || t.Kind != KindWindow || m.overshot != nil {
		return
	}
	old := int64(0)
	from := m.instantOf(w.opened) + m.axisSlack()
	for _, s := range w.limit.spentBefore(w.before, a.key, from, m.endOf(w)) {
		old += s.n
	}
	m.overshot = checkSafeAfterEdit(a, old)
}
