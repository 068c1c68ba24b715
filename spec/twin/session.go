package twin

import (
	"slices"

	"github.com/leased-io/leased/trace"
)

// session is one incarnation of a holder, from both sides.
type session struct {
	id     uint64
	owner  owner
	over   bool  // it ended in the log
	closed bool  // by its holder
	forget int64 // cluster time from which it is forgotten, if over
	live   int   // leases not forgotten
	// homeless: a limit of its budget was removed since, so that requests may have been
	// answered by there being no budget, which leaves no mark.
	homeless bool
	line     *line // what it draws on, to be judged when it was closed; nil: not judged

	// A session that stands for a reservation is over at until, at most, and is charged in the entry
	// in which it was opened. One that stands for what an account owes has that in owes.
	until   int64
	opened  uint64
	pledges []pledge
	owes    accountOf

	// A parent session has serials. A child session has opening, the request that opened it.
	serials *serials
	opening uint64

	batches batches                  // of direct decisions
	parts   map[uint64]*sessionParts // by limit

	// The log's side (WindowLease: tab): its last decided request, the leases that it was charged
	// for (none: it was denied), how many of these were told in the replay that is under way, and
	// the leases that it may still return, oldest first.
	decided    uint64
	charged    []*lease
	round      int
	returnable []*lease

	// The holder's side (WindowLease: cli): the process that it lives in; the latest request that
	// was decided before that recorded anything of it; the request and the attempt that were sent
	// last; the attempts, by their numbers modulo maxAttempts; and the answer that was taken last.
	process       *process
	early         uint64
	sent, attempt uint64
	firstSent     int64 // when request sent was first sent
	attempts      [maxAttempts]attempt
	answered      answer
	silent        uint64 // the latest request that was closed with no lease taken
	// denied has the requests that were closed by a denial, if the holder recordsDenials.
	denied         []seqRange
	recordsDenials bool

	requests   requestCounter
	mode       knownMode // of its budget
	lastDenied deniedRequest

	// partial says that the model or the file lacks the session's first events: see late.go. Its
	// opening is then the first request that the file has, and firstLease the first acceptance.
	partial    bool
	firstLease uint64
	openTime   openTime
	// lastLease is the newest lease that the holder has accepted.
	lastLease uint64
	// priorSeq and priorSerial are the last request and the last stale batch at the checkpoint.
	// priorParts says that the holder has accepted parts from such a request.
	priorSeq, priorSerial uint64
	priorParts            bool

	newest  []newest
	settled []settlement // of the log
	leases  []*lease     // granted to it, and perhaps forgotten
	last    int64        // the instant of its last event
	looked  int64        // when its holder last sent or took anything
	held    []*lease     // taken, and not over when last looked through
	folded  []*foldedCharges
	debts   map[debtor]debt
}

// attempt is one send of a request.
type attempt struct {
	id, seq uint64
	at      int64
	line    int    // of its file
	index   uint64 // of the log, no earlier than which it was sent
}

// answer is what closed a request.
type answer struct {
	seq, attempt uint64
	at           int64 // on the holder's clock
	t            int64 // the cluster time that its TTLs count from, if dated
	dated        bool  // false: only leases that were forgotten were taken of it
}

// newest is the newest window of a limit that a session took a lease of, and when it first did.
type newest struct {
	limit      uint64
	window, at int64
}

// tells reports whether the session's process is known, and what it did not record so far did
// not happen.
func (s *session) tells() bool {
	return s.process != nil && s.process.tellsAll() &&
		(!s.partial || s.sent > 0 && s.decided >= s.opening)
}

// lastSend returns the event of the last attempt, or none.
func (s *session) lastSend() Located {
	a := &s.attempts[s.attempt%maxAttempts]
	return Located{s.process.Name(), a.line, trace.Event{Kind: trace.KindSend, At: a.at,
		Session: s.id, Seq: a.seq, Attempt: a.id}}
}

// openSession starts a session, on a budget that is there.
func (m *model) openSession(at *Located) *Violation {
	e := &at.Event
	o := m.families.opener(e)
	key, ok := m.families.key(o, e.Budget)
	switch {
	case e.Session <= m.lastSession:
		return refuse("OpenSession", "Unused", "session %d was opened after session %d", e.Session,
			m.lastSession)
	case !e.IsParent && (!ok || key != e.Key):
		return refuse("OpenSession", "Key",
			"session %d was opened for key %q of budget %s; its labels make %q",
			e.Session, e.Key, e.Budget, key)
	case e.Session != m.lastSession+1:
		return refuse("OpenSession", "Next", "session %d is opened after session %d", e.Session,
			m.lastSession)
	case e.OK != (m.budgets[e.Budget] == 0):
		return refuse("OpenSession", "Budget", "session %d is opened on budget %s, which has %d "+
			"limits; that it may be one without limits: %t",
			e.Session, e.Budget, m.budgets[e.Budget], e.OK)
	}
	m.lastSession = e.Session
	s := &session{id: e.Session, owner: o, until: e.Until, opened: m.index, openTime: m.openTime()}
	var v *Violation
	switch {
	case e.ParentSession != 0:
		v = m.openChild(s, e)
	case e.IsParent:
		s.serials = &serials{children: make(map[uint64]uint64)}
	case e.Limit != 0:
		v = m.opensDebtor(s, e.Limit, e.Key)
	}
	if v != nil {
		return v
	}
	s.line = m.lineOf(s, at)
	m.sessions[e.Session] = s
	m.report.Sessions++
	m.noteSessionFeatures(s)
	m.counts.step(opensSession)
	return nil
}

// endSession is a session that its holder has closed, or that was idle for too long. What its
// leases hold counts as spent.
func (m *model) endSession(e *trace.Event) *Violation {
	s := m.sessions[e.Session]
	if s == nil || s.over {
		return refuse("EndSession", "Open", "session %d ended, and was not open", e.Session)
	}
	if v := m.endsReservation(s, e.OK); v != nil {
		return v
	}
	s.over, s.closed, s.forget, s.returnable = true, e.OK, m.T+m.horizon(), nil
	m.ended = append(m.ended, s)
	m.folding.added++
	if !e.OK {
		s.line = nil // what it admitted last may not be told
		m.counts.step(forgetsSession)
		return nil
	}
	m.counts.step(endsSession)
	for _, sp := range s.parts {
		delete(sp.limit.parts.reserved, s.id)
	}
	// A file that is at its end before the log has told all that it ever will.
	if p := s.process; p != nil && p.eof && p.tellsAll() {
		for _, g := range s.held {
			if g.state != leaseGone {
				return neverOver(g)
			}
		}
	}
	return nil
}

// A holder says of each lease that it is over, even if it has nothing left to lose. It does so
// lazily: not at the end of the lease's life, but when it next looks. It has surely looked when it
// asks for something new, and when it is closed.

// endsTold checks, when a session asks for something new, that its holder has told the end of each
// lease whose life was over when the session last sent or took anything: it has looked since. Those
// that can be refunded late go on while reservations may give something back.
func (s *session) endsTold(p *process, at *Located) *Violation {
	s.held = slices.DeleteFunc(s.held, func(g *lease) bool { return g.state == leaseGone })
	if p.gap {
		return nil
	}
	for _, g := range s.held {
		if len(g.reserved) > 0 && g.limit != nil && g.refundsLate() {
			continue
		}
		if g.started && s.looked-g.start >= g.life {
			return violated(Books, []Located{*at, g.accepted.located(), g.granted.located()},
				"lease %d was over %d ns after its attempt was sent, and %d ns later its holder "+
					"had not said so", g.id, g.life, s.looked-g.start-g.life)
		}
	}
	return nil
}

// refundsLate reports whether a reservation may be refunded after its lease's life. A sliding limit
// still counts the credits then, and so does a fixed window whose lease a regional holder ended.
func (g *lease) refundsLate() bool {
	const shortestRegionalWindow = 3600 * nanos
	l := g.limit
	return l.name == KindSliding || l.name == KindWindow && l.m.version >= extendsLeases &&
		l.per >= shortestRegionalWindow && g.life <= longestExtended
}

// ends is a process whose file is at its end: its leases are over, and if it is complete, it has
// told the end of each lease of a session that was closed.
func (m *model) ends(p *process) *Violation {
	if !p.ended && !p.skipped {
		m.counts.step(crashes)
	}
	if !p.ended {
		if v := m.discountOpenReservations(p); v != nil {
			return v
		}
	}
	if p.tellsAll() {
		for _, g := range m.leasesOf(func(g *lease) bool {
			return g.state == leaseHeld && g.session.process == p && g.session.closed
		}) {
			return neverOver(g)
		}
	}
	for _, g := range m.leasesOf(func(g *lease) bool {
		return g.state != leaseOffered && g.session.process == p &&
			(g.limit == nil || g.isClosed()) && (g.slots == nil || g.slots.out == 0)
	}) {
		m.forget(g)
	}
	return nil
}

func neverOver(g *lease) *Violation {
	return violated(Books, []Located{g.accepted.located(), g.granted.located()},
		"session %d was closed, and its holder never said that lease %d is over", g.session.id, g.id)
}
