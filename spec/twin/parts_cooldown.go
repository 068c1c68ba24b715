package twin

import "github.com/leased-io/leased/trace"

// shortenCooldown lets released parts count for less than a period (P4).
func (m *model) shortenCooldown(e *trace.Event) *Violation {
	s, sp := m.sessions[e.Session], &sessionParts{}
	if s != nil && s.parts[e.Limit] != nil {
		sp = s.parts[e.Limit]
	}
	g, l := sp.released, sp.limit
	if g == nil || g.until != m.T+1 || e.N < 1 || e.N > g.size || e.TTL < 0 || e.TTL > g.period {
		return refuse("Cooldown", "Released", "%d parts of session %d count for %d ns more; the entry "+
			"has not released as many, or their period is shorter", e.N, e.Session, e.TTL)
	}
	g.size, sp.early = g.size-e.N, sp.early+e.N
	if e.TTL > 0 {
		l.parts.own = append(l.parts.own,
			&partsLease{size: e.N, period: g.period, until: m.T + e.TTL - g.period})
		l.parts.merged = l.parts.merged || len(l.parts.own) >= exactParts
	} else if k, is := l.kind.(*bucketLimit); is {
		b, n := k.bucket(""), e.N
		if !k.loose() { // the burst may have been lowered since the grant
			n = max(0, min(n, k.room(b, "")-b.tokens.floor(k.pace())))
		}
		b.tokens = b.tokens.plus(product(n, k.pace()))
	}
	return m.wereUnused(s, sp, e)
}

// wereUnused checks that the holder's other parts cover all that it spent in the period which ends
// with the cooldown. The cooldown began no earlier than the holder's report.
func (m *model) wereUnused(s *session, sp *sessionParts, e *trace.Event) *Violation {
	h, reported := &sp.holder, s.firstSent
	if e.Seq == 0 {
		reported = h.releasedAt
	}
	if !s.tells() || sp.partial || e.Seq > s.sent || e.Seq == 0 && h.size > 0 {
		return nil // the holder's side of the release is not recorded
	}
	m.stallUntilSent(h, reported, m.T)
	spent, from := int64(0), reported+e.TTL-sp.released.period+clockRounding
	for _, spend := range h.recent {
		if from < spend.reading && spend.reading <= reported {
			spent += spend.n
		}
	}
	// The holder's record may be a period further, and have forgotten the release.
	if others := max(sp.live(m.T), h.size+h.released.sum-sp.early); spent > others {
		return refuse("Cooldown", "Unused", "%d parts of session %d count for only %d ns more; it "+
			"spent %d in the period until then, and had %d others", e.N, s.id, e.TTL, spent, others)
	}
	return nil
}
