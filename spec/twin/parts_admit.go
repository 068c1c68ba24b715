package twin

import "github.com/leased-io/leased/trace"

// clockRounding is by how many nanoseconds the conversion of two readings to the trace's clock may
// shorten the time between them.
const clockRounding = 2

// admitParts spends parts between two readings of their holder's clock (P2, P3).
func (m *model) admitParts(p *process, s *session, sp *sessionParts, at *Located) *Violation {
	e := &at.Event
	if e.N < 1 || e.N > mostCredits || e.Count < 0 || e.First > e.Last {
		return refuse("AdmitParts", "Some", "%d parts were spent in %d admissions from %d to %d", e.N,
			e.Count, e.First, e.Last)
	}
	m.report.Credits += e.N
	m.report.PartsCredits += e.N
	m.report.Admissions += admissionCount(e)
	if s != nil {
		m.report.Requests += s.requests.add(e.Limit, e)
	}
	if p.gap { // a lease or a refund may be lost
		return nil
	}
	if sp == nil || sp.holder.size == 0 {
		return refuse("AdmitParts", "Held", "session %d spends parts of limit %d, and holds none",
			e.Session, e.Limit)
	}
	h := &sp.holder
	switch {
	case e.Last-h.start >= h.life:
		return refuse("AdmitParts", "Life", "parts were spent %d ns after their attempt was sent; "+
			"their lifetime was %d", e.Last-h.start, h.life)
	case e.First < h.read:
		return refuse("AdmitParts", "Clock", "parts are spent from %d to %d; their holder had read %d",
			e.First, e.Last, h.read)
	}
	if v := sp.mayReuse(e); v != nil {
		return v
	}
	if m.provenLate(p, h.answeredAt, h.accepted.t+h.accepted.at.Event.TTL, e.Last) {
		return violated(NoCarryOver, []Located{*at, h.accepted.at},
			"parts were spent after their lease's end, as a later response to their process shows")
	}
	if v := m.inWindow(&h.accepted.lease.term, at, p.clock, h.accepted.t); v != nil {
		return v
	}
	sp.addSpend(s, at)
	if e.OK {
		return m.reduceDebt(s, sp.limit, e.N)
	}
	return s.owesNothing(sp.limit, e)
}

// mayReuse checks that the period that ends with an admission has no more admissions than the parts
// that are held, or were released in it (P2). The holder's margin for drift is not required, since
// the trace's clock may be real time.
func (sp *sessionParts) mayReuse(e *trace.Event) *Violation {
	h := &sp.holder
	period := h.accepted.lease.period
	sp.forgetSpends(e.Last - period + clockRounding)
	rounds := 1 + (e.Last-e.First)/period
	switch n := (e.N + rounds - 1) / rounds; {
	case n > h.size:
		return refuse("AdmitParts", "Held",
			"session %d spends %d parts of limit %d at once, and holds %d", e.Session, n, e.Limit, h.size)
	case h.recentSum+n > h.size+h.released.sum:
		return refuse("AdmitParts", "Reuse",
			"session %d spends %d parts within %d ns; it holds %d, and released %d in that time",
			e.Session, h.recentSum+n, period, h.size, h.released.sum)
	}
	return nil
}

// addSpend remembers an admission for the checks of reuse and of the limit's bound.
func (sp *sessionParts) addSpend(holder *session, at *Located) {
	e, h := &at.Event, &sp.holder
	s := &partsSpend{holder: holder, line: at.Line, recorded: e.At, reservation: e.Reservation}
	s.spend = spend{first: h.placeParts(e.First), last: h.placeParts(e.Last), n: e.N,
		bound: h.accepted.bound, reading: e.First}
	h.recent, h.recentSum, h.read = append(h.recent, s), h.recentSum+e.N, e.Last
	if w := sp.limit.parts.watch; w != nil {
		w.deferred.spends = append(w.deferred.spends, s)
	}
	if s.refundable = e.Reservation != 0; !s.refundable {
		sp.settleSpend(s)
		return
	}
	if h.reserved == nil {
		h.reserved = make(map[uint64]*partsSpend)
	}
	h.reserved[e.Reservation] = s
}

// settleSpend notes that no refund can free the parts of an admission any more.
func (sp *sessionParts) settleSpend(s *partsSpend) {
	s.refundable = false
	delete(sp.holder.reserved, s.reservation)
	if l := sp.limit; l.retired != nil {
		l.retired.inheritSpend(s)
	}
}

// forgetSpends forgets the admissions and releases up to an instant.
func (sp *sessionParts) forgetSpends(until int64) {
	h := &sp.holder
	h.released.drop(until)
	for len(h.recent) > 0 && h.recent[0].reading <= until {
		s := h.recent[0]
		h.recent, h.recentSum = h.recent[1:], h.recentSum-s.n
		if s.refundable {
			h.forgotten = max(h.forgotten, s.reservation)
			sp.settleSpend(s)
		}
	}
}

// refundParts settles a reservation. Its unused parts are free again, unless they already are.
func (m *model) refundParts(p *process, sp *sessionParts, e *trace.Event) *Violation {
	if sp != nil && !p.gap {
		h := &sp.holder
		switch s := h.reserved[e.Reservation]; {
		case s == nil && e.Reservation > h.forgotten && !sp.partial:
			return refuse("RefundParts", "Reserved",
				"reservation %d is refunded %d parts; it took none, or was settled before",
				e.Reservation, e.N)
		case s == nil:
		case e.N < 0 || e.N > s.n:
			return refuse("RefundParts", "Amount", "reservation %d is refunded %d parts; it took %d",
				e.Reservation, e.N, s.n)
		default:
			s.n, h.recentSum = s.n-e.N, h.recentSum-e.N
			sp.settleSpend(s)
		}
	}
	n := max(0, min(e.N, m.report.PartsCredits))
	m.report.Credits -= n
	m.report.PartsCredits -= n
	return nil
}
