package twin

import "github.com/leased-io/leased/trace"

// maxWholeLeases is the number of leases and direct charges from which further events are abridged.
// A lease has up to four events of 800 bytes each.
const maxWholeLeases = 8192

// keptEvent is an event that the model needs later. It has the fields that later guards read, and
// enough others to recognize the event in a violation.
type keptEvent struct {
	whole *Located // for violations only; nil if the model had too many leases

	file           string
	line           int
	kind           trace.Kind
	session, lease uint64
	limit          uint64
	n              int64
	at, last       int64
	ttl, elapsed   int64
	timed          bool
}

// keepEvent returns a copy of an event, for one field of one lease or window.
func (m *model) keepEvent(at *Located) *keptEvent {
	e, k := &at.Event, m.pools.kept.get()
	*k = keptEvent{file: at.File, line: at.Line, kind: e.Kind, session: e.Session, lease: e.Lease,
		limit: e.Limit, n: e.N, at: e.At, last: e.Last, ttl: e.TTL, elapsed: e.Elapsed, timed: e.Timed}
	if len(m.leases) < m.pools.wholeLeases {
		k.whole = m.pools.events.get()
		*k.whole = *at
	}
	return k
}

// located returns what is known of the event. A nil receiver gives the zero value.
func (k *keptEvent) located() Located {
	switch {
	case k == nil:
		return Located{}
	case k.whole != nil:
		return *k.whole
	}
	return Located{k.file, k.line, trace.Event{Kind: k.kind, Session: k.session, Lease: k.lease,
		Limit: k.limit, N: k.n, At: k.at, Last: k.last, TTL: k.ttl, Elapsed: k.elapsed, Timed: k.timed}}
}
