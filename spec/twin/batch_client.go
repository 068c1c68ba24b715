package twin

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/leased-io/leased/trace"
)

// maxBatchAttempts bounds the attempts that are remembered of a batch: the first and the latest.
const maxBatchAttempts = 64

// batchEvent applies a client's event of a batch. It reports true, having done nothing, if the
// event rests on a later entry of the log.
func (m *model) batchEvent(p *process, at *Located) (early bool, _ *Violation) {
	e := &at.Event
	s := m.sessions[e.Session]
	switch {
	case s == nil && (e.Kind == trace.KindBatchAdmit || e.Session == 0):
		return false, refuse("ClientBatch", "Session", "session %d does not exist, or ended long ago",
			e.Session)
	case s == nil: // no response can come
		return false, nil
	case s.process != nil && s.process != p:
		return false, refuse("ClientBatch", "Mine", "session %d lives in %s, and appears in another "+
			"file", s.id, s.process.Name())
	}
	if s.process == nil {
		s.meet(p, e)
	}
	switch e.Kind {
	case trace.KindBatchSend:
		return false, m.sendBatch(s, at)
	case trace.KindBatchGiveUp:
		return false, m.giveUpDirect(s, e)
	default:
		return m.admitDirect(s, at)
	}
}

// sendBatch is an attempt of a batch (R7). With its floor, the client gives up the earlier batches.
func (m *model) sendBatch(s *session, at *Located) *Violation {
	e, known := &at.Event, &s.batches
	if e.Floor > known.sentFloor {
		known.sentFloor, known.firstFloor = e.Floor, cmp.Or(known.firstFloor, e.Floor)
		for _, serial := range slices.Sorted(maps.Keys(known.open)) {
			if serial >= e.Floor {
				break
			}
			b := known.open[serial]
			for _, item := range slices.Sorted(maps.Keys(b.grants)) {
				m.endGrant(b.grants[item])
			}
			if b.attempts = nil; len(b.responses) == 0 && len(b.gaveUp) == 0 {
				delete(known.open, serial)
			}
		}
	}
	known.sentSerial = max(known.sentSerial, e.Serial)
	m.counts.step(sendsBatch)
	if e.Serial < max(1, known.sentFloor, known.floor) { // no response to it may be used
		return nil
	}
	b := s.batch(e.Serial)
	if n := len(b.attempts); n > 0 && e.Attempt <= b.attempts[n-1].id {
		return refuse("ClientBatch", "Attempt", "attempt %d of batch %d is sent after attempt %d",
			e.Attempt, e.Serial, b.attempts[n-1].id)
	}
	if len(b.attempts) == maxBatchAttempts {
		b.attempts = slices.Delete(b.attempts, 1, 2)
	}
	b.attempts = append(b.attempts, attempt{id: e.Attempt, at: e.At, line: at.Line, index: m.index})
	return nil
}

// endGrant notes that the client can do nothing more with the charges of a grant.
func (m *model) endGrant(d *directGrant) {
	for _, g := range d.charges {
		if g.state = leaseGone; !g.forgotten && g.isClosed() {
			m.forget(g)
		}
	}
}

// giveUpDirect is a client that will never admit a request (R8). It may not know the verdict.
func (m *model) giveUpDirect(s *session, e *trace.Event) *Violation {
	m.counts.step(givesUpDirect)
	if e.Serial < s.batches.floor {
		return nil
	}
	b := s.batch(e.Serial)
	if b.gaveUp == nil {
		b.gaveUp = make(map[int64]bool)
	}
	b.gaveUp[e.Item] = true
	d := b.grants[e.Item]
	if d == nil {
		return nil
	}
	if d.admitted > 0 {
		return refuse("ClientBatch", "Admitted", "%s is given up, and was admitted", decisionOf(e))
	}
	for _, g := range d.charges {
		m.counts.proved[g.limit.theorem()][givesUp]++
	}
	m.endGrant(d)
	return nil
}

// admitDirect is one part of an admitted request (R10). The first part admits all charges.
func (m *model) admitDirect(s *session, at *Located) (early bool, _ *Violation) {
	e, id := &at.Event, decisionOf(&at.Event)
	if floor := max(s.batches.floor, s.batches.sentFloor); e.Serial < floor {
		return false, refuse("AdmitDirect", "Confirmed", "%s is admitted after the floor reached %d",
			id, floor)
	}
	b := s.batches.open[e.Serial]
	if b == nil || len(b.responses) == 0 || m.mayLackDecision(b, e) {
		return true, nil
	}
	d := b.grants[e.Item]
	switch {
	case d == nil:
		return false, refuse("AdmitDirect", "Granted", "%s is admitted, and was not granted", id)
	case d.unused || b.gaveUp[e.Item]:
		return false, refuse("AdmitDirect", "GivenUp", "%s is admitted, and was given up", id)
	case d.isConfirmed():
		return false, refuse("AdmitDirect", "Confirmed",
			"%s is admitted after its charge was shortened", id)
	case e.Part < d.admitted:
		return false, refuse("AdmitDirect", "Once", "%s is admitted twice", id)
	case e.Count != int64(len(d.parts)) || e.Part < 0 || e.Part >= e.Count ||
		e.Part != d.admitted && !s.process.gap && (!s.mayLackBatches() || d.admitted > 0):
		return false, refuse("AdmitDirect", "Parts",
			"part %d of %d of %s is admitted after %d; %d were granted",
			e.Part, e.Count, id, d.admitted, len(d.parts))
	}
	if v := d.parts[e.Part].covers(e); v != nil {
		return false, v
	}
	if early, v := m.withinLife(s.process, b, d, e); early || v != nil {
		return early, v
	}
	first := d.admitted == 0
	if b.answered, d.admitted = e.Attempt, e.Part+1; !first {
		return false, nil
	}
	return false, m.admitCharges(s.process, d, at)
}

// mayLackDecision reports whether the current entry may be truncated before the end of the decision
// that e admits. The last entry in the file of a running node may always be truncated.
func (m *model) mayLackDecision(b *directBatch, e *trace.Event) bool {
	if !m.entry.cut || b != m.entry.batch.decided {
		return false
	}
	d, last := b.grants[e.Item], &m.entry.batch.part
	return d == nil || d == last.grant && (last.missing > 0 || int64(len(d.parts)) < e.Count)
}

// covers checks that a part was charged for the key and the costs that the client admits.
func (p *grantedPart) covers(e *trace.Event) *Violation {
	if e.PartSession != p.session || e.Key != p.key || e.Labels != p.labels {
		return refuse("AdmitDirect", "Key",
			"%s is admitted for key %q; it was granted for %q, or under another session",
			decisionOf(e), e.Key+e.Labels, p.key+p.labels)
	}
	costs := make([]byte, 0, 64)
	for i, c := range p.costs {
		if i > 0 {
			costs = append(costs, ',')
		}
		costs = strconv.AppendInt(append(append(costs, c.limit.metric...), '='), c.amount, 10)
	}
	if string(costs) != e.Costs {
		return refuse("AdmitDirect", "Costs", "%s is admitted with the costs %s; it was charged %s",
			decisionOf(e), e.Costs, string(costs))
	}
	return nil
}

// withinLife checks that a request is admitted on one response (R9), within the lifetime that the
// response allows (R5, R6), counted from a send that preceded that response (R7).
func (m *model) withinLife(
	p *process, b *directBatch, d *directGrant, e *trace.Event,
) (early bool, _ *Violation) {
	id, t := decisionOf(e), b.responses[0].t+e.Elapsed
	r := slices.IndexFunc(b.responses, func(r response) bool { return r.t == t })
	a := slices.IndexFunc(b.attempts, func(a attempt) bool { return a.id == e.Attempt })
	life := lifeOf(e.TTL, max(m.report.DriftPPM, p.header.DriftPPM))
	switch {
	case b.answered != 0 && b.answered != e.Attempt:
		return false, refuse("AdmitDirect", "Closes",
			"the responses to attempts %d and %d of batch %d are both used",
			b.answered, e.Attempt, e.Serial)
	case slices.ContainsFunc(d.charges, func(g *lease) bool { return e.TTL > g.ends-t }):
		return false, refuse("AdmitDirect", "Ttl",
			"%s is admitted with a TTL of %d ns from %d on; one of its charges ends earlier",
			id, e.TTL, t)
	case e.Life > life:
		return false, refuse("AdmitDirect", "Life",
			"%s has %d ns to live; of a TTL of %d it may use %d", id, e.Life, e.TTL, life)
	case a < 0 && !p.gap && (!p.late || m.outlives(p, e.At, e.Life)):
		return false, refuse("AdmitDirect", "Sent",
			"attempt %d of batch %d was answered, and was never sent", e.Attempt, e.Serial)
	case a >= 0 && (e.At < b.attempts[a].at || e.At-b.attempts[a].at >= e.Life):
		return false, refuse("AdmitDirect", "Life", "%s is admitted %d ns after its attempt was sent; "+
			"its life was %d", id, e.At-b.attempts[a].at, e.Life)
	case r < 0 && b.moreResponses && t <= m.T, r >= 0 && a < 0:
		return false, nil
	case r >= 0 && m.mayFollow(&b.responses[r], &b.attempts[a], p.clock):
		m.compareClocks(p, exchange{b.attempts[a].at, t, e.At})
		m.noteGrant(p, m.sessions[e.Session], b.responses[0].moment, b.attempts[a].at, e.At)
		return false, nil
	case t >= m.T: // a later entry may give that response
		return true, nil
	}
	return false, refuse("AdmitDirect", "Told", "no response after the send of attempt %d said that "+
		"%d ns had passed since batch %d was decided", e.Attempt, e.Elapsed, e.Serial)
}

// mayFollow reports whether a response may have been given after an attempt was sent.
func (m *model) mayFollow(r *response, a *attempt, clock int) bool {
	if r.index <= a.index {
		return false
	}
	stamped, comparable := on(r.moment.after, clock)
	return !comparable || a.at-m.slack() <= stamped
}

// admitCharges books the admission of each charge as that of a whole lease.
func (m *model) admitCharges(p *process, d *directGrant, at *Located) *Violation {
	m.report.DirectAdmissions++
	m.report.Requests++
	spent := m.pools.events.get()
	defer m.pools.events.put(spent)
	*spent = *at
	for _, g := range d.charges {
		if g.forgotten {
			return refuse("AdmitDirect", "Late", "%s is admitted long after its window", g.direct.id)
		}
		spent.Event.N, spent.Event.First, spent.Event.Last = g.amount, at.Event.At, at.Event.At
		g.accepted, g.read = m.keepEvent(spent), at.Event.At
		m.report.Credits += g.amount
		m.report.Admissions++
		if v := cmp.Or(m.admitted(p, g, spent), m.usedBeforeEnd(p, g, spent)); v != nil {
			return v
		}
		m.counts.proved[g.limit.theorem()][accepts]++
		m.counts.direct(g.limit, admitsDirect, admits, g.amount)
	}
	m.endGrant(d)
	return nil
}
