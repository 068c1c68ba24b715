package sim

import (
	"cmp"
	"math/bits"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/trace"
)

// terms are what a limit bounds, as its events tell it.
type terms struct {
	budget     string
	metric     string
	kind       budget.Kind // "" if no event told of it
	per, span  int64
	pace       int64 // the period in cluster time
	slots      int64
	level                       // in force
	own        map[string]int64 // the amounts of keys; 0 once an override has ended
	inherited  map[string]int64 // the stated amounts of keys with overrides in earlier limits
	levels     []level          // that a bucket had, oldest first
	real       int64            // the length of the bounded intervals, in true time
	since, top int64            // the largest burst in window since, of which leases may be out
	// lastExpiry is when the last timed lease expires, and topUntil was that at the last change.
	lastExpiry, topUntil int64
	// filled is what has run into a bucket that is never full, in true time, until at.
	filled float64
	at     int64
	// era counts the times at which a bucket became larger or faster. Its intervals begin anew
	// then: since when it was so, before that was committed, nobody here knows.
	era int

	changed bool // it has had another level
	removed bool
	opened  firstGrant
	// tookOver says that the limit has the accounts of an earlier one.
	tookOver bool
}

// level is a limit's amount, and a bucket's burst.
type level struct{ amount, burst int64 }

// learn takes a limit's event, at cluster time t.
func (l *terms) learn(e *trace.Event, t, driftPPM int64) {
	if l.kind == "" {
		l.budget, l.metric = e.Budget, e.Metric
		l.kind, l.per, l.span, l.pace = budget.KindWindow, e.Per, e.Per, e.Per
		if e.Shape != "" {
			l.kind, l.span, l.slots = budget.Kind(e.Shape), cmp.Or(e.Span, e.Per), e.Slots
			l.pace = e.Per + (e.Per+199)/200
		}
		l.real = min(l.per, l.pace/(1_000_000+driftPPM)*1_000_000)
		l.at, l.since = e.At, -1
	}
	if l.kind == budget.KindBucket {
		l.fill(e.At)
	}
	if e.Key != "" {
		l.own[e.Key] = e.Amount
		return
	}
	if e.Amount == 0 { // it is removed, and its shape is not told again
		l.amount, l.removed = 0, !e.Blocked
		return
	}
	if l.kind == budget.KindBucket {
		l.top = max(l.full(t), e.Burst)
		l.since, l.topUntil = l.window(t), l.lastExpiry
		l.levels = append(l.levels, level{e.Amount, e.Burst})
	}
	if e.Amount > l.amount || e.Burst > l.burst {
		l.era++
	}
	next := level{e.Amount, e.Burst}
	l.changed = l.changed || l.level != level{} && l.level != next
	l.level = next
}

// of is the amount for a key.
func (l *terms) of(key string) int64 {
	if own, known := l.own[key]; known {
		return cmp.Or(own, l.amount)
	}
	return cmp.Or(l.inherited[key], l.amount)
}

// window is the limit's at cluster time t; -1 of a limit that was never told of.
func (l *terms) window(t int64) int64 {
	if l.span == 0 {
		return -1
	}
	return t / l.span
}

// fill lets true time pass.
func (l *terms) fill(now int64) {
	l.filled += float64(now-l.at) * float64(l.amount) / float64(l.real)
	l.at = now
}

// full is the most that a bucket may hold, with what is out, at cluster time t.
func (l *terms) full(t int64) int64 {
	if l.window(t) == l.since || t < l.topUntil {
		return l.top
	}
	return l.burst
}

// most is the most that one window may admit at a level.
func (l *terms) most(v level) int64 {
	if l.kind != budget.KindBucket {
		return v.amount
	}
	return v.burst + l.part(v.amount, l.pace-1)
}

// part is (n*span + more) / pace.
func (l *terms) part(n, more int64) int64 {
	hi, lo := bits.Mul64(uint64(n), uint64(l.span))
	lo, carry := bits.Add64(lo, uint64(more), 0)
	if hi += carry; hi >= uint64(l.pace) { // of a limit that no event told of
		return 0
	}
	q, _ := bits.Div64(hi, lo, uint64(l.pace))
	return int64(q)
}
