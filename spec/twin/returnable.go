package twin

import "slices"

// The log remembers at most maxReturnable leases of a session. A lease that it has dropped can no
// longer be returned, reported or settled, and stays charged until it expires.

// addReturnable adds a new lease. If the list is full, the first lease that has ended makes room,
// or else the oldest.
func (m *model) addReturnable(s *session, g *lease) {
	t := m.T
	// A short trace keeps obsolete leases, to tell a late return from one of an unknown lease.
	for m.folding.begun && len(s.returnable) > 0 && s.returnable[0].forgotten &&
		!s.returnable[0].limit.gone && s.returnable[0].isObsolete(t) {
		s.returnable = slices.Delete(s.returnable, 0, 1)
	}
	if len(s.returnable) >= maxReturnable {
		s.returnable = slices.DeleteFunc(s.returnable, func(g *lease) bool { return g.isObsolete(t) })
	}
	if len(s.returnable) >= maxReturnable {
		i := max(0, slices.IndexFunc(s.returnable, func(g *lease) bool {
			if g.timed != nil {
				return g.ends <= t
			}
			return g.slots == nil && (g.account == nil || g.account.window.closed != nil)
		}))
		s.returnable = slices.Delete(s.returnable, i, i+1)
	}
	s.returnable = append(s.returnable, g)
}

// isObsolete reports whether the log has dropped a lease by t. It keeps a timed lease until the end
// of the window in which returns have ended.
func (g *lease) isObsolete(t int64) bool {
	if g.timed != nil && !g.limit.gone {
		t = g.limit.start()
	}
	return g.isOver(t) || g.limit.gone && g.limit.retired == nil
}

// dropEmpty drops the lease at an index if nothing of it is left to return or to settle.
func (s *session) dropEmpty(i int, t int64) {
	if g := s.returnable[i]; g.rest == 0 && (g.timed == nil || g.unreported() == 0 || g.ends <= t) {
		s.returnable = slices.Delete(s.returnable, i, i+1)
	}
}

// unreported returns the credits of a timed lease that were neither returned nor reported as spent.
func (g *lease) unreported() int64 { return g.amount - g.returned - g.timed.reports.sum }
