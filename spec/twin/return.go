package twin

import (
	"slices"

	"github.com/leased-io/leased/trace"
)

// giveBack is a return (WindowLease!Commit, "return"): it is taken if and only if MayReturn.
func (m *model) giveBack(at *Located) *Violation {
	e := &at.Event
	s := m.sessions[e.Session]
	action := "ReturnRefused"
	if e.OK {
		action = "Return"
	}
	if s == nil || s.over {
		return refuse(action, "Session", "session %d is not open", e.Session)
	}
	if l := m.limits[e.Limit]; l != nil {
		if v := m.rolled(l); v != nil {
			return v
		}
	}
	if g := m.leases[e.Lease]; g != nil && g.slots != nil {
		if v := g.limit.kind.present(m, g.key); v != nil {
			return v
		}
	}
	i, why := m.mayReturn(s, e)
	if maybe := m.mayBeLate(s, i, why); maybe && !e.OK {
		why = returnedLate
	} else if e.OK != (why == noRefusal) && !maybe {
		return refuse(action, "MayReturn", "%d credits of lease %d were returned, and taken back: %t; "+
			"it is %s", e.Amount, e.Lease, e.OK, refusalNames[why])
	}
	if s.tells() {
		if v := m.gaveUp(action, s, at); v != nil {
			return v
		}
	}
	if !e.OK {
		m.counts.of(m.limits[e.Limit], returnsRefused, 1)
		m.counts.refused(why)
		return nil
	}
	g := s.returnable[i]
	g.rest, g.returned = e.Kept, g.returned+e.Amount
	if !g.forgotten {
		g.back = m.keepEvent(at)
	}
	s.dropEmpty(i, m.T)
	m.counts.of(g.limit, returns, 1)
	return m.takeBack(g, e.Amount)
}

// takeBack puts n credits of a lease back into its account.
func (m *model) takeBack(g *lease, n int64) *Violation {
	a, l := g.account, g.limit
	if v := l.kind.present(m, a.key); v != nil {
		return v
	}
	if r := l.retired; r != nil {
		m.touchHeirs()
		m.refundRetired(r, g, n)
	}
	if g.folded && g.slots == nil {
		g.foldedCharges().add(g.ends, -n)
		if g.untraced {
			m.report.Untraced -= n
		}
	}
	l.kind.takeBack(g, n)
	if g.timed == nil {
		a.used -= n
	}
	a.tally.Returned += n
	m.report.Returned += n
	return nil
}

// refundRetired lowers the charge of a retired limit's lease by n. A decrease of inherited frees
// credits directly. A bucket from a checkpoint gets the decrease of surplusCharge as tokens. A
// checkpoint does not say which limits were charged together, so a credit that is returned to
// several of them may be refunded once for each.
func (m *model) refundRetired(r *retired, g *lease, n int64) {
	type account struct {
		limit   *bucketLimit
		key     string
		surplus int64
	}
	var accounts []account
	for _, l := range m.inForce {
		if k, isBucket := l.kind.(*bucketLimit); isBucket && k.resumed && len(l.before) > 0 {
			for key, b := range k.buckets {
				if b.refundable > 0 {
					accounts = append(accounts, account{k, key, l.surplusCharge(key)})
				}
			}
		}
	}
	r.charge(g.key, g.ends, -n)
	for _, a := range accounts {
		b := a.limit.buckets[a.key]
		refund := min(a.surplus-a.limit.surplusCharge(a.key), b.refundable)
		b.refundable -= refund
		b.tokens = b.tokens.plus(product(refund, a.limit.pace()))
	}
}

// mayReturn is WindowLease!MayReturn. The log knows the leases that a session may return, and no
// more than maxReturnable of them. It returns the lease's place there, or why it is not taken back.
func (m *model) mayReturn(s *session, e *trace.Event) (int, refusal) {
	i := slices.IndexFunc(s.returnable, func(g *lease) bool { return g.id == e.Lease })
	if i < 0 {
		g := m.leases[e.Lease]
		if g != nil && (g.back != nil || g.slots != nil && g.slots.next != nil) {
			return 0, returnedTwice
		}
		return 0, returnedUnknown
	}
	switch g := s.returnable[i]; {
	case g.whyLate(m.T) != noRefusal:
		return i, g.whyLate(m.T)
	case e.Window != g.window || !g.names(e):
		return i, returnedElsewhere
	case e.Amount < 1 || e.Kept < 0 || e.Amount > g.rest-e.Kept:
		return i, returnedTooMuch
	}
	return i, noRefusal
}

// whyLate returns why nothing of a lease can be returned at t, or noRefusal.
func (g *lease) whyLate(t int64) refusal {
	switch {
	case g.limit.gone && g.limit.retired == nil:
		return returnedToNone
	case g.isOver(t):
		return returnedLate
	}
	return noRefusal
}

// mayBeLate reports whether a return may be taken back or not: of a limit that retired, some leases
// are over before others, and all are if the rules were older when it ended. The log may have
// forgotten leases that were over under older rules.
func (m *model) mayBeLate(s *session, i int, why refusal) bool {
	return (why == noRefusal || why == returnedLate) && s.returnable[i].mayBeLate(why)
}

func (g *lease) mayBeLate(why refusal) bool {
	if g.limit.retired == nil { // its window was over before the rules took back anything late
		return why == noRefusal && g.slots == nil && g.timed == nil && g.account.window.old
	}
	return g.ends <= g.limit.m.T || g.limit.retired.unsure
}

// gaveUp checks that a holder may have sent a return: it gives credits of a lease up before, once,
// and returns what it gave up (WindowLease!Return; Propose: back > 0).
func (m *model) gaveUp(action string, s *session, at *Located) *Violation {
	e := &at.Event
	g := m.leases[e.Lease]
	if i := slices.IndexFunc(s.returnable, func(g *lease) bool { return g.id == e.Lease }); i >= 0 {
		g = s.returnable[i] // its window may be over, and its holder done with it
	}
	switch {
	case e.Lease > m.lastLease:
		return refuse(action, "Granted", "session %d returns lease %d, which was never granted", s.id,
			e.Lease)
	case g == nil || g.limit == nil || g.revived || s.mayLackAccept(g.id): // long over, or long ago
		return nil
	case g.session != s:
		return refuse(action, "Mine", "session %d returns lease %d, which is session %d's", s.id, g.id,
			g.session.id)
	case !g.gaveThatUp(e) || e.Window != g.window:
		return m.silent(s, refuse(action, "GivenUp", "session %d returns %d credits of lease %d of "+
			"window %d; it gave up %d of window %d", s.id, e.Amount, g.id, e.Window, g.givenUp,
			g.window), at)
	}
	return nil
}
