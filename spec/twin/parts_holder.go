package twin

import "github.com/leased-io/leased/trace"

// partsHolder is a limiter's side of its parts of one limit.
type partsHolder struct {
	// size is how many parts it holds, and sizeAtSend how many it held at its latest send.
	size, sizeAtSend int64
	// accepted is the answer that it took last. It may use it for life, counted from start.
	accepted    partsAnswer
	start, life int64
	answeredAt  int64 // the cluster time of that response, which may be a replay
	read        int64 // the latest reading of its clock
	releasedAt  int64 // the reading at its latest release
	// awaitsReplay says that its acceptance has waited for the entry that answered a retry.
	awaitsReplay bool
	// axisOffset converts its readings to the time axis. placed says that a response has set it.
	axisOffset int64
	placed     bool

	// recent are the admissions of the last period, oldest first, and recentSum their credits less
	// refunds. released has the parts that it gave up in that period.
	recent    []*partsSpend
	recentSum int64
	released  expiries
	// reserved has the open reservations among recent. Those up to forgotten may be older.
	reserved  map[uint64]*partsSpend
	forgotten uint64
}

// happensToParts is happens for a limiter's events of parts.
func (c *checker) happensToParts(p *process, at *Located) (blocked bool, err error) {
	e := &at.Event
	if e.Session > c.lastSession {
		c.awaitSession[e.Session] = append(c.awaitSession[e.Session], p)
		return true, nil
	}
	s, v := c.speaker("HoldParts", p, at)
	var sp *sessionParts
	if s != nil {
		sp = s.parts[e.Limit]
	}
	switch {
	case v != nil:
	case e.Kind == trace.KindPartsAdmit:
		v = c.admitParts(p, s, sp, at)
	case e.Kind == trace.KindPartsRefund:
		v = c.refundParts(p, sp, e)
	case s == nil || p.gap: // the session ended long ago, or what it holds is unknown
	case e.Kind == trace.KindPartsAccept && e.Amount != 0:
		blocked, v = c.acceptParts(s, sp, e)
	case sp == nil:
	case e.Kept < 0 || e.Kept > sp.holder.size:
		v = refuse("HoldParts", "Kept", "session %d keeps %d parts, and held %d", s.id, e.Kept,
			sp.holder.size)
	default:
		sp.holder.keep(e.Kept, e.At)
		sp.holder.releasedAt = e.At
	}
	if v != nil {
		return false, c.shown(v, at)
	}
	if blocked {
		c.awaitEntry = append(c.awaitEntry, p)
	}
	return blocked, nil
}

// keep leaves the holder n of its earlier parts. That is more than it has if its lease ended while
// the request that renewed it was in flight: those parts were not released after all.
func (h *partsHolder) keep(n, at int64) {
	h.released.add(at, max(0, h.size-n))
	for back := n - h.size; back > 0 && h.released.sum > 0; {
		last := h.released.list[len(h.released.list)-1]
		h.released.add(last.at, -min(back, last.n))
		back -= last.n
	}
	h.size = n
}

// acceptParts takes a lease of parts (R5 to R7, R9). It reports true, having done nothing, if the
// answer is in a later entry of the log.
func (m *model) acceptParts(s *session, sp *sessionParts, e *trace.Event) (bool, *Violation) {
	switch {
	case e.Seq < s.sent || s.answered.seq == e.Seq && s.answered.attempt != e.Attempt ||
		sp != nil && e.Seq <= sp.holder.accepted.at.Event.Seq:
		return false, refuse("AcceptParts", "Closes", "attempt %d of request %d is accepted after the "+
			"request was closed", e.Attempt, e.Seq)
	case !s.made(e):
		return false, refuse("AcceptParts", "Sent", "attempt %d of request %d was answered, and was "+
			"never sent, or too long ago", e.Attempt, e.Seq)
	case sp == nil || sp.answer.at.Event.Seq < e.Seq:
		return true, nil
	}
	h, granted, sent := &sp.holder, &sp.answer.at.Event, &s.attempts[e.Attempt%maxAttempts]
	switch life := lifeOf(e.TTL, max(m.report.DriftPPM, s.process.header.DriftPPM)); {
	case e.Seq != granted.Seq || e.Amount != granted.Amount || e.Per != granted.Per ||
		e.TTL > granted.TTL:
		return false, refuse("AcceptParts", "Content", "%d parts per %d ns are accepted for %d ns; "+
			"request %d got %d per %d ns for %d ns", e.Amount, e.Per, e.TTL, granted.Seq, granted.Amount,
			granted.Per, granted.TTL)
	case e.Life < 0 || e.Life > life:
		return false, refuse("AcceptParts", "Life", "parts have a lifetime of %d ns; a TTL of %d ns "+
			"allows %d", e.Life, e.TTL, life)
	}
	// A replay has no event, but the TTL must count from an entry that came after the send.
	t := sp.answer.t + granted.TTL - e.TTL
	switch {
	case e.TTL <= 0:
	case t > m.T,
		t == m.T && !m.mayFollow(&response{t, m.index, m.entry.now()}, sent, s.process.clock):
		h.awaitsReplay = true
		return true, nil
	case t < m.T && h.awaitsReplay:
		return false, refuse("AcceptParts", "Told", "no entry after the send of attempt %d left its "+
			"parts a TTL of %d ns", e.Attempt, e.TTL)
	case sp.limit.gone && t > sp.limit.parts.edited: // cluster time may have stood still meanwhile
		return false, refuse("AcceptParts", "Retired",
			"parts of limit %d get a new lifetime after the limit was removed", e.Limit)
	}
	if h.keep(granted.Kept, e.At); granted.Kept == 0 { // all parts are new, and so may the period be
		sp.forgetSpends(e.At)
	}
	sp.partial = s.partial
	h.size, h.accepted, h.awaitsReplay = e.Amount, sp.answer, false
	h.start, h.life, h.read, h.answeredAt = sent.at, e.Life, e.At, t
	if e.TTL > 0 {
		m.stallUntilSent(h, sent.at, t)
		m.placeAcceptance(h, e.At, t+sp.answer.stalled)
		m.compareClocks(s.process, exchange{sent.at, t, e.At})
	}
	m.markRemovedDebts(s, sp.limit, sp.answer.lastLimit)
	return false, nil
}
