package twin

import (
	"slices"

	"github.com/leased-io/leased/trace"
)

// findCharge returns the batch and the charge that a KindUnused or KindConfirm event
// names. Each charge has at most one such event, unless its refund was refused.
func (m *model) findCharge(action string, e *trace.Event) (*directBatch, *lease, *Violation) {
	if s := m.sessions[e.Session]; s != nil {
		if b := s.batches.open[e.Serial]; b != nil && b.grants[e.Item] != nil {
			for _, g := range b.grants[e.Item].charges {
				taken := g.direct.confirmed || g.returned > 0 ||
					g.direct.givenBack && e.Kind == trace.KindUnused
				if !taken && g.limit.serial == e.Limit && g.key == e.Key && g.amount == e.Amount {
					return b, g, nil
				}
			}
		}
	}
	return nil, nil, refuse(action, "Charged", "%s has no charge of %d on limit %d, key %q, that is "+
		"neither refunded nor confirmed", decisionOf(e), e.Amount, e.Limit, e.Key)
}

// refundUnused refunds a charge of a grant that the client has given up. It is refunded if and only
// if a lease could be returned (R8).
func (m *model) refundUnused(at *Located) *Violation {
	e := &at.Event
	b, g, v := m.findCharge("Unused", e)
	if v != nil {
		return v
	}
	if !g.limit.gone {
		if v := m.rolled(g.limit); v != nil {
			return v
		}
	}
	s, d := g.session, b.grants[e.Item]
	why := g.whyLate(m.T)
	switch {
	case d.admitted > 0:
		return refuse("Unused", "GivenUp", "%s is unused, and was admitted", g.direct.id)
	case e.OK != (why == noRefusal) && (!g.mayBeLate(why) || e.OK && g.account == nil):
		return refuse("Unused", "MayReturn", "the charge of %s to limit %d is refunded: %t; it is %s",
			g.direct.id, e.Limit, e.OK, refusalNames[why])
	case s.tells() && !s.mayLackBatches() && !b.gaveUp[e.Item]:
		v := refuse("Unused", "GivenUp", "%s is unused; its client has not given it up", g.direct.id)
		if v := m.silent(s, v, at); v != nil {
			return v
		}
	}
	d.unused, g.direct.givenBack = true, true
	if !e.OK {
		m.counts.step(refusesUnused)
		return nil
	}
	g.returned, g.back = g.amount, m.keepEvent(at)
	m.counts.direct(g.limit, refundsUnused, returns, 1)
	return m.takeBack(g, g.amount)
}

// confirm ends a timed charge early, because the client admits nothing of its batch any more
// (Charges!Report). Only the client can say so: by its floor, or by closing the session.
func (m *model) confirm(at *Located) *Violation {
	e := &at.Event
	_, g, v := m.findCharge("Confirm", e)
	if v != nil {
		return v
	}
	switch s := g.session; {
	case e.Serial >= s.batches.floor && !s.closed:
		return refuse("Confirm", "Floor", "the charge of %s is shortened; the floor is %d", g.direct.id,
			s.batches.floor)
	case g.timed == nil || e.Until <= m.T || e.Until >= g.ends:
		return refuse("Confirm", "Until", "at %d, the charge of %s is moved from %d to %d; it must be "+
			"timed, and end earlier but not in the past", m.T, g.direct.id, g.ends, e.Until)
	case g.admitted > 0:
		confirmed, comparable := on(m.entry.now().after, s.process.clock)
		if late := g.read - m.slack() - confirmed; comparable && late > 0 {
			return refuse("Confirm", "Spent", "%s was admitted %d ns after its confirmation", g.direct.id,
				late)
		}
	}
	g.direct.confirmed = true
	if r := g.limit.retired; r != nil {
		m.touchHeirs()
		r.charge(g.key, g.ends, -g.amount)
		r.charge(g.key, e.Until, g.amount)
	} else if !g.limit.gone {
		g.move(e.Until, g.amount)
	}
	m.counts.step(confirms)
	return nil
}

// isConfirmed reports whether the log has shortened a charge of the grant.
func (d *directGrant) isConfirmed() bool {
	return slices.ContainsFunc(d.charges, func(g *lease) bool { return g.direct.confirmed })
}
