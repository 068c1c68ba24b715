package twin

import (
	"cmp"
	"slices"

	"github.com/leased-io/leased/trace"
)

// decided are the guards that a grant and a denial have in common. It returns the session that
// asked and the limit that decided.
func (m *model) decided(action string, e *trace.Event) (*session, *limit, *Violation) {
	s := m.sessions[e.Session]
	switch {
	case s == nil || s.over:
		return nil, nil, refuse(action, "Session", "session %d asked and was answered, and is not open",
			e.Session)
	case s.serials != nil:
		return nil, nil, refuse(action, "Session", "session %d was answered, and is a parent session",
			e.Session)
	}
	l, v := m.limitFor(action, &s.owner, e)
	if v != nil {
		return nil, nil, v
	}
	return s, l, l.kind.present(m, e.Key)
}

// limitFor returns the limit of an event, if the event names the owner's account in that limit.
func (m *model) limitFor(action string, o *owner, e *trace.Event) (*limit, *Violation) {
	l := m.limits[e.Limit]
	if l == nil {
		return nil, refuse(action, "Limit", "limit %d is not in force", e.Limit)
	}
	if v := m.rolled(l); v != nil {
		return nil, v
	}
	if of, is := m.lapsed(l, e.Key); is {
		return nil, refuse(action, "Lapsed", "limit %d was overridden for key %q until %d, and "+
			"is so at %d", l.serial, of, l.lapses[of], m.T)
	}
	if want, ok := m.families.key(*o, l.budget); !ok || e.Key != want {
		return nil, refuse(action, "Account", "a request of budget %s, key %q, was answered for "+
			"budget %s, key %q", o.budget, o.key, l.budget, e.Key)
	}
	return l, nil
}

// wasSent checks that a decided request was sent: the specification proposes a command only if its
// attempt is not idle (WindowLease!Propose).
func (m *model) wasSent(action string, s *session, at *Located) *Violation {
	seq := at.Event.Seq
	if s.process == nil {
		s.early = max(s.early, seq)
		return nil
	}
	if !s.process.tellsAll() || seq <= s.sent || s.mayPrecedeFile(seq) {
		return nil
	}
	return m.silent(s, refuse(action, "Sent", "request %d of session %d was not sent; the last one "+
		"is %d", seq, s.id, s.sent), at)
}

// grant charges a lease to an account (WindowLease!Commit, "reserve", not a duplicate). A request
// of several limits has several grants, in a row.
func (m *model) grant(at *Located) *Violation {
	e := &at.Event
	s, l, v := m.decided("Grant", e)
	if v != nil {
		return v
	}
	companion := m.entry.granting == s && e.Seq == s.decided
	switch {
	case e.Lease <= m.lastLease:
		return refuse("Grant", "Unused", "lease %d was granted after lease %d", e.Lease, m.lastLease)
	case !companion && e.Seq <= s.decided:
		return refuse("Grant", "Once", "request %d of session %d was charged after request %d was "+
			"decided", e.Seq, s.id, s.decided)
	case companion && slices.ContainsFunc(s.charged, func(g *lease) bool {
		return g.limit == l
	}):
		return refuse("Grant", "Companion", "request %d of session %d was charged twice to limit %d",
			e.Seq, s.id, l.serial)
	}
	if v := m.mayGrantNow(l, e); v != nil {
		return v
	}
	from, v := m.keeps(l, s, at)
	if v != nil {
		return v
	}
	if v := l.hasLeft(e); v != nil {
		return v
	}
	if e.Lease != m.lastLease+1 {
		return refuse("Grant", "Next", "lease %d is granted after lease %d", e.Lease, m.lastLease)
	}
	if v := cmp.Or(l.creditedOnce("Grant", e.Key), m.repaysFirst(s, l, at)); v != nil {
		return v
	}
	if v := m.wasSent("Grant", s, at); v != nil {
		return v
	}
	if s.tells() && e.Seq < s.sent && !m.mayHaveLeft(s, e.Seq) {
		return m.outstanding(s, e)
	}
	left := l.kind.left(e.Key)
	taken := m.charge(s, l, from, at, companion)
	switch {
	case companion:
		taken = grantsCompanion
	case taken == grants && e.Amount-e.Kept == max(0, left):
		taken = grantsLast
	}
	m.counts.of(l, taken, 1)
	m.entry.granting = s
	return nil
}

// mayGrantNow has the guards for the window and the duration of a new lease.
func (m *model) mayGrantNow(l *limit, e *trace.Event) *Violation {
	switch lasts := m.mayLast(l, e); {
	case e.Window != l.number:
		return refuse("Grant", "Window", "a lease of window %d was granted at %d, in window %d",
			e.Window, m.T, l.number)
	case l.staleAt() <= m.T && !m.upgrading():
		return refuse("Grant", "Stale", "a lease of window %d was granted at %d; with the announced "+
			"leap, that window ended at %d", e.Window, m.T, l.staleAt())
	case lasts != nil:
		return lasts
	case l.start() < l.heirs:
		return refuse("Grant", "Heir", "a lease of window %d was granted, which began at %d; those of "+
			"the old cluster count until %d", e.Window, l.start(), l.heirs)
	}
	return nil
}

// hasLeft has the guards for the amount of a new lease.
func (l *limit) hasLeft(e *trace.Event) *Violation {
	switch left := l.kind.left(e.Key); {
	case l.blocks(e.Key) && e.Amount > e.Kept:
		return refuse("Grant", "Blocked", "%d credits were granted to key %q, which limit %d blocks",
			e.Amount-e.Kept, e.Key, l.serial)
	case l.empty():
		return refuse("Grant", "Empty", "%d credits were granted; limit %d is empty before %d",
			e.Amount, l.serial, l.opens())
	case e.Amount < 1 || e.Amount > e.Kept && e.Amount-e.Kept > left:
		return refuse("Grant", l.kind.rules().left,
			"%d credits were granted; limit %d of %d has %d left",
			e.Amount, l.serial, l.amountOf(e.Key), max(0, left))
	case e.Amount > e.Kept && e.Amount-e.Kept > left-l.parts.reservedAt(l.m.T):
		return refuse("Grant", "Parts", "%d credits were granted; limit %d has %d left, and %d are "+
			"reserved for parts", e.Amount, l.serial, left, l.parts.reservedAt(l.m.T))
	}
	return nil
}

// outstanding is the violation of a request that was charged after its holder had gone on from it,
// without a lease. If the holder waits to take its answer now, that is the fault.
func (m *model) outstanding(s *session, e *trace.Event) *Violation {
	if head := &s.process.head; s.process.waiting && head.Event.Kind == trace.KindAccept &&
		head.Event.Session == s.id && head.Event.Seq < s.sent {
		return m.shown(answeredLate(s, &head.Event), head)
	}
	return refuse("Grant", "Outstanding", "request %d of session %d is charged; its holder, which "+
		"never took a lease of it, has gone on to request %d", e.Seq, s.id, s.sent)
}

// charge puts a lease into the tables, and returns the step that its grant is.
func (m *model) charge(s *session, l *limit, from *lease, at *Located, companion bool) step {
	e := &at.Event
	m.lastLease = e.Lease
	m.maxGrant.amount, m.maxGrant.life = max(m.maxGrant.amount, e.Amount), max(m.maxGrant.life, e.TTL)
	if !companion {
		s.decided, s.charged, s.round = e.Seq, s.charged[:0], 0
	}
	g := m.newLease(e.Lease, s, l, at)
	g.seq, g.told = e.Seq, []told{{m.T, m.index}}
	l.lastExpiry = max(l.lastExpiry, e.Until)
	s.charged = append(s.charged, g)
	if len(s.leases) > 2*s.live {
		s.leases = slices.DeleteFunc(s.leases, func(g *lease) bool { return g.forgotten })
	}
	s.leases = append(s.leases, g)
	m.addReturnable(s, g)
	m.report.Grants++
	return m.book(g, from)
}

// newLease adds the lease of a grant, or of a direct charge, to its session and its window.
func (m *model) newLease(id uint64, s *session, l *limit, at *Located) *lease {
	e := &at.Event
	a := l.account(e.Key)
	g := &lease{id: id, session: s, limit: l, key: a.key, account: a, amount: e.Amount,
		rest: e.Amount, window: e.Window, ends: m.T + e.TTL,
		leaseDetails: &leaseDetails{lastLimit: m.lastLimit, bound: l.leaseBound(e.Key),
			granted: m.keepEvent(at), born: m.entry.now()}}
	m.leases[id] = g
	if e.Timed {
		m.beginTimed(g)
	} else {
		a.charge(e.Amount)
	}
	a.window.leases = append(a.window.leases, g)
	s.live++
	m.folding.added++
	return g
}

// book charges a new lease to its account, and returns the step that its grant is.
func (m *model) book(g, from *lease) step {
	a, l := g.account, g.limit
	taken := l.kind.charge(m, g, from)
	a.live++
	a.tally.Leases++
	a.tally.Granted += g.amount
	a.raiseWindowBound(g)
	m.report.Granted += g.amount
	return taken
}

// isOver reports whether the log takes back nothing of the lease any more at t.
func (g *lease) isOver(t int64) bool {
	switch {
	case g.timed != nil && g.limit.name == KindSliding && !g.limit.gone:
		return g.ends+g.limit.kind.memory(0) <= t
	case g.slots != nil, g.timed != nil:
		return g.ends <= t
	case g.account == nil:
		return true
	}
	return g.account.window.closed != nil && !g.late()
}

// replay answers a decided request again (WindowLease!Commit, IsDup; R8): all of its leases in
// their order, with what is left of them. The network may have made the copy.
func (m *model) replay(e *trace.Event) *Violation {
	m.report.Replays++
	s := m.sessions[e.Session]
	if s != nil && e.Lease <= m.start.at.Event.Lease && e.Seq == s.decided && e.Seq == s.priorSeq {
		return m.replayPrior(e)
	}
	if s == nil || s.over || e.Seq != s.decided ||
		!slices.ContainsFunc(s.charged, func(g *lease) bool { return g.id == e.Lease }) {
		return refuse("Replay", "IsDup", "lease %d was told again as the answer to request %d of "+
			"session %d, which was not charged for it", e.Lease, e.Seq, e.Session)
	}
	g := s.charged[s.round]
	if e.Lease != g.id {
		return refuse("Replay", "Same", "a retry was told lease %d, in the place of lease %d", e.Lease,
			g.id)
	}
	left := g.ends - m.T
	switch {
	case e.TTL != left:
		return refuse("Replay", "Ttl", "the lease was told %d ns again; from %d to its end it has %d",
			e.TTL, m.T, left)
	case e.Amount != g.amount || e.Window != g.window || !g.names(e):
		return refuse("Replay", "Content", "lease %d of %d in window %d was told again as %d in %d",
			g.id, g.amount, g.window, e.Amount, e.Window)
	}
	if s.round++; s.round == len(s.charged) {
		s.round, m.entry.replaying = 0, nil
	} else {
		m.entry.replaying = s
	}
	if n := len(g.told); g.state == leaseOffered && !g.forgotten {
		switch {
		case g.told[n-1].t == m.T:
			g.told[n-1].index = m.index
		case n < maxTold:
			g.told = append(g.told, told{m.T, m.index})
		default:
			g.untold = true
		}
	}
	if left > 0 {
		m.counts.of(g.limit, replays, 1)
	} else {
		m.counts.of(g.limit, replaysOver, 1)
	}
	return nil
}

// allTold is the violation of a retry that was told some leases of its answer.
func (s *session) allTold() *Violation {
	return refuse("Replay", "All", "a retry of request %d of session %d was told %d of %d leases",
		s.decided, s.id, s.round, len(s.charged))
}
