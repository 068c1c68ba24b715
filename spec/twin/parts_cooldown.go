package twin

import (
	"slices"

	"github.com/leased-io/leased/trace"
)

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
	g.size -= e.N
	if e.TTL > 0 {
		own, until := &l.parts.own, m.T+e.TTL-g.period
		same := func(o *partsLease) bool { return o.until == until && o.period == g.period }
		if !slices.ContainsFunc(*own, same) { // as on the nodes, equal cooldowns share an entry
			*own = append(*own, &partsLease{period: g.period, until: until})
		}
		(*own)[slices.IndexFunc(*own, same)].size += e.N
		l.parts.merged = l.parts.merged || len(l.parts.own) >= exactParts
	} else if k, is := l.kind.(*bucketLimit); is {
		b, n := k.bucket(""), e.N
		if k.isExact(b) { // the burst may have been lowered since the grant
			n = max(0, min(n, k.room(b, "")-b.tokens.floor(k.pace())))
		}
		b.tokens = b.tokens.plus(product(n, k.pace()))
	}
	return m.wereUnused(s, sp, e)
}

// wereUnused checks that the holder's other parts cover all that it spent since the last use of
// the released ones. The cooldown began no earlier than the holder's report.
func (m *model) wereUnused(s *session, sp *sessionParts, e *trace.Event) *Violation {
	h, since, reported := &sp.holder, sp.holder.start, s.firstSent // the report covers this interval
	if e.Seq == 0 {
		since, reported = s.firstSent, h.releasedAt
	}
	if !s.tells() || sp.partial || e.Seq > s.sent || e.Seq == 0 && h.size > 0 {
		return nil // the holder's side of the release is not recorded
	}
	m.stallUntilSent(h, reported, m.T)
	// Backdate the release to the last use. The rest of the report counts as its latest releases.
	n, rest, lastUse := e.N, sp.released.size, reported+e.TTL-sp.released.period
	for _, r := range slices.Backward(slices.Clone(h.released.list)) {
		if moved := min(n, max(0, r.n-rest)); since < r.at && r.at <= reported {
			h.released.add(r.at, -moved)
			h.released.add(min(r.at, lastUse), moved)
			n, rest = n-moved, max(0, rest-r.n)
		}
	}
	spent, later, from := int64(0), h.released, max(lastUse, h.read-sp.released.period)+clockRounding
	for _, spend := range h.recent {
		if from < spend.reading { // also after the report: the holder's record may be ahead
			spent += spend.n
		}
	}
	later.drop(from)
	if others := max(sp.live(m.T), h.size+later.sum); spent > others {
		return refuse("Cooldown", "Unused", "%d parts of session %d count for only %d ns more; it "+
			"spent %d within a period, and had %d others", e.N, s.id, e.TTL, spent, others)
	}
	return nil
}
