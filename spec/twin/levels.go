package twin

import "slices"

// What an admission costs is not recorded. But it draws on all levels at once: where two budgets
// of a session's line have limits on which the same costs weigh the same, what the session
// admitted on the one and on the other is the same in sum, once its holder has told all.

// line is what a session draws on, if budgets are above its own.
type line struct {
	opened  Located
	budgets []string
	changes uint64           // of them, when the session was opened
	drawn   map[uint64]int64 // by limit
	last    Located          // the latest admission
}

// lineOf returns the line of a session that is opened, or nil if its budget has no parent.
func (m *model) lineOf(s *session, at *Located) *line {
	budgets := m.families.line(s.owner.budget)
	if len(budgets) < 2 {
		return nil
	}
	return &line{opened: *at, budgets: budgets, changes: m.changesOf(budgets),
		drawn: make(map[uint64]int64)}
}

func (m *model) changesOf(budgets []string) (sum uint64) {
	for _, name := range budgets {
		sum += m.changes[name]
	}
	return sum
}

// drew notes what an admission drew.
func (g *lease) drew(at *Located) {
	if n := g.session.line; n != nil {
		n.drawn[g.limit.serial] += at.Event.N
		n.last = *at
	}
}

// mayHaveUnreadAdmissions reports whether the checker may have read only some levels of an
// admission. A client records a lease's admissions before the lease's end, so a file that waits for
// the log hides nothing about leases that have ended.
func (s *session) mayHaveUnreadAdmissions() bool {
	return s.process.waiting &&
		slices.ContainsFunc(s.held, func(g *lease) bool { return g.state != leaseGone })
}

// everyLevel checks a session that its client has closed, if all of its admissions were read and
// its budgets have not changed since it was opened.
func (m *model) everyLevel(s *session) *Violation {
	n, p := s.line, s.process
	s.line = nil
	if n == nil || p == nil || !p.tellsAll() || s.mayHaveUnreadAdmissions() || len(n.drawn) == 0 ||
		!slices.Equal(n.budgets, m.families.line(s.owner.budget)) ||
		n.changes != m.changesOf(n.budgets) {
		return nil
	}
	same := map[string]*limit{}
	for _, l := range m.inForce {
		// A request that a shadow limit would deny is charged to the enforced levels only.
		if !slices.Contains(n.budgets, l.budget) || m.modes.byBudget[l.budget].shadow {
			continue
		}
		costs := m.families.costs(n.budgets, l.budget, l.metric)
		if l.name == KindSlots { // usage beyond a reservation draws on the other kinds only
			costs += l.name
		}
		first := same[costs]
		if first == nil {
			same[costs] = l
			continue
		}
		if first.budget != l.budget && n.drawn[first.serial] != n.drawn[l.serial] {
			return violated(EveryLevel, []Located{n.opened, n.last},
				"session %d admitted %d on limit %d of budget %s, and %d on limit %d of budget %s, which "+
					"is drawn on by the same", s.id, n.drawn[first.serial], first.serial, first.budget,
				n.drawn[l.serial], l.serial, l.budget)
		}
	}
	return nil
}
