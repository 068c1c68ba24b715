package twin

import "math"

// The bounds that span several leases are judged on one time axis. If all recorders share a clock,
// the axis is that clock. Otherwise it is cluster time, plus the stalls that clients have revealed,
// and this file places the clients' events on it by causal order and elapsed time:
//
//   - A response is stamped before its client accepts it. An event that the client records d after
//     the acceptance is placed d after the response's cluster time.
//   - The log ends a charge early only at the client's request. Whatever the client did with the
//     lease precedes that entry, and is moved back to it if it was placed later.
//
// An admission is thus placed between its grant and the end of its charge. The protocol charges a
// lease to every instant in between, so a correct run satisfies the bounds on this axis exactly,
// with no slack. drift.go checks that cluster time does not outrun real time.

// oneClock reports whether all recorders read the same clock, which is then the time axis.
func (m *model) oneClock() bool { return len(m.clocks) == 1 }

// axisSlack returns by how much two instants on the axis may be out of order.
func (m *model) axisSlack() int64 {
	if m.oneClock() {
		return m.slack()
	}
	return 0
}

// instantOf returns the instant on the axis by which an entry was stamped.
func (m *model) instantOf(entry *moment) int64 {
	if m.oneClock() {
		return entry.after[0].at
	}
	return entry.t + entry.stalled
}

// now returns the instant on the axis by which the current entry was stamped.
func (m *model) now() int64 { return m.instantOf(m.entry.now()) }

// stampedBetween returns the interval of the axis in which the current entry was stamped. On a
// shared clock it is unbounded in the past if the proposal is not recorded.
func (m *model) stampedBetween() (from, to int64) {
	switch to = m.now(); {
	case !m.oneClock():
		return to, to
	case m.entry.proposal.Line > 0:
		return m.entry.proposal.Event.First, to
	}
	return math.MinInt64, to
}

// place returns the interval of the axis in which the holder of g read its clock at reading. That
// is a single instant unless the request for the lease is not recorded.
func (m *model) place(g *lease, reading int64) (earliest, latest int64) {
	if m.oneClock() {
		return reading, reading
	}
	end := g.ends + g.born.stalled - 1
	if !g.started && g.direct == nil {
		return min(g.born.t, g.ends-g.granted.ttl) + g.born.stalled, end
	}
	at := min(g.answeredAt()+g.born.stalled+reading-g.accepted.at, end)
	return at, at
}

// answeredAt returns the cluster time of the response that the holder of g accepted.
func (g *lease) answeredAt() int64 {
	if g.direct != nil {
		return g.born.t + g.accepted.elapsed
	}
	return g.ends - g.accepted.ttl
}

// placeAdmission returns an admission on g, with its interval on the axis.
func (m *model) placeAdmission(g *lease, at *Located) spend {
	e := &at.Event
	s := spend{n: e.N, bound: g.bound, session: g.session.id, reading: e.First,
		openReservation: e.Reservation}
	s.first, _ = m.place(g, e.First)
	_, s.last = m.place(g, e.Last)
	return s
}

// placeBeforeEntry moves all that the holder did with g to the current entry at the latest, because
// that entry ends the lease at the holder's request.
func (m *model) placeBeforeEntry(g *lease) {
	if m.oneClock() || g.slots != nil && g.slots.judged {
		return
	}
	now := m.now()
	if g.slots != nil {
		g.slots.giveUpBy(now)
		g.slots.endsBy = min(g.slots.endsBy, now)
		return
	}
	lists := [][]spend{g.account.spent, g.ahead, nil}
	if r := g.limit.retired; r != nil {
		lists[2] = r.spent[g.key]
	}
	for _, list := range lists {
		for i := range list {
			if s := &list[i]; s.session == g.session.id {
				s.first, s.last = min(s.first, now), min(s.last, now)
			}
		}
	}
}

// placeReturn moves the slots that the holder of g has given up to the current entry at the latest,
// because that entry frees them. If the holder's file lacks that event, the entry stands for it. On
// a shared clock that is only necessary if the holder has died.
func (m *model) placeReturn(g *lease) {
	if p := g.session.process; m.oneClock() && (p == nil || !p.eof || p.ended) {
		return
	}
	if n := g.returned - g.slots.giveUpBy(m.now()); n > 0 {
		g.slots.gaveUp = append(g.slots.gaveUp, less{m.now(), n})
	}
}

// giveUpBy moves the slots that were given up to an instant at the latest, and returns their sum.
func (s *slots) giveUpBy(instant int64) (n int64) {
	for i := range s.gaveUp {
		s.gaveUp[i].at, n = min(s.gaveUp[i].at, instant), n+s.gaveUp[i].n
	}
	return n
}

// placeBelief returns from when until when the holder of g believed that it held the slots. The
// interval is empty if that is unknown.
func (m *model) placeBelief(g *lease) (from, until int64) {
	reading, known := g.believedUntil()
	if !known {
		return 0, 0
	}
	_, from = m.place(g, g.accepted.at)
	if next := g.slots.next; !m.oneClock() && next != nil && next.started && g.session.tells() {
		// The holder's own clock shows whether it kept g beside the renewal.
		nextUntil, _ := next.believedUntil()
		if both := min(reading, nextUntil) - m.slack(); both > next.accepted.at {
			until, _ = m.place(next, both)
			return from, min(until, next.slots.endsBy)
		}
	}
	until, _ = m.place(g, reading)
	return from, min(until-m.axisSlack(), g.slots.endsBy)
}

// A holder reuses its parts by its own clock, also in time that cluster time loses at an election.
// Its admissions therefore keep their distances on the axis, across renewals, and the log is
// delayed where its entries would otherwise precede the requests that they answer.

// placeParts returns the instant on the axis at which a holder of parts read its clock.
func (h *partsHolder) placeParts(reading int64) int64 { return reading + h.axisOffset }

// stallUntilSent delays the log so that cluster time t is not before a holder's reading.
func (m *model) stallUntilSent(h *partsHolder, reading, t int64) {
	if h.placed {
		m.stalled = max(m.stalled, h.placeParts(reading)-t)
	}
}

// placeAcceptance advances a holder of parts so that its reading is not before a response that was
// stamped at an instant of the axis.
func (m *model) placeAcceptance(h *partsHolder, reading, stamped int64) {
	if !m.oneClock() && (!h.placed || h.placeParts(reading) < stamped) {
		h.axisOffset, h.placed = stamped-reading, true
	}
}
