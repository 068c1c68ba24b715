package twin

import (
	"fmt"

	"github.com/leased-io/leased/trace"
)

// use is what a holder does with a lease that it took: admit, refund, release, give up, expire. The
// guards are those of all of them.
func (m *model) use(p *process, at *Located) *Violation {
	e := &at.Event
	action := useOf(e.Kind)
	g := m.leases[e.Lease]
	switch {
	case g == nil:
		return refuse(action, "Held", "lease %d is over, and all its credits are accounted for",
			e.Lease)
	case g.session.id != e.Session:
		return refuse(action, "Mine", "lease %d was granted to session %d, and used by session %d",
			g.id, g.session.id, e.Session)
	case g.limit != nil && (e.Window != g.window || !g.names(e)):
		return refuse(action, "Window", "lease %d of window %d was used under another window or limit",
			g.id, g.window)
	}
	if v := g.session.speaks(action, p, at); v != nil {
		return v
	}
	if g.state == leaseOffered {
		g.partial = g.session.mayLackAccept(g.id)
		if !p.gap && !g.partial {
			return refuse(action, "Taken", "lease %d was used and never accepted", g.id)
		}
		g.state, g.accepted, g.told = leaseHeld, m.keepEvent(at), nil // its acceptance is missing
		if g.partial && g.slots != nil {
			g.slots.moved = g.amount
		}
	}
	switch {
	case g.state == leaseGone:
		return refuse(action, "Held", "lease %d was over for its holder", g.id)
	case e.N < 0 || e.N > g.left() && e.Kind != trace.KindRefund:
		return refuse(action, "Credits", "%s", g.describeOveruse(e))
	}
	switch e.Kind {
	case trace.KindAdmit:
		if v := g.session.owesNothing(g.limit, e); v != nil {
			return v
		}
		return m.admit(p, g, at)
	case trace.KindRefund:
		return m.refund(p, g, e)
	case trace.KindRepay:
		return m.repay(p, g, at)
	case trace.KindGiveUp:
		return m.giveUp(p, g, e)
	case trace.KindRelease:
		return m.release(g, e)
	default:
		return m.expire(p, g, at)
	}
}

// describeOveruse describes an event that names more credits than its lease has left.
func (g *lease) describeOveruse(e *trace.Event) string {
	verb, unit := "admitted", "credit"
	switch e.Kind {
	case trace.KindRefund:
		verb = "refunded"
	case trace.KindRepay:
		verb = "repaid"
	case trace.KindGiveUp:
		verb = "gave up"
	case trace.KindRelease:
		verb = "released"
	case trace.KindExpire:
		verb = "discarded"
	}
	if g.slots != nil {
		unit = "slot"
	}
	text := fmt.Sprintf("the client %s %s on lease %d, which granted %s",
		verb, count(e.N, unit), g.id, grouped(g.amount))
	if g.left() != g.amount {
		text += " and had " + grouped(g.left()) + " left"
	}
	return text
}

func useOf(k trace.Kind) (action string) {
	switch k {
	case trace.KindAdmit:
		return "Admit"
	case trace.KindGiveUp:
		return "GiveUp"
	case trace.KindRelease:
		return "Release"
	case trace.KindRefund:
		return "Refund"
	case trace.KindRepay:
		return "Admit"
	default:
		return "Expire"
	}
}

// admit spends n credits of a lease between two readings of its holder's clock, or takes n slots
// into use (WindowLease!Admit, n times; MayAdmit, R10).
func (m *model) admit(p *process, g *lease, at *Located) *Violation {
	e := &at.Event
	switch {
	case e.N < 1 || e.Count < 0 || g.slots != nil && e.Count < 1 || e.First > e.Last:
		return refuse("Admit", "Some", "%d credits were admitted in %d admissions from %d to %d", e.N,
			e.Count, e.First, e.Last)
	case g.settlement() != nil:
		return g.spentLate("Admit")
	case g.limit == nil:
		return refuse("Admit", "Late", "lease %d was accepted long after its window, and spent", g.id)
	case g.slots != nil && g.slots.inUse+e.N > g.left():
		return refuse("Admit", "InUse", "the client acquired %s on lease %d, which has %d, with "+
			"%d in use", count(e.N, "slot"), g.id, g.left(), g.slots.inUse)
	case g.started && (e.First < g.start || e.Last-g.start >= g.life):
		return refuse("Admit", "Life", "lease %d was spent from %d to %d ns after its attempt was "+
			"sent; its life was %d", g.id, e.First-g.start, e.Last-g.start, g.life)
	case !g.started && p.late && !p.gap &&
		m.outlives(p, e.Last, lifeOf(g.ends-g.born.t, m.report.DriftPPM)):
		return refuse("Admit", "Life",
			"lease %d was spent %d ns after its file began, without a send; it lasted %d",
			g.id, e.Last-p.began, g.ends-g.born.t)
	}
	g.drew(at)
	m.report.Credits += e.N
	m.report.Admissions += admissionCount(e)
	m.report.Requests += g.session.requests.add(g.limit.serial, e)
	if v := m.admitted(p, g, at); v != nil {
		return v
	}
	switch {
	case e.First < g.read:
		return refuse("Admit", "Clock", "lease %d is spent from %d to %d; its holder had read %d", g.id,
			e.First, e.Last, g.read)
	case g.timed == nil && g.session.hasNewer(g, e.Last):
		return refuse("Admit", "Newest", "lease %d of window %d is spent after one of a newer window "+
			"was taken", g.id, g.window)
	}
	if v := m.usedBeforeEnd(p, g, at); v != nil {
		return v
	}
	g.read = e.Last
	m.spentAt(p, g, e.First, e.N)
	if v := g.reserve(p, e); v != nil {
		return v
	}
	if g.slots == nil && g.left() == 0 {
		m.counts.of(g.limit, admitsLast, e.N)
	} else {
		m.counts.of(g.limit, admits, e.N)
	}
	return nil
}

// admitted books an admission, and checks it in real time: it was after its grant was proposed,
// and, of credits, before the log left their window.
func (m *model) admitted(p *process, g *lease, at *Located) *Violation {
	e, a := &at.Event, g.account
	early := NoCarryOver
	if g.slots != nil {
		g.slots.inUse += e.N
		early = NeverEarly
	} else {
		g.admitted += e.N
		a.tally.Admitted += e.N
		g.timed.admit(e.N)
	}
	born, comparable := on(g.born.before, p.clock)
	if comparable && e.First < born-m.slack() {
		return violated(early, []Located{*at, g.granted.located(), g.born.entry},
			"%s was used %d ns before its grant was proposed", g.name(), born-e.First)
	}
	if g.slots != nil {
		return nil
	}
	if v := m.inWindow(g.term(), at, p.clock, g.timedSince(p)); v != nil {
		return v
	}
	s := m.placeAdmission(g, at)
	if a.watch != nil {
		s.at = m.evidenceOf(at)
		a.spent = m.appendSpend(g.limit, a.spent, s)
	}
	m.remember(g, s)
	return m.checkSafe(g, at)
}

// inWindow checks that an admission was over when the log left its window (NoCarryOver). If the log
// has not left it yet, the latest admission is kept until it does. since is lease.timedSince.
func (m *model) inWindow(w *window, at *Located, clock int, since int64) *Violation {
	if w.closed != nil {
		return m.beforeRoll(w, at, clock, since)
	}
	for i := range w.last {
		if l := &w.last[i]; l.clock == clock {
			l.since = min(l.since, since)
			if at.Event.Last > l.at.last {
				m.pools.dropEvent(l.at)
				l.at = m.keepEvent(at)
			}
			return nil
		}
	}
	w.last = append(w.last, latest{clock, m.keepEvent(at), since})
	return nil
}

// beforeRoll compares an admission, or the last of several, with the end of its window.
func (m *model) beforeRoll(w *window, at *Located, clock int, since int64) *Violation {
	left, comparable := on(w.closed.after, clock)
	if !comparable {
		m.countIncomparable(since, w.closed)
		return nil
	}
	if at.Event.Last-m.slack() >= left {
		return violated(NoCarryOver, []Located{*at, w.closed.entry},
			"credits of window %d were spent %d ns after the log had passed the end of their lease",
			w.number, at.Event.Last-left)
	}
	return nil
}

// hasNewer reports whether the session had taken a lease of the same limit and a newer window
// before the reading at, which ends older leases (R10).
func (s *session) hasNewer(g *lease, at int64) bool {
	for i := range s.newest {
		if n := &s.newest[i]; n.limit == g.limit.serial {
			return n.window > g.window && at > n.at
		}
	}
	return false
}

// giveUp forgets credits for good, so that they may be returned, once (WindowLease!Return).
func (m *model) giveUp(p *process, g *lease, e *trace.Event) *Violation {
	switch {
	case g.slots != nil && g.slots.inUse > g.left()-e.N:
		return refuse("GiveUp", "InUse", "the client gave up %s of lease %d, which has %d, with "+
			"%d in use", count(e.N, "slot"), g.id, g.left(), g.slots.inUse)
	case e.N < 1:
		return refuse("GiveUp", "Some", "%d credits of lease %d are given up", e.N, g.id)
	case g.slots == nil && !g.mayGiveUp() && !p.gap:
		return refuse("GiveUp", "Once", "%d credits of lease %d are given up, after %d", e.N, g.id,
			g.givenUp)
	}
	g.givenUp += e.N
	if g.slots == nil {
		g.lastGaveUp = &gaveUp{e.N, e.Kept, g.lastGaveUp}
	}
	if g.slots != nil {
		at, _ := m.place(g, e.At)
		g.slots.gaveUp = append(g.slots.gaveUp, less{at, e.N})
	}
	m.counts.of(g.limit, givesUp, 1)
	return nil
}

// release is the end of some work, which leaves the holder its slots.
func (m *model) release(g *lease, e *trace.Event) *Violation {
	switch {
	case g.slots == nil || e.N > g.mostInUse():
		return refuse("Release", "InUse", "the client released %s of lease %d, more than it had in use",
			count(e.N, "slot"), g.id)
	case e.N < 1:
		return refuse("Release", "Some", "%d slots of lease %d are released", e.N, g.id)
	}
	least, most := max(0, g.slots.inUse-e.N), g.mostInUse()-e.N
	g.slots.inUse, g.slots.moved = least, most-least
	m.counts.step(releases)
	return nil
}

// expire is the end of a lease for its holder (WindowLease!Crash, of this lease): what is left of
// it is lost.
func (m *model) expire(p *process, g *lease, at *Located) *Violation {
	e := &at.Event
	if e.N != g.left() && !p.gap && !g.partial {
		return refuse("Expire", "All", "lease %d expired with %s unused; it granted %d, of which the "+
			"client admitted %d and gave up %d", g.id, count(e.N, "credit"),
			g.amount, g.admitted, g.givenUp)
	}
	if g.partial && g.slots == nil { // the rest was spent before the file begins
		m.report.Untraced += max(0, g.amount-g.admitted-max(g.givenUp, g.returned)-e.N)
	}
	if g.left() > 0 {
		m.counts.of(g.limit, expires, 1)
	} else {
		m.counts.of(g.limit, expiresSpent, 1)
	}
	g.state = leaseGone
	if g.slots != nil {
		g.slots.endAt = e.At
		if v := g.passOn(); v != nil {
			return v
		}
	}
	if v := m.toldTruly(g, at); v != nil {
		return v
	}
	if g.limit == nil || g.isClosed() && (g.slots == nil || g.slots.out == 0) {
		m.forget(g)
	}
	return nil
}
