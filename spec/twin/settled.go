package twin

import "slices"

// settlement says that a session spends no lease of a limit any more, up to the lease with a
// number, from an instant of cluster time on.
type settlement struct {
	limit, lease uint64
	t            int64
}

// maxSettled bounds the limits that a session has settled and that are remembered: more than a
// budget has at a time.
const maxSettled = 64

// settlement returns by what a lease was settled, or nil.
func (g *lease) settlement() *settlement {
	if g.limit == nil {
		return nil
	}
	for i := range g.session.settled {
		if s := &g.session.settled[i]; s.limit == g.limit.serial && g.id <= s.lease {
			return s
		}
	}
	return nil
}

// settleLimit is a session that has ended all leases that it had of a limit, and has returned what
// it wanted to (Charges!Report). The holder says each of them to be over before it says that. One
// that closes its session need not.
func (m *model) settleLimit(at *Located) *Violation {
	e := &at.Event
	s := m.sessions[e.Session]
	switch {
	case s == nil || s.over && (!s.closed || !e.OK || s.until > 0):
		return refuse("Settle", "Session", "session %d settles limit %d, and is not open", e.Session,
			e.Limit)
	case e.Limit < 1 || e.Limit > m.lastLimit:
		return refuse("Settle", "Limit", "session %d settles limit %d, which never was in force", s.id,
			e.Limit)
	}
	if s.until > 0 {
		if v := m.useOf(s, at); v != nil {
			return v
		}
	}
	m.touchHeirs()
	r := m.retired[e.Limit]
	for _, g := range s.leases {
		if g.forgotten || g.limit.serial != e.Limit {
			continue
		}
		if v := m.mayBeSettled(g, at); v != nil {
			return v
		}
		g.settled = true
		m.placeBeforeEntry(g)
		for _, c := range g.charges() {
			if r != nil && c.at > m.T+1 {
				r.charge(g.key, c.at, -c.n)
				r.charge(g.key, m.T+1, c.n)
			}
		}
	}
	if e.Until != 0 {
		if v := m.settleTimed(s, e); v != nil {
			return v
		}
	}
	m.settleFolded(s, e.Limit)
	if len(s.settled) == maxSettled {
		s.settled = slices.Delete(s.settled, 0, 1)
	}
	s.settled = append(s.settled, settlement{e.Limit, m.lastLease, m.T})
	s.returnable = slices.DeleteFunc(s.returnable, func(g *lease) bool {
		return g.limit.serial == e.Limit
	})
	m.counts.step(settles)
	return nil
}

// mayBeSettled checks that the holder of a lease is done with it when its session settles it. A
// file may tell ahead what happened later.
func (m *model) mayBeSettled(g *lease, at *Located) *Violation {
	s := g.session
	if s.process == nil || g.state == leaseOffered {
		return nil
	}
	settled, comparable := on(m.entry.now().after, s.process.clock)
	if late := g.read - m.slack() - settled; comparable && late > 0 {
		return refuse("Settle", "Spent",
			"session %d said that it spends nothing of limit %d any more, and used lease %d %d ns later",
			s.id, g.limit.serial, g.id, late)
	}
	if g.state == leaseHeld && s.tells() && !at.Event.OK {
		return m.silent(s, refuse("Settle", "Ended", "session %d said that its leases of limit %d are "+
			"over, and had lease %d", s.id, g.limit.serial, g.id), at)
	}
	return nil
}

// spentLate is the violation of a lease that is taken or spent after its session has settled it.
func (g *lease) spentLate(action string) *Violation {
	s := g.settlement()
	return refuse(action, "Settled", "session %d said at %d that it spends nothing of limit %d any "+
		"more, and uses lease %d after that", g.session.id, s.t, s.limit, g.id)
}
