package twin

import (
	"testing"

	"github.com/leased-io/leased/trace"
)

// chargeTimed is what an entry does to grant the current request a timed lease.
func (h *holder) chargeTimed(n int64, p *policy, ttl int64) *held {
	w := h.w
	w.lastLease++
	w.emit(trace.Event{Kind: trace.KindGrant, Session: h.id, Seq: h.seq, Limit: p.serial, Key: h.key,
		Window: p.window, Amount: n, Lease: w.lastLease, TTL: ttl, Timed: true})
	return &held{id: w.lastLease, limit: p, window: p.window, amount: n, left: n, ttl: ttl,
		end: w.t + ttl}
}

// acquireTimed is a whole request for a timed lease.
func (h *holder) acquireTimed(n int64, p *policy, ttl int64) (l *held) {
	h.seq++
	attempt := h.send()
	h.w.entry(func() { l = h.chargeTimed(n, p, ttl) })
	h.accept(attempt, l)
	return l
}

// report is an entry that charges n credits of a timed lease to an instant. It is refused without
// taken.
func (h *holder) report(l *held, n, until int64, taken bool) {
	e := trace.Event{Kind: trace.KindSpent, Session: h.id, Lease: l.id, Window: l.window, Amount: n,
		Early: l.end - until}
	if taken {
		e.OK, e.Limit, e.Key, e.Until = true, l.limit.serial, h.key, until
	}
	h.w.entry(func() { h.w.emit(e) })
}

// deniedUntil is a whole request that is denied with so much left, until an instant.
func (h *holder) deniedUntil(p *policy, left, until int64) {
	h.seq++
	h.send()
	h.w.entry(func() {
		h.w.emit(trace.Event{Kind: trace.KindDeny, Session: h.id, Seq: h.seq, Limit: p.serial,
			Key: h.key, Amount: left, TTL: until - h.w.t, Timed: true})
	})
}

// closeTimed closes the session, and settles its timed leases of p.
func (h *holder) closeTimed(p *policy) {
	h.w.entry(func() {
		h.w.emit(trace.Event{Kind: trace.KindSettle, Session: h.id, Limit: p.serial, OK: true,
			Until: h.w.t + 1})
		h.w.emit(trace.Event{Kind: trace.KindSessionEnd, Session: h.id, OK: true})
	})
}

func timedWorld() *world {
	w := newWorld(1)
	w.stateEvery = 1 << 30
	w.elect(0)
	w.raises = timedLeases
	return w
}

// The leases of timedCalls.
const (
	longCalls    = 1 // 20 for a period: 6 reported, 10 spent two windows later, 4 returned late
	shortCalls   = 2 // 10 for 10 ms, in the next window
	freedCalls   = 3 // 10, as soon as the reported and the returned credits are free
	settledCalls = 4 // 30, as soon as the settled credits count no more
)

// timedCalls is a run of a sliding limit of 30 in 1005 ms with timed leases.
func timedCalls() *world {
	w := timedWorld()
	const memory = 1005 * ms
	s, app := w.sliding(30, 0), w.process("app")
	h := w.open(app, "team", "")
	long := h.acquireTimed(20, s, second)
	h.admit(long, 6)
	h.report(long, 6, 20*ms, true)
	w.until(340 * ms)
	short := h.acquireTimed(10, s, 10*ms)
	h.admit(short, 10)
	h.expire(short)
	h.deniedUntil(s, 0, 20*ms+memory)
	w.until(700 * ms)
	h.admit(long, 10)
	h.giveUp(long, 4)
	w.until(long.end)
	h.expire(long)
	w.entry(func() { h.takeBack(long, 4) })
	h.report(long, 6, 20*ms, false) // it comes twice
	h.deniedUntil(s, 4, 20*ms+memory)
	w.until(20*ms + memory)
	freed := h.acquireTimed(10, s, second)
	h.admit(freed, 10)
	h.expire(freed)
	h.closeTimed(s)
	settled, next := w.t+1, w.open(app, "team", "")
	next.deniedUntil(s, 0, short.end+memory)
	w.until(settled + memory)
	all := next.acquireTimed(30, s, 10*ms)
	next.admit(all, 30)
	next.expire(all)
	next.end()
	w.resign()
	return w
}

// The leases of timedTokens.
const (
	longTokens    = 1 // 400 for 2 s: 100 reported, 200 spent much later, 100 returned
	shortTokens   = 2 // 100 for 10 ms
	refilledToken = 3 // 200, which is all that has room beside the first lease
	fullAgain     = 4 // 500
)

// timedTokens is a run of a bucket of 500, which gains a token in 5 ms, with timed leases.
func timedTokens() *world {
	w := timedWorld()
	b := w.bucket(500, 0)
	h := w.open(w.process("app"), "team", "")
	long := h.acquireTimed(400, b, 2*second)
	h.admit(long, 100)
	short := h.acquireTimed(100, b, 10*ms)
	h.admit(short, 90)
	h.giveUp(short, 10)
	h.deniedUntil(b, 0, short.end+5*ms) // there is no room before the short lease expires
	w.until(short.end)
	h.expire(short)
	w.entry(func() { h.refuseBack(short, 10) })
	h.report(long, 100, 40*ms, true)
	w.until(1500 * ms)
	h.deniedUntil(b, 200, long.end+5*ms)
	refilled := h.acquireTimed(200, b, 10*ms)
	h.admit(refilled, 200)
	h.expire(refilled)
	h.admit(long, 200)
	h.giveBack(long, 100)
	h.expire(long)
	w.until(5 * second)
	all := h.acquireTimed(500, b, 10*ms)
	h.admit(all, 500)
	h.expire(all)
	h.end()
	w.resign()
	return w
}

// change returns a plant that edits the nth event of a kind.
func change(kind trace.Kind, nth int, edit func(*trace.Event)) func(*recording) {
	return func(r *recording) { r.edit(r.find(kind, nth, nil), edit) }
}

var plantedInTimedCalls = []plantedViolation{
	{"a timed lease is longer than a period", TTL,
		change(trace.KindGrant, longCalls, func(e *trace.Event) { e.TTL += 10 * ms })},
	{"a lease outlasts its window and is not timed", TTL,
		change(trace.KindGrant, longCalls, func(e *trace.Event) { e.Timed = false })},
	{"a timed lease of an earlier window is not counted", InBudget, granted(shortCalls, 1)},
	{"an expired timed lease is not counted", InBudget, granted(freedCalls, 1)},
	{"credits are charged to an earlier instant than was reported", LeaseCover,
		change(trace.KindSpent, 1, func(e *trace.Event) { e.Until-- })},
	{"credits are reported as spent before they were", LeaseCover,
		change(trace.KindSpent, 1, func(e *trace.Event) { e.Early += 12 * ms })},
	{"a timed lease is reported by tick", ReturnOnce,
		change(trace.KindSpent, 1, func(e *trace.Event) { e.Early, e.Tick = 0, 1 })},
	{"a timed report is taken after the return", ReturnOnce,
		change(trace.KindSpent, 2, func(e *trace.Event) { e.OK, e.Until = true, 20*ms })},
	{"a late return of a timed lease is refused", Behaviour,
		change(trace.KindReturn, 1, func(e *trace.Event) { e.OK = false })},
	{"a settlement charges to the past", Settled,
		change(trace.KindSettle, 1, func(e *trace.Event) { e.Until -= 2 })},
	{"a charge ends early without a settlement", InBudget,
		change(trace.KindSettle, 1, func(e *trace.Event) { e.Until = 0 })},
	{"a retry time is late by a nanosecond", TTL, deny(1, func(e *trace.Event) { e.TTL++ })},
	{"a retry time is early by a nanosecond", TTL, deny(2, func(e *trace.Event) { e.TTL-- })},
	{"a denial ignores what the queue has reserved", InBudget,
		deny(2, func(e *trace.Event) { e.Kept = 1 })},
}

var plantedInTimedTokens = []plantedViolation{
	{"a timed lease is longer than the fill time", TTL,
		change(trace.KindGrant, longTokens, func(e *trace.Event) { e.TTL += second })},
	{"a bucket refills for a timed lease of an earlier window", Whole, granted(refilledToken, 1)},
	{"tokens come back after their lease has expired", ReturnOnce,
		change(trace.KindReturn, 1, func(e *trace.Event) { e.OK = true })},
	{"a bucket has room for tokens that were not reported", Whole, func(r *recording) {
		r.drop(r.find(trace.KindSpent, 1, nil))
	}},
	{"more tokens are reported than were spent", LeaseCover, func(r *recording) {
		r.edit(r.find(trace.KindAdmit, 1, nil), func(e *trace.Event) { e.N-- })
		r.edit(r.find(trace.KindAdmit, 2, of(longTokens)), func(e *trace.Event) { e.N++ })
	}},
	{"a retry time ignores an outstanding lease", TTL,
		deny(2, func(e *trace.Event) { e.TTL = 5 * ms })},
}

// TestTimedLeasesNeedTheirVersionAndKind: neither older rules nor a window limit grant them.
func TestTimedLeasesNeedTheirVersionAndKind(t *testing.T) {
	for _, old := range []bool{false, true} {
		w := timedWorld()
		var p *policy
		if old {
			w.raises--
			p = w.sliding(30, 0)
		} else {
			p = w.put("team", "requests", 30, second, 0)
		}
		w.open(w.process("app"), "team", "").acquireTimed(1, p, 10*ms)
		if r, got := recordingOf(t, w.files).check(); got != TTL || r.Violation.Guard != "Timed" {
			t.Errorf("older rules: %t: got %s, %v", old, got, r.Violation)
		}
	}
}

// TestTimedLeasesInRealTime: if the cluster clock runs too fast and no proposal shows it, the
// admissions still do. One is made after the log has passed its lease's expiry, or two leases of
// different windows exceed the limit in a period.
func TestTimedLeasesInRealTime(t *testing.T) {
	for want, play := range map[string]func(*world, *holder, *policy){
		NoCarryOver: func(w *world, h *holder, s *policy) {
			l := h.acquireTimed(30, s, 100*ms)
			w.clockT += 100 * ms
			w.entry(nil)
			h.admit(l, 30)
		},
		AnyInterval: func(w *world, h *holder, s *policy) {
			long := h.acquireTimed(20, s, second)
			w.until(340 * ms)
			short := h.acquireTimed(10, s, 10*ms)
			h.admit(short, 10)
			h.expire(short)
			w.until(900 * ms)
			h.admit(long, 20)
			h.expire(long)
			w.until(1500 * ms)
			w.clockT += 600 * ms
			h.admit(h.acquireTimed(11, s, 10*ms), 11)
		},
	} {
		w := timedWorld()
		s := w.sliding(30, 0)
		play(w, w.open(w.process("app"), "team", ""), s)
		r := recordingOf(t, w.files)
		for _, e := range w.nodes[0].events {
			if k := e.event.Kind; k == trace.KindPropose || k == trace.KindLeader {
				r.drop(e.id)
			}
		}
		if report, got := r.check(); got != want {
			t.Errorf("got %s (%v), want %s", got, report.Violation, want)
		}
	}
}

// TestReplacedLimitCountsTimedLeases: a limit counts the timed leases of the one that it replaces,
// also those of earlier windows.
func TestReplacedLimitCountsTimedLeases(t *testing.T) {
	for n, want := range map[int64]string{10: string(Valid), 11: InBudget} {
		w := timedWorld()
		old := w.sliding(30, 0)
		h := w.open(w.process("app"), "team", "")
		h.acquireTimed(20, old, second)
		w.until(400 * ms)
		w.remove(old)
		h.admit(h.acquireTimed(n, w.sliding(30, 0), 10*ms), n)
		if report, got := recordingOf(t, w.files).check(); got != want {
			t.Errorf("%d credits: got %s (%v), want %s", n, got, report.Violation, want)
		}
	}
}

// TestRestoreWaitsForTimedLeases: the lost cluster may have granted a lease for a whole period.
func TestRestoreWaitsForTimedLeases(t *testing.T) {
	for wait, want := range map[int64]string{1340 * ms: TakeOver, 2010 * ms: string(Unknown)} {
		w := timedWorld()
		w.entry(func() {}) // the upgrade
		w.lastSession, w.lastLimit, w.lastLease = numberJump, numberJump, numberJump
		w.entry(func() {
			w.emit(trace.Event{Kind: trace.KindTakeOver, T: w.t, Hash: "backup", Session: numberJump,
				Limit: numberJump, Lease: numberJump})
		})
		w.sliding(30, w.t+wait)
		if report, got := recordingOf(t, w.files).check(); got != want {
			t.Errorf("%d ns: got %s (%v), want %s", wait, got, report.Violation, want)
		}
	}
}

// TestLateLeaseIsReturned: a holder returns a lease whose response arrived after the checker had
// forgotten it. The checker reported that the holder had not given those credits up.
func TestLateLeaseIsReturned(t *testing.T) {
	w := timedWorld()
	s := w.sliding(30, 0)
	h := w.open(w.process("app"), "team", "")
	h.admit(h.acquireTimed(1, s, 10*ms), 1)
	h.expire(&held{id: 1})
	h.seq++
	attempt := h.send()
	var l *held
	w.entry(func() { l = h.chargeTimed(5, s, 10*ms) })
	w.until(second)
	w.until(100 * second)
	other := w.open(h.file, "team", "")
	other.seq++
	other.send() // the checker reads no further before the log has opened that session
	h.accept(attempt, l)
	h.giveUp(l, 5)
	h.expire(l)
	w.entry(func() { h.refuseBack(l, 5) })
	checkValid(t, w, 1, Options{})
}
