package twin

import (
	"maps"
	"math"
	"slices"

	"github.com/leased-io/leased/trace"
)

// slotLimit is the kind of a limit whose credits are slots: in use, not spent. A lease of slots is
// over a period after it was granted, wherever its limit's windows end, and a heartbeat puts
// another lease in its place (SlotLease!Hold).
type slotLimit struct {
	windowLimit
	out     map[string][]*lease // by key: the leases that are not over, by their ends
	after   []*generation       // the limits before it, some of whose leases may have been held
	beliefs beliefs
}

// slots is what a lease of slots has beside what others have.
type slots struct {
	out int64 // not given back
	// next is the lease that a heartbeat put in its place, and prev the one in whose place it is.
	next, prev *lease
	over       *moment // when its slots were free for others
	inUse      int64
	gaveUp     []less // what its holder gave up, and when
	endAt      int64  // when its holder said that it is over
	endsBy     int64  // the instant on the axis by which its holder was done with it
	judged     bool   // what its holder believed is among the account's beliefs
	// moved is how many slots may be in use besides inUse: see reacquiredAs. Read it by mostInUse.
	moved int64
}

// less is n slots less from an instant of the time axis on.
type less struct{ at, n int64 }

func (l *slotLimit) rules() kindRules { return kindRules{Granted, "Room", "Frees", false} }

func (l *slotLimit) wrong(e *trace.Event) string {
	if e.Slots != 0 || e.Burst != 0 || e.Span != e.Per || e.Per > mostPer || e.Shares ||
		l.align != "" || l.zoneName != "" {
		return "slots have no parts, burst, shares or calendar, and windows as long as their leases"
	}
	return ""
}

// memory is that of a lease that was granted at its window's end.
func (l *slotLimit) memory(int64) int64   { return l.per }
func (l *slotLimit) ends(now int64) int64 { return now + l.per }

func (l *slotLimit) begin(m *model) {
	l.after = l.before
	m.slotted = append(m.slotted, l)
}

// isAfter reports whether l came into force while leases of old were out, which it counts.
func (l *slotLimit) isAfter(old *limit) bool {
	return slices.ContainsFunc(l.after, func(g *generation) bool { return g.limits[0].limit == old })
}

// present frees the slots of the leases that are over: their holders must be done with them.
func (l *slotLimit) present(m *model, key string) *Violation {
	out := l.out[key]
	for len(out) > 0 && (out[0].ends <= m.T || out[0].slots.out == 0) {
		g := out[0]
		out[0], out = nil, out[1:]
		if g.slots.out > 0 {
			g.slots.over = m.entry.now()
			if v := m.neverEarly(g); v != nil {
				return v
			}
		}
		m.free(g)
	}
	if len(out) == 0 {
		delete(l.out, key)
	} else {
		l.out[key] = out
	}
	return nil
}

func (l *slotLimit) roll(m *model, _ *window) *Violation {
	for _, key := range slices.Sorted(maps.Keys(l.out)) {
		if v := l.present(m, key); v != nil {
			return v
		}
	}
	if m.folding.begun {
		m.forgetIdleBeliefs(l)
	}
	return nil
}

func (l *slotLimit) since() int64 { return l.m.T }

func (l *slotLimit) leases() (all []*lease) {
	for _, key := range slices.Sorted(maps.Keys(l.out)) {
		all = append(all, l.out[key]...)
	}
	return all
}

// remove: nobody can keep the slots of a limit that was removed, nor return them, unless it
// retired.
func (l *slotLimit) remove(m *model) {
	if l.retired != nil {
		return
	}
	for _, key := range slices.Sorted(maps.Keys(l.out)) {
		for _, g := range l.out[key] {
			m.free(g)
		}
	}
	l.out = nil
}

// doneWith reports whether nothing more can be heard of a lease that was taken.
func (g *lease) doneWith() bool {
	return g.state == leaseGone || g.state == leaseHeld && g.session.process.eof
}

// free is the end of a lease for the log. If its holder is done with it too, it is forgotten.
func (m *model) free(g *lease) {
	g.slots.out = 0
	if g.account.window.closed != nil && g.doneWith() {
		m.forget(g)
	}
}

func (l *slotLimit) left(key string) int64 {
	left := l.amountOf(key) - l.inherited(key) - l.partsCharge()
	for _, g := range l.out[key] {
		left -= g.slots.out
	}
	return left
}

func (l *slotLimit) full(string) int64 { return -1 } // a late heartbeat may have had more

func (l *slotLimit) charge(m *model, g, from *lease) step {
	g.slots = &slots{out: g.amount, endsBy: math.MaxInt64}
	if from != nil {
		from.slots.next, g.slots.prev = g, from
		if old := from.slots.prev; old != nil && (old.state == leaseGone || old.ends <= m.T) {
			from.slots.prev = nil // nobody has anything as that one
		}
		m.placeBeforeEntry(from)
		m.free(from)
		g.bound = max(g.bound, from.bound)
		m.counts.step(beats)
	}
	if l.out == nil {
		l.out = make(map[string][]*lease)
	}
	out := l.out[g.key]
	if len(out) == cap(out) { // a long lease at its head keeps present from dropping the others
		out = slices.DeleteFunc(out, func(g *lease) bool {
			if g.slots.out == 0 {
				m.free(g)
			}
			return g.slots.out == 0
		})
	}
	l.out[g.key] = append(out, g)
	l.beliefs.expect(g)
	return grants
}

func (l *slotLimit) takeBack(g *lease, n int64) {
	g.slots.out -= n
	l.m.placeReturn(g)
}

// asksAgain is after which part of a period (one over it) a denied request is told to ask again.
const asksAgain = 8

// waits: some slots are over after d, or it is worth asking whether some were given back.
func (l *slotLimit) waits(key string, now, d int64) (bool, step) {
	if l.empty() {
		return l.windowLimit.waits(key, now, d)
	}
	for _, g := range l.out[key] {
		if g.slots.out > 0 && g.ends-now == d {
			return d <= l.per/asksAgain, deniesSlots
		}
	}
	return d == l.per/asksAgain, deniesSlots
}

// keeps returns the lease of which a heartbeat's grant keeps slots, nil if it keeps none
// (SlotLease!TakeBeat).
func (m *model) keeps(l *limit, s *session, at *Located) (*lease, *Violation) {
	e := &at.Event
	if e.From == 0 && e.Kept == 0 {
		return nil, nil
	}
	i := slices.IndexFunc(s.returnable, func(g *lease) bool { return g.id == e.From })
	if i < 0 {
		return nil, refuse("Grant", "Hold", "a heartbeat kept %s of lease %d, which session %d does "+
			"not have", count(e.Kept, "slot"), e.From, s.id)
	}
	g := s.returnable[i]
	switch {
	case g.slots == nil || g.limit != l || g.slots.out == 0 || g.ends <= m.T:
		return nil, refuse("Grant", "Hold", "a heartbeat kept %s of lease %d, which had ended",
			count(e.Kept, "slot"), g.id)
	case e.Kept < 1 || e.Kept > g.amount || e.Kept > e.Amount:
		return nil, refuse("Grant", "Hold", "a heartbeat for %s kept %d of lease %d, which granted %d",
			count(e.Amount, "slot"), e.Kept, g.id, g.amount)
	}
	if has := g.has(); s.tells() && has != nil && !has.partial && has.left() > e.Kept {
		refusal := refuse("Grant", "GivenUp",
			"a heartbeat kept %s of lease %d and freed the others; the client still had %d",
			count(e.Kept, "slot"), g.id, has.left())
		if v := m.silent(s, refusal, at); v != nil {
			return nil, v
		}
	}
	s.returnable = slices.Delete(s.returnable, i, i+1)
	return g, nil
}

// has returns the lease as which the holder of g has its slots: g, or one before, if it was never
// told of g or was told too late. Nil: it has none.
func (g *lease) has() *lease {
	for g != nil && g.state != leaseHeld {
		g = g.slots.prev
	}
	return g
}

// passOn is the end of a lease for its holder: what is in use of it stays in use, if a heartbeat
// has kept it (SlotLease!Answer).
func (g *lease) passOn() *Violation {
	last, n := g, g.slots.next
	for n != nil && n.state == leaseGone { // its holder was told too late
		last, n = n, n.slots.next
	}
	if n == nil {
		if again := g.reacquiredAs(last); again != nil {
			again.slots.moved += g.mostInUse()
		}
		return nil
	}
	if n.state != leaseHeld {
		return nil
	}
	n.slots.moved += g.mostInUse() - g.slots.inUse
	if n.slots.inUse += g.slots.inUse; n.slots.inUse > n.left() {
		return refuse("Expire", "Kept", "lease %d has %s in use; the lease that replaces it has %d",
			g.id, count(g.slots.inUse, "slot"), n.left())
	}
	return nil
}

// reacquiredAs returns the lease to which the holder may have moved the slots of g, which it has
// just ended, or nil. The log knows g as last.
//
// The log cannot renew a lease whose limit was replaced, or that it has evicted from the session.
// It charges the heartbeat's slots as new ones (SlotLease!Hold, by Room), in a grant that names no
// earlier lease. The holder accepts that grant and ends g, within its life, at the same instant. A
// holder that loses its slots at that instant records the same events, so both readings are valid.
func (g *lease) reacquiredAs(last *lease) *lease {
	if until, _ := g.believedUntil(); until < g.slots.endAt || g.mostInUse() == 0 {
		return nil
	}
	for _, n := range g.session.held {
		if n.slots == nil || n.state != leaseHeld || n.seq <= last.seq ||
			n.accepted.at != g.slots.endAt {
			continue
		}
		old, l := last.limit, n.limit
		renewable := l == old && slices.Contains(g.session.returnable, last)
		if !renewable && l.budget == old.budget && l.metric == old.metric && l.per == old.per {
			return n
		}
	}
	return nil
}

// mostInUse returns how many slots of g may be in use. Moved slots count only as far as the lease
// has had room for them ever since.
func (g *lease) mostInUse() int64 { return min(g.slots.inUse+g.slots.moved, g.left()) }

// believedUntil returns until when the holder of g believes to hold it.
func (g *lease) believedUntil() (until int64, known bool) {
	if p := g.session.process; p != nil && p.gap && p.lostUntil >= g.accepted.at &&
		(g.state != leaseGone || p.lostSince <= g.slots.endAt) {
		return 0, false // the events that ended it, or gave up slots, may be lost
	}
	if !g.started {
		return g.slots.endAt, g.state == leaseGone && !g.session.partial
	}
	until = g.start + g.life
	if g.state == leaseGone {
		until = min(until, g.slots.endAt)
	} else if g.mayLackEnd() {
		until = min(until, g.session.last)
	}
	return until, true
}

// mayLackEnd reports whether an unfinished file may lack the end of g. The log has a renewal whose
// acceptance is not in the file, or the file ends with an acceptance: a holder ends g at that
// instant, but records that second.
func (g *lease) mayLackEnd() bool {
	s, next := g.session, g.slots.next
	return s.process.eof && !s.process.ended && (next != nil && next.state == leaseOffered ||
		s.answered.seq > g.seq && s.answered.at == s.last)
}

// neverEarly checks that the holder of a lease that is over in the log was done with it before, as
// far as it is known which process that is (SlotLease!Covered).
func (m *model) neverEarly(g *lease) *Violation {
	if g.slots == nil || g.slots.over == nil || g.state == leaseOffered {
		return nil
	}
	until, known := g.believedUntil()
	freed, comparable := on(g.slots.over.after, g.session.process.clock)
	switch {
	case !known || until <= g.accepted.at: // it never had them
		return nil
	case !comparable:
		m.countIncomparable(g.timedSince(g.session.process), g.slots.over)
		return nil
	case until-m.slack() > freed:
		return violated(NeverEarly,
			[]Located{g.accepted.located(), g.granted.located(), g.slots.over.entry},
			"the slots of lease %d were free %d ns before its holder was done with them",
			g.id, until-freed)
	}
	return nil
}
