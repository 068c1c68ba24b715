package twin

import (
	"cmp"

	"github.com/leased-io/leased/trace"
)

// A regional limiter holds a share of a limit: parts, each of which it may spend once per period. A
// part counts from its grant until one period after its release or expiry, or until the end of the
// cooldown that the holder reports. That end is known only later, so the reader keeps the spans.

type shareKey struct{ session, limit uint64 }

func (k shareKey) compare(o shareKey) int {
	return cmp.Or(cmp.Compare(k.session, o.session), cmp.Compare(k.limit, o.limit))
}

// share has a span for each increase of a session's share.
type share struct {
	held     []span
	released []span // by the latest request
	every    int64
}

func (l *logReader) changeShare(e *trace.Event, where position) {
	key, lim := shareKey{e.Session, e.Limit}, l.limits[e.Limit]
	if lim == nil {
		return
	}
	s := cmp.Or(l.shares[key], &share{})
	l.shares[key] = s
	if e.Kind == trace.KindPartsCooldown {
		var cooled []span
		s.released, cooled = split(s.released, e.N, l.now+e.TTL)
		l.addSpans(cooled)
		return
	}
	l.addSpans(s.released)
	held := int64(0)
	for _, part := range s.held {
		held += part.n
	}
	kept := min(held, e.Kept)
	if lim.removed && kept > 0 {
		kept = held // a removed limit takes back only whole shares
	}
	s.every = cmp.Or(e.Per, s.every)
	s.held, s.released = split(s.held, held-kept, l.now+s.every)
	a := l.account(lim, "")
	if more := e.Amount - kept; more > 0 {
		part := span{charge: l.charge(a, &trace.Event{Cap: e.Cap, Rate: e.Rate, Gift: e.Gift}, where),
			n: more, every: max(1, s.every), admitted: true}
		part.trusted = e.Kept > held && e.Session <= l.checkpoint.Session
		s.held = append(s.held, part)
	}
	for i := range s.held {
		s.held[i].last = l.now + e.TTL + s.every
	}
	l.report.PartsGranted += max(0, e.Amount-e.Kept)
	l.features[regionalShares]++

	// The client's uses of the share must fit this answer.
	g := grant{id: grantID{e.Session, e.Seq | shareBit, e.Limit}, amount: e.Amount,
		expires: l.now + e.TTL, lineage: l.lineage(cmp.Or(l.session(e.Session).budget, lim.budget)).index}
	g.charge = charge{at: l.now, where: where, account: a.index}
	l.grants.Add(g.id.partition(), &g)
}

// split takes the newest n parts out of spans, and ends them by the instant last.
func split(spans []span, n, last int64) (rest, taken []span) {
	for n > 0 && len(spans) > 0 {
		newest := &spans[len(spans)-1]
		part := *newest
		part.n, part.last = min(n, newest.n), min(last, newest.last)
		taken = append(taken, part)
		n, newest.n = n-part.n, newest.n-part.n
		if newest.n == 0 {
			spans = spans[:len(spans)-1]
		}
	}
	return spans, taken
}

func (l *logReader) endShare(key shareKey) {
	l.addSpans(l.shares[key].held)
	l.addSpans(l.shares[key].released)
	delete(l.shares, key)
}

func (l *logReader) addSpans(spans []span) {
	for i := range spans {
		l.addSpan(&spans[i])
	}
}
