package timeline

import (
	"math"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/trace"
)

// partsID is the id of every lease of parts. Such leases are not in Timeline.leases.
const partsID = math.MaxUint64

// sessionParts are a session's parts of one limit. Each renewal is drawn as a lease of its own,
// which belongs to no window's tally.
type sessionParts struct{ offered, held *lease }

// grantParts takes the log's answer to an ask for parts.
func (t *Timeline) grantParts(e *trace.Event) {
	l, s := t.limits[e.Limit], t.session(e.Session)
	if l == nil || e.Amount == 0 {
		return
	}
	if s.parts == nil {
		s.parts = make(map[uint64]sessionParts)
	}
	offered := &lease{id: partsID, account: t.account(l, ""), session: s, tally: &tally{},
		window: l.current(), amount: e.Amount, granted: t.axis.log, grantedAt: t.axis.now,
		expiry: t.axis.now + e.TTL, spanLimit: maxSpans}
	s.parts[e.Limit] = sessionParts{offered, s.parts[e.Limit].held}
}

// useParts takes a limiter's event of parts.
func (t *Timeline) useParts(at *twin.Located, s *session) {
	e := &at.Event
	switch p := s.parts[e.Limit]; {
	case e.Kind == trace.KindPartsAccept && p.offered != nil && e.TTL > 0:
		t.endParts(at, p.held, renewed)
		p.offered.grantedAt = p.offered.expiry - e.TTL // later than the grant, if it is a replay
		t.accept(at, p.offered)
		t.draw(p.offered)
		s.parts[e.Limit] = sessionParts{held: p.offered}
	case p.held == nil:
	case e.Kind == trace.KindPartsAdmit:
		t.admit(at, p.held)
	case e.Kind == trace.KindPartsRelease && e.Kept == 0:
		t.endParts(at, p.held, givenUp)
		if p.offered == nil {
			delete(s.parts, e.Limit)
		}
	}
}

// endParts ends the rectangle of a lease of parts, which may be nil.
func (t *Timeline) endParts(at *twin.Located, g *lease, how ending) {
	if g == nil || g.ending != alive {
		return
	}
	if g.ended, g.ending = t.place(at, trace.RoleFleet), how; g.ended >= g.lifeEnds {
		g.ended, g.ending = g.lifeEnds, expired
	}
}
