package twin

import (
	"cmp"

	"github.com/leased-io/leased/trace"
)

// A part is a credit that a regional limiter may spend once per period while its lease lasts. This
// file has the log's event for parts. parts_charge.go has what parts are charged to a limit,
// parts_holder.go and parts_admit.go the limiter's events, and parts_interval.go the bound in real
// time.

const (
	// hasParts is the cluster version that has parts.
	hasParts = 8
	// longestParts is the longest lease of parts.
	longestParts = 300 * nanos
	// exactParts is how many leases of a limit's parts the nodes surely keep apart.
	exactParts = 256
)

// partsLease is size parts that may each be spent once per period, before the instant until.
type partsLease struct {
	size, period, until int64
	// bound is what a sliding window may admit in an interval with admissions from this lease.
	bound int64
	// ceiling is how many parts all sessions could hold when the lease was last extended.
	ceiling int64
	// uses is the most that the lease may admit after its limit has retired.
	uses int64
	// term closes when the log reaches until.
	term window
}

// sessionParts is what is known of one session's parts of one limit.
type sessionParts struct {
	limit  *limit
	lease  *partsLease // the latest one, which may have ended
	answer partsAnswer // the latest one
	spent  int64       // as last reported while the limit was in force
	holder partsHolder
	// released has the parts that the latest ask released, if any, less early ones with a cooldown.
	released *partsLease
	// partial says that the session's first events are missing.
	partial bool
}

// partsAnswer is the log's answer to an ask, at the cluster time t.
type partsAnswer struct {
	at        Located
	t, bound  int64
	stalled   int64 // model.stalled at t
	lease     *partsLease
	lastLimit uint64 // the serial of the newest limit at t
}

// live returns how many parts the log leases to the session at t.
func (sp *sessionParts) live(t int64) int64 {
	if t >= sp.lease.until {
		return 0
	}
	return sp.lease.size
}

// partsOf returns a session's parts of a limit. It returns nil if the session has had none, and the
// limit is not one of its budget that is in force.
func (m *model) partsOf(s *session, serial uint64) *sessionParts {
	l := m.limits[serial]
	if s.parts[serial] != nil || l == nil || l.budget != s.owner.budget {
		return s.parts[serial]
	}
	if s.parts == nil {
		s.parts = make(map[uint64]*sessionParts)
	}
	for old, sp := range s.parts {
		if sp.limit.gone && !m.needsParts(s, sp) {
			delete(s.parts, old)
		}
	}
	s.parts[serial] = &sessionParts{limit: l, lease: &partsLease{}}
	return s.parts[serial]
}

// needsParts reports whether the holder may still record the use of these parts.
func (m *model) needsParts(s *session, sp *sessionParts) bool {
	return m.T < sp.lease.until+m.horizon() || sp.holder.size > 0 && !s.process.eof
}

// holdsParts reports whether a session must be remembered for its parts.
func (m *model) holdsParts(s *session) bool {
	for _, sp := range s.parts {
		if m.needsParts(s, sp) {
			return true
		}
	}
	return false
}

// askParts applies an ask that acquires, renews or releases parts.
func (m *model) askParts(at *Located) *Violation {
	e := &at.Event
	s := m.sessions[e.Session]
	switch {
	case s == nil || s.over && (!s.closed || e.Seq != 0):
		return refuse("Parts", "Session", "session %d asks for parts, and is not open", e.Session)
	case m.version < hasParts:
		return refuse("Parts", "Version", "parts are asked for in cluster version %d", m.version)
	case min(e.Kept, e.N, e.Count) < 0 || e.Amount < e.Kept || max(e.Amount, e.N) > mostCredits ||
		!e.OK && e.Amount > e.Kept || e.Seq == 0 && e.Amount > 0:
		return refuse("Parts", "Amount", "request %d leaves %d parts, with %d kept and %d reserved; "+
			"granted: %t", e.Seq, e.Amount, e.Kept, e.N, e.OK)
	}
	sp := m.partsOf(s, e.Limit)
	if sp == nil {
		if e.Amount == 0 {
			return nil
		}
		return refuse("Parts", "Limit", "session %d gets parts of limit %d, which is not in force in "+
			"its budget", s.id, e.Limit)
	}
	if v := cmp.Or(m.mayKeepParts(s, sp, at), m.wasSent("Parts", s, at)); v != nil {
		return v
	}
	sent := sp.holder.read // if the send is not recorded, the ask follows all that is
	if 0 < e.Seq && e.Seq <= s.sent {
		sent = s.firstSent
	}
	m.stallUntilSent(&sp.holder, sent, m.T)
	sp.released = nil
	l := sp.limit
	if l.gone {
		m.releaseRetiredParts(sp, e)
	} else {
		if v := cmp.Or(m.rolled(l), l.kind.present(m, "")); v != nil {
			return v
		}
		l.kind.touch(m)
		m.trackParts(l)
		sp.released = m.releaseParts(sp, e.Kept)
		l.parts.reserve(s.id, e.N, e.Until)
		l.parts.merged = l.parts.merged || len(l.parts.own) >= exactParts
		sp.spent = e.Count
	}
	if e.OK && e.Amount > 0 {
		if v := m.grantParts(sp, e); v != nil {
			return v
		}
	}
	if e.Seq > 0 {
		sp.answer = partsAnswer{*at, m.T, sp.lease.bound, m.stalled, sp.lease, m.lastLimit}
	}
	return nil
}

// mayKeepParts has the guards for what an ask keeps and releases (R5, R8, P3).
func (m *model) mayKeepParts(s *session, sp *sessionParts, at *Located) *Violation {
	e, g, live := &at.Event, sp.lease, sp.live(m.T)
	held := sp.holder.sizeAtSend
	if e.Seq == 0 {
		held = sp.holder.size
	}
	switch last := sp.answer.at.Event.Seq; {
	// While the budget is deleted, no decision is cached, so releases may repeat, in any order.
	case e.Seq > 0 && (e.Seq <= last && !sp.limit.gone || e.Seq < s.decided):
		return refuse("Parts", "Once", "request %d of session %d asks for parts after request %d was "+
			"decided", e.Seq, s.id, max(last, s.decided))
	case e.Kept > live || e.Kept > 0 && e.Per != g.period:
		return refuse("Parts", "Kept", "session %d keeps %d parts with a period of %d ns; it has %d "+
			"with a period of %d ns", s.id, e.Kept, e.Per, live, g.period)
	case e.Kept > 0 && (e.TTL < g.until-m.T || !e.OK && e.TTL > g.until-m.T),
		e.Amount > 0 && (e.TTL < 1 || e.TTL > longestParts):
		return refuse("Parts", "Ttl",
			"a lease of parts with %d ns left gets a TTL of %d ns; extended: %t; the maximum is %d ns",
			max(0, g.until-m.T), e.TTL, e.OK, int64(longestParts))
	case e.Kept < min(live, held) && s.tells():
		return m.silent(s, refuse("Parts", "Released", "the log releases all but %d parts of session "+
			"%d; its holder still had %d", e.Kept, s.id, held), at)
	}
	return nil
}

// releaseParts ends the lease of all parts but kept, and returns their lease or nil. They count for
// one more period (P4).
func (m *model) releaseParts(sp *sessionParts, kept int64) (ended *partsLease) {
	switch g, live := sp.lease, sp.live(m.T); kept {
	case live:
	case 0:
		ended, g.until, sp.lease = g, m.T+1, &partsLease{until: m.T}
	default:
		ended = &partsLease{size: live - kept, period: g.period, until: m.T + 1}
		g.size, sp.limit.parts.own = kept, append(sp.limit.parts.own, ended)
	}
	return ended
}

// releaseRetiredParts ends a lease of a retired limit if the ask releases all of it (P5).
func (m *model) releaseRetiredParts(sp *sessionParts, e *trace.Event) {
	if e.Kept > 0 || sp.live(m.T) == 0 {
		return
	}
	if g := sp.lease; e.Seq > 0 {
		g.uses = min(g.uses, g.size+min(mostCredits, max(0, e.Count-sp.spent)))
	}
	m.releaseParts(sp, 0)
}

// grantParts extends a lease of parts, and charges those that are new.
func (m *model) grantParts(sp *sessionParts, e *trace.Event) *Violation {
	l, added := sp.limit, e.Amount-e.Kept
	if v := m.mayExtendParts(l, e); v != nil {
		return v
	}
	if added > 0 {
		if v := l.mayAddParts(added); v != nil {
			return v
		}
	}
	if e.Kept == 0 {
		sp.lease = &partsLease{period: e.Per}
		l.parts.own = append(l.parts.own, sp.lease)
	}
	g := sp.lease
	g.size, g.until, g.ceiling = e.Amount, m.T+e.TTL, cmp.Or(e.Slots, l.whole(""))
	g.bound = l.partsBound()
	m.report.PartsGranted += added
	if b, is := l.kind.(*bucketLimit); is && added > 0 {
		b.lose("", added)
		if load := b.notePartsLoad(); load.amount > l.amount {
			return refuse("Parts", "Rate", "with %d new parts, the parts of limit %d admit %d per "+
				"period; it is refilled with %d", added, l.serial, load.amount, l.amount)
		}
	}
	return l.withinCeiling(g.ceiling)
}

// mayExtendParts checks that a lease is granted or extended within the limit's settings (P5).
func (m *model) mayExtendParts(l *limit, e *trace.Event) *Violation {
	_, timed := l.kind.(timedKind)
	_, lapsed := m.lapsed(l, "")
	if !timed || l.gone || lapsed || l.empty() || l.start() < l.heirs || l.blocks("") {
		return refuse("Parts", "Open", "parts of limit %d are granted or extended; it is removed, "+
			"closed or blocked, or has no parts", l.serial)
	}
	if want := l.kind.memory(l.amount); e.Per != want {
		return refuse("Parts", "Period", "parts with a period of %d ns are granted or extended; that "+
			"of limit %d is %d ns", e.Per, l.serial, want)
	}
	l.parts.longestPeriod = max(l.parts.longestPeriod, e.Per)
	return nil
}

// mayAddParts checks that new parts come from available credits (P1, P4).
func (l *limit) mayAddParts(n int64) *Violation {
	left := l.kind.left("")
	if n <= left {
		return nil
	}
	guard, ended := "Available", l.parts.ended(l.m.T)
	if n <= left+ended {
		guard = "Wait"
	}
	return refuse("Parts", guard, "%d new parts are granted; limit %d has %d credits left, and %d "+
		"parts that ended less than a period ago", n, l.serial, max(0, left), ended)
}

// withinCeiling checks that the leases that were extended under a ceiling, or under a lower one,
// add up to at most that ceiling (P5). A lowered amount therefore binds after one lease.
func (l *limit) withinCeiling(ceiling int64) *Violation {
	var leased int64
	for _, g := range l.parts.own {
		if g.ceiling <= ceiling && l.m.T+1 < g.until {
			leased += g.size
		}
	}
	if leased > ceiling || ceiling > l.whole("") {
		return refuse("Parts", "Fits", "%d parts of limit %d are leased under a maximum of %d; the "+
			"limit has %d credits", leased, l.serial, ceiling, l.whole(""))
	}
	return nil
}
