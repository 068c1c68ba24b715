package twin

import "github.com/leased-io/leased/trace"

// partsRelease is what the ask seq released in the entry with an index.
type partsRelease struct {
	index, seq uint64
	lease      *partsLease // the parts that count for a whole period; nil if none was released
	early      int64       // how many others there are
}

// shortenCooldown lets released parts count for less than a period (P4).
func (m *model) shortenCooldown(e *trace.Event) *Violation {
	s, sp := m.sessions[e.Session], &sessionParts{}
	if s != nil && s.parts[e.Limit] != nil {
		sp = s.parts[e.Limit]
	}
	r, l := &sp.release, sp.limit
	if r.lease == nil || r.index != m.index || r.seq != e.Seq || e.N < 1 || e.N > r.lease.size ||
		e.TTL < 0 || e.TTL > r.lease.period {
		return refuse("Cooldown", "Released", "%d parts of session %d count for %d ns more; the entry "+
			"has not released as many, or their period is shorter", e.N, e.Session, e.TTL)
	}
	r.lease.size, r.early = r.lease.size-e.N, r.early+e.N
	if v := m.wereUnused(s, sp, e); v != nil {
		return v
	}
	if e.TTL > 0 {
		l.parts.own = append(l.parts.own,
			&partsLease{size: e.N, period: r.lease.period, until: m.T + e.TTL - r.lease.period})
		l.parts.merged = l.parts.merged || len(l.parts.own) >= exactParts
	} else if k, is := l.kind.(*bucketLimit); is {
		b, n := k.bucket(""), e.N
		if !k.loose() { // the burst may have been lowered since the grant
			n = max(0, min(n, k.room(b, "")-b.tokens.floor(k.pace())))
		}
		b.tokens = b.tokens.plus(product(n, k.pace()))
	}
	return nil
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
	spent, from := int64(0), reported+e.TTL-sp.release.lease.period+clockRounding
	for _, spend := range h.recent {
		if from < spend.reading && spend.reading <= reported {
			spent += spend.n
		}
	}
	// The holder's record may be a period further, and have forgotten the release.
	if others := max(sp.live(m.T), h.size+h.released.sum-sp.release.early); spent > others {
		return refuse("Cooldown", "Unused", "%d parts of session %d count for only %d ns more; it spent "+
			"%d in the period until then, and had %d other parts", e.N, s.id, e.TTL, spent, others)
	}
	return nil
}
