package twin

import "github.com/leased-io/leased/trace"

// From version 5 of the state machine's rules on, what is charged to a window of a sliding limit is
// moved to the tick of that window before whose end it was surely spent, once its holder tells so,
// and counts no longer than a period from there. And what was not spent comes back as long as it
// counts, also after the window (spec/proof-details.md, "Credits count from when they were spent").

// countsSpent is the version of the rules that does so.
const countsSpent = 5

// ticks is into how many parts a window of a sliding limit is cut. The last one ends with it.
const (
	ticks    = 8
	lastTick = ticks - 1
)

// over returns how long after its window's beginning a tick is over.
func (l *slidingLimit) over(tick int) int64 {
	return (int64(tick+1)*l.span + ticks - 1) / ticks
}

// charged returns what key is charged in w, by ticks.
func (w *window) charged(key string) (by [ticks]int64) {
	a := w.charges(key)
	if a == nil {
		return by
	}
	by[lastTick] = a.used
	for tick, n := range a.early {
		by[tick] = n
		by[lastTick] -= n
	}
	return by
}

// late reports whether the log takes back credits of a lease after its window, while they count.
func (g *lease) late() bool {
	l, slides := g.limit.kind.(*slidingLimit)
	return slides && !l.gone && l.m.version >= countsSpent &&
		g.account.window.number >= l.number-l.slots
}

// ticked is what a lease of a sliding limit was spent on by the ticks of its window: the first one
// that an admission may have been in, and what the log was told.
type ticked struct {
	spent, told [ticks]int64
	last        *Located // that told something
}

// tickAt returns the first tick of its window in which a lease may have been spent at an instant of
// its holder's clock: had it ended with the tick, it would not have been over (R5 to R7).
func (m *model) tickAt(p *process, g *lease, at int64) int {
	l, drift := g.limit.kind.(*slidingLimit), max(m.report.DriftPPM, p.header.DriftPPM)
	for tick := range lastTick {
		if at-g.start < lifeOf(g.accepted.ttl-l.span+l.over(tick), drift) {
			return tick
		}
	}
	return lastTick
}

// spentAt notes that n credits of a lease were admitted at an instant, or that they were not.
func (m *model) spentAt(p *process, g *lease, at, n int64) {
	switch {
	case !g.started:
	case g.timed != nil:
		g.timed.noteSpent(at-g.start, n, 2*m.spendCapacity())
	case g.limit != nil && g.limit.name == KindSliding:
		g.ticks().spent[m.tickAt(p, g, at)] += n
	}
}

func (g *lease) ticks() *ticked {
	if g.ticked == nil {
		g.ticked = &ticked{}
	}
	return g.ticked
}

// spentEarly is a session that tells when it has spent credits of a lease (SlidingLease!Told).
func (m *model) spentEarly(at *Located) *Violation {
	e := &at.Event
	s := m.sessions[e.Session]
	action := "ToldRefused"
	if e.OK {
		action = "Told"
	}
	if s == nil || s.over {
		return refuse(action, "Session", "session %d is not open", e.Session)
	}
	if l := m.limits[e.Limit]; l != nil {
		if v := m.rolled(l); v != nil {
			return v
		}
	}
	i, why := m.mayTell(s, e)
	if maybe := m.mayBeLate(s, i, why); e.OK != (why == noRefusal) && !maybe {
		return refuse(action, "MayTell", "%d credits of lease %d were told to be spent before the end "+
			"of tick %d, and that was taken: %t; it is %s", e.Amount, e.Lease, e.Tick, e.OK,
			refusalNames[why])
	}
	if !e.OK {
		m.counts.of(m.limits[e.Limit], toldRefused, 1)
		return nil
	}
	g := s.returnable[i]
	g.rest -= e.Amount
	if g.timed == nil {
		g.reportTick(at)
	} else if v := m.reportTimed(g, at); v != nil {
		return v
	}
	s.dropEmpty(i, m.T)
	m.counts.of(g.limit, tolds, 1)
	if g.state != leaseGone {
		return nil
	}
	v := m.toldTruly(g, at)
	if g.ticked != nil {
		g.ticked.last = nil // it has been checked
	}
	return v
}

// reportTick charges the reported credits of a lease to their tick.
func (g *lease) reportTick(at *Located) {
	e := &at.Event
	g.account.chargeEarly(e.Tick, e.Amount)
	t := g.ticks()
	t.told[e.Tick] += e.Amount
	t.last = copyOf(at)
}

// chargeEarly moves n of the used credits to a tick before the last.
func (a *account) chargeEarly(tick, n int64) {
	if a.early == nil {
		a.early = make([]int64, lastTick)
	}
	a.early[tick] += n
}

// mayTell is SlidingLease!MayTell: what may be returned, may be told to be spent.
func (m *model) mayTell(s *session, e *trace.Event) (int, refusal) {
	i, why := m.mayReturn(s, e)
	if why != noRefusal {
		return i, why
	}
	g := s.returnable[i]
	fits := g.limit.name == KindSliding && e.Early == 0 && e.Tick >= 0 && e.Tick < lastTick
	if g.timed != nil {
		fits = e.Early > 0 && e.Tick == 0
	}
	if m.version < countsSpent || g.limit.gone || !fits {
		return i, returnedElsewhere
	}
	return i, noRefusal
}

// toldTruly checks, once a lease is over for its holder, that it has told nothing to be spent
// before it may have been.
func (m *model) toldTruly(g *lease, at *Located) *Violation {
	t := g.ticked
	switch {
	case !g.started || g.session.process.gap:
		return nil
	case g.timed != nil:
		return m.reportedTruly(g, at)
	case t == nil || t.last == nil:
		return nil
	}
	told, spent := int64(0), int64(0)
	for tick := range lastTick {
		told, spent = told+t.told[tick], spent+t.spent[tick]
		if told > spent {
			v := refuse("Told", "Tick", "the holder of lease %d told that %d credits were spent before "+
				"the end of tick %d; it had surely admitted no more than %d by then",
				g.id, told, tick, spent)
			v.Events = []Located{*at, *t.last}
			return v
		}
	}
	return nil
}
