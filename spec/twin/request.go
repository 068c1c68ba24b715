package twin

import (
	"cmp"

	"github.com/leased-io/leased/trace"
)

// speaker returns the session of a fleet's event, nil if it was forgotten.
func (m *model) speaker(action string, p *process, at *Located) (*session, *Violation) {
	s := m.sessions[at.Event.Session]
	if s == nil {
		return nil, nil
	}
	return s, s.speaks(action, p, at)
}

// speaks checks that a session lives in one process. Its file tells the session's events in the
// order of time.
func (s *session) speaks(action string, p *process, at *Located) *Violation {
	if s.process == nil {
		s.meet(p, &at.Event)
	}
	if s.process != p {
		return refuse(action, "Mine", "session %d lives in %s, and appears in another file", s.id,
			s.process.Name())
	}
	p.ticks(s.last, at)
	s.last = at.Event.At
	return nil
}

// send is an attempt of a request (WindowLease!Send): of the next one, when the last is closed, or
// of the one that is outstanding, again.
func (m *model) send(p *process, at *Located) *Violation {
	e := &at.Event
	s, v := m.speaker("Send", p, at)
	if v != nil {
		return v
	}
	if s == nil { // it ended long ago: no answer can come
		if e.Session == 0 {
			return refuse("Send", "Session", "request %d was sent by no session", e.Seq)
		}
		m.counts.step(sends)
		return nil
	}
	if s.partial && s.sent == 0 {
		s.opening = e.Seq
	}
	if e.Seq < s.sent {
		return refuse("Send", "Latest", "request %d was sent after request %d, which its answer must "+
			"precede", e.Seq, s.sent)
	}
	if e.Seq > s.sent {
		if v := s.endsTold(p, at); v != nil {
			return v
		}
	}
	if !p.gap {
		if s.sent == 0 && s.early > s.opening {
			return refuse("Send", "Met",
				"request %d of session %d was decided before its process recorded anything of it",
				s.early, s.id)
		}
		if v := m.maySend(s, e); v != nil {
			return v
		}
	}
	if e.Seq != s.sent {
		if s.sent > 0 && s.answered.seq != s.sent {
			s.silent = s.sent
		}
		s.firstSent = e.At
		m.counts.step(sends)
	} else {
		m.counts.step(retries)
	}
	s.sent, s.attempt, s.looked = e.Seq, e.Attempt, e.At
	s.recordsDenials = e.OK
	for _, sp := range s.parts {
		sp.holder.sizeAtSend = sp.holder.size
	}
	index := m.index
	if s.isOpening(e.Seq) {
		index = 0 // it was sent before the entry that opened the session
	}
	s.attempts[e.Attempt%maxAttempts] = attempt{e.Attempt, e.Seq, e.At, at.Line, index}
	return nil
}

// maySend are the guards of send that rest on what the session did before.
func (m *model) maySend(s *session, e *trace.Event) *Violation {
	last := &s.attempts[s.attempt%maxAttempts]
	switch {
	case s.opening > 0 && s.sent == 0:
		return s.mayAdopt(e)
	case e.Seq != s.sent && e.Seq != s.sent+1:
		return refuse("Send", "Serial", "request %d of session %d is sent after request %d",
			e.Seq, s.id, s.sent)
	case s.sent > 0 && (e.Attempt <= s.attempt || e.Attempt > s.attempt+1 && !s.isOpening(s.sent)):
		return refuse("Send", "Attempt", "attempt %d of session %d is sent after attempt %d", e.Attempt,
			s.id, s.attempt)
	case s.sent > 0 && e.At < last.at:
		return refuse("Send", "Clock", "attempt %d of session %d is sent at %d, the one before at %d",
			e.Attempt, s.id, e.At, last.at)
	case e.Seq == s.sent && (s.answered.seq == e.Seq || s.silent == e.Seq):
		return refuse("Send", "Idle", "request %d of session %d is sent again after it was closed",
			e.Seq, s.id)
	case e.Seq == s.sent+1 && s.decided == s.sent && len(s.charged) > 0 && s.answered.seq != s.sent &&
		!m.mayHaveLeft(s, s.sent):
		return refuse("Send", "Closes", "request %d of session %d is sent, and no lease of request %d "+
			"was taken, which was granted %d", e.Seq, s.id, s.sent, len(s.charged))
	}
	return nil
}

// accept takes a lease of an answer (WindowLease!Accept). The first answer to any attempt closes
// the request (R9); all leases of one answer are taken in one step. It reports true, having done
// nothing, if the log may still tell the TTL: an answer to a retry comes later.
func (m *model) accept(p *process, at *Located) (early bool, _ *Violation) {
	e := &at.Event
	g := m.leases[e.Lease]
	if e.Lease == 0 || g != nil && g.session.id != e.Session {
		return false, refuse("Accept", "Mine", "lease %d was not granted to session %d", e.Lease,
			e.Session)
	}
	s, v := m.speaker("Accept", p, at)
	if v != nil {
		return false, v
	}
	if s != nil {
		if v := s.mayAccept(p, g, e); v != nil {
			return false, v
		}
	}
	if g == nil {
		return false, m.revive(p, s, at)
	}
	t, drift := g.ends-e.TTL, max(m.report.DriftPPM, p.header.DriftPPM)
	told, after := g.wasTold(t, s.attempts[e.Attempt%maxAttempts].index)
	switch was := &s.answered; {
	case e.Amount != g.amount || e.Window != g.window || !g.names(e):
		return false, refuse("Accept", "Content", "lease %d was accepted as %d credits of window %d; "+
			"it was granted otherwise", g.id, e.Amount, e.Window)
	case e.Life < 0 || e.Life > lifeOf(e.TTL, drift):
		return false, refuse("Accept", "Life", "lease %d has %d ns to live; of a TTL of %d, with "+
			"drifts of %d ppm, it may use %d", g.id, e.Life, e.TTL, drift, lifeOf(e.TTL, drift))
	case g.settlement() != nil:
		return false, g.spentLate("Accept")
	case !told:
		return true, nil
	case p.gap:
	case s.silent == e.Seq:
		return false, refuse("Accept", "Outstanding", "request %d of session %d is answered; it is "+
			"closed", e.Seq, s.id)
	case was.seq == e.Seq && (was.at != e.At || was.dated && was.t != t):
		return false, refuse("Accept", "Answer", "leases of one answer are taken at %d and %d, and "+
			"count from %d and %d", was.at, e.At, was.t, t)
	case e.At < s.attempts[e.Attempt%maxAttempts].at:
		return false, refuse("Accept", "Clock", "an answer is taken at %d, before its attempt was sent",
			e.At)
	case !after && t == m.T: // it may be told again at the same instant
		return true, nil
	case !after && (e.TTL > 0 || g.ends+m.horizon() > m.T): // nobody waits for the log so long
		return false, refuse("Accept", "Told", "no answer after its send told attempt %d that lease "+
			"%d has %d ns", e.Attempt, g.id, e.TTL)
	}
	again := s.answered.seq == e.Seq
	s.answered, s.looked = answer{e.Seq, e.Attempt, e.At, t, true}, e.At
	g.accepted, g.told, g.state = m.keepEvent(at), nil, leaseHeld
	g.ttl, g.life, g.read = e.TTL, e.Life, e.At
	if s.made(e) {
		g.start, g.started = s.attempts[e.Attempt%maxAttempts].at, true
		m.compareClocks(p, exchange{g.start, t, e.At})
		m.noteGrant(p, s, g.born, g.start, e.At)
	}
	s.held, s.firstLease = append(s.held, g), cmp.Or(s.firstLease, g.id)
	s.lastLease = max(s.lastLease, g.id)
	m.markRemovedDebts(s, g.limit, g.lastLimit)
	if g.slots == nil && g.timed == nil {
		s.hasTaken(g)
	}
	m.countAccept(s, g, e, again)
	return false, m.neverEarly(g)
}

// mayAccept are the guards of accept that rest on what the session did before: its request is
// outstanding, or was closed by this very answer. g is nil if it was forgotten.
func (s *session) mayAccept(p *process, g *lease, e *trace.Event) *Violation {
	if g == nil {
		for _, c := range s.charged {
			if c.id == e.Lease {
				g = c
			}
		}
	}
	was := &s.answered
	switch {
	case g != nil && g.seq != e.Seq:
		return refuse("Accept", "Request", "lease %d answers request %d, and was taken for request %d",
			g.id, g.seq, e.Seq)
	case g != nil && g.state != leaseOffered:
		return refuse("Accept", "Waits", "lease %d was accepted twice", g.id)
	case e.Seq < s.sent:
		return answeredLate(s, e)
	case was.seq == e.Seq && was.attempt != e.Attempt:
		return refuse("Accept", "Closes", "two attempts of request %d were accepted, %d and %d", e.Seq,
			was.attempt, e.Attempt)
	case p.gap, !s.made(e) && s.mayLackSend(e):
		return nil
	case !s.made(e):
		return refuse("Accept", "Sent", "attempt %d of request %d was answered, and was never sent, "+
			"or too long ago", e.Attempt, e.Seq)
	case g == nil && e.Seq >= s.decided:
		return refuse("Accept", "Request", "lease %d answers another request than %d", e.Lease, e.Seq)
	}
	return nil
}

// answeredLate is the violation of an answer to a request that is not the last one sent.
func answeredLate(s *session, e *trace.Event) *Violation {
	return refuse("Accept", "Latest", "request %d was answered after request %d was sent", e.Seq,
		s.sent)
}

// wasTold reports whether an answer told that the lease counts from t, and whether one did so after
// the log's entry index.
func (g *lease) wasTold(t int64, index uint64) (told, after bool) {
	told = g.untold
	for i := range g.told {
		if g.told[i].t == t {
			told, after = true, g.told[i].index > index
		}
	}
	return told, after || g.untold
}

// made reports whether the session remembers the attempt that e names.
func (s *session) made(e *trace.Event) bool {
	a := &s.attempts[e.Attempt%maxAttempts]
	return a.id == e.Attempt && a.seq == e.Seq
}

func (m *model) countAccept(s *session, g *lease, e *trace.Event, again bool) {
	switch {
	case again:
		m.counts.of(g.limit, acceptsCompanion, 1)
	case g.life == 0:
		m.counts.of(g.limit, acceptsOver, 1)
	case s.attempts[(e.Attempt-1)%maxAttempts].seq == e.Seq:
		m.counts.of(g.limit, acceptsRetry, 1)
	default:
		m.counts.of(g.limit, accepts, 1)
	}
}

// hasTaken notes that the session has a lease of this window: its leases of older ones are over.
func (s *session) hasTaken(g *lease) {
	l := g.limit.serial
	for i := range s.newest {
		if n := &s.newest[i]; n.limit == l {
			if g.window > n.window {
				n.window, n.at = g.window, s.answered.at
			}
			return
		}
	}
	if len(s.newest) == maxNewest {
		s.newest = append(s.newest[:0], s.newest[1:]...)
	}
	s.newest = append(s.newest, newest{l, g.window, s.answered.at})
}

// revive takes a lease that was forgotten: an answer that came a horizon after its window may be
// taken, and is worth nothing.
func (m *model) revive(p *process, s *session, at *Located) *Violation {
	e := &at.Event
	if s == nil {
		s = &session{id: e.Session, process: p}
	}
	if s.answered.seq != e.Seq {
		s.answered = answer{seq: e.Seq, attempt: e.Attempt, at: e.At}
	}
	for _, g := range s.returnable { // what its holder gives up is noted of the new one only
		g.revived = g.revived || g.id == e.Lease
	}
	s.live++
	m.leases[e.Lease] = &lease{id: e.Lease, session: s, seq: e.Seq, amount: e.Amount,
		window: e.Window, state: leaseHeld,
		leaseDetails: &leaseDetails{granted: m.keepEvent(at), accepted: m.keepEvent(at)}}
	m.counts.step(acceptsOver)
	return nil
}

// lifeOf is WindowLease!Life: floor(ttl q).
func lifeOf(ttl, drift int64) int64 {
	if ttl <= 0 {
		return 0
	}
	return scale(ttl, million-drift, million+drift)
}

// drop ignores an answer, since its request is closed (WindowLease!Answer, cli.st # "sent"; R9).
// By what it was closed, only a lease that was taken tells.
func (m *model) drop(p *process, at *Located) *Violation {
	e := &at.Event
	if e.Session == 0 { // an attempt of so long ago that the holder has forgotten whose
		m.counts.step(drops)
		m.counts.refused(droppedForgotten)
		return nil
	}
	s, v := m.speaker("Drop", p, at)
	if v != nil {
		return v
	}
	m.counts.step(drops)
	switch {
	case s == nil:
		m.counts.refused(droppedForgotten)
	case !p.gap && !s.made(e) && !s.isOpening(e.Seq) &&
		(!s.partial || s.sent != 0 && e.Seq >= s.opening):
		return refuse("Drop", "Sent", "attempt %d of request %d of session %d is answered, and was "+
			"not sent", e.Attempt, e.Seq, s.id)
	case e.Seq < s.sent:
		m.counts.refused(droppedOld)
	case s.answered.seq == e.Seq:
		m.counts.refused(droppedClosed)
	default: // closed without a lease
		s.silent = e.Seq
		m.counts.refused(droppedSilent)
	}
	return nil
}

func copyOf(at *Located) *Located {
	l := *at
	return &l
}
