package twin

import (
	"slices"
	"testing"

	"github.com/leased-io/leased/trace"
)

// upgraded is a world whose rules have limits retire.
func upgraded() *world {
	w := newWorld(1)
	w.stateEvery = 1 << 30
	w.elect(0)
	w.raises = corrects
	w.entry(nil)
	return w
}

// correct puts limits in the place of others, in one entry.
func (w *world) correct(old []*policy, by ...*policy) {
	w.entry(func() { w.replace(old, by...) })
}

func (w *world) replace(old []*policy, by ...*policy) {
	for _, p := range old {
		gone := *p
		gone.amount = 0
		w.emitLimit(&gone)
		w.limits = slices.DeleteFunc(w.limits, func(q *policy) bool { return p == q })
	}
	for _, p := range by {
		w.lastLimit++
		p.serial, p.used, p.window = w.lastLimit, map[string]int64{}, w.t/p.span
		p.enter(entryOf{at: w.t, amount: p.amount, burst: p.burst})
		w.emitLimit(p)
		w.limits = append(w.limits, p)
	}
}

// A window limit, and one of each other kind, of the same name.
func perWindow(amount, per int64) *policy {
	return &policy{budget: "team", metric: "calls", per: per, span: per, amount: amount}
}

func perSlots(amount int64) *policy { // in a second: three parts of 335 ms
	return &policy{budget: "team", metric: "calls", shape: KindSliding, per: second, amount: amount,
		slots: 3, span: 335 * ms}
}

func perBucket(burst int64) *policy { // 1 in 5 ms
	return &policy{budget: "team", metric: "calls", shape: KindBucket, per: second, amount: 201,
		burst: burst, span: 250 * ms}
}

func slotsOf(amount int64) *policy { // for a second each
	return &policy{budget: "team", metric: "calls", shape: KindSlots, per: second, amount: amount,
		span: second}
}

// settle says that a session spends nothing of a limit any more.
func (h *holder) settle(p *policy, closed bool) {
	h.w.emit(trace.Event{Kind: trace.KindSettle, Session: h.id, Limit: p.serial, OK: closed})
}

// asks is a whole request for n of a limit of any kind.
func (h *holder) asks(p *policy, n int64) *held {
	if p.shape == KindSlots {
		return h.take(p, nil, 0, n, 0)
	}
	return h.acquire(n, p)[0]
}

// leaves holds what a run leaves of a limit against what it must: that much is granted, and one
// more is not. The run ends with a request for so much.
func leaves(t *testing.T, name string, want int64, run func(w *world, ask int64)) {
	t.Helper()
	for more, verdict := range []string{"", "grants too much"} {
		w := upgraded()
		run(w, want+int64(more))
		r, err := checkFiles(t, w.files, Options{})
		got := ""
		if err == nil && r.Violation != nil {
			if got = "grants too much"; r.Violation.Action != "Grant" {
				got = r.Violation.Text
			}
		}
		if err != nil || got != verdict {
			t.Errorf("%s: a grant of %d: got %q (%v), want %q: %v", name, want+int64(more), got,
				r.Violation, verdict, err)
		}
	}
}

// TestOldLeasesAreCharged: a limit that takes another one's place at 200 ms grants at once what the
// leases leave of it that are out: 50 and 30 credits, until 1 s.
func TestOldLeasesAreCharged(t *testing.T) {
	for _, c := range []struct {
		name string
		old  *policy
		new  func() *policy
		// What is left at once, once 40 of the 50 came back and 10 are settled, when the others are over,
		// and when nothing counts any more.
		left [4]int64
		at   [2]int64
	}{
		{"a longer window", perWindow(100, second), func() *policy { return perWindow(1000, 10*second) },
			[4]int64{920, 960, 960, 1000}, [2]int64{1010 * ms, 10010 * ms}},
		{"a shorter window", perWindow(100, second), func() *policy { return perWindow(100, 300*ms) },
			[4]int64{20, 60, 70, 100}, [2]int64{610 * ms, 1210 * ms}},
		{"a sliding limit", perWindow(100, second), func() *policy { return perSlots(100) },
			[4]int64{20, 60, 60, 100}, [2]int64{1010 * ms, 2015 * ms}},
		{"a bucket", perWindow(100, second), func() *policy { return perBucket(100) },
			[4]int64{20, 60, 70, 100}, [2]int64{610 * ms, 1010*ms + 150*ms}},
		{"slots", perWindow(100, second), func() *policy { return slotsOf(100) },
			[4]int64{20, 70, 70, 100}, [2]int64{610 * ms, 1010 * ms}},
		{"of slots, a window", slotsOf(100), func() *policy { return perWindow(100, 300*ms) },
			[4]int64{20, 60, 70, 100}, [2]int64{610 * ms, 1510 * ms}},
		{"of slots, others", slotsOf(100), func() *policy { return slotsOf(90) },
			[4]int64{10, 60, 60, 90}, [2]int64{610 * ms, 1210 * ms}},
		{"of a bucket, a window", perBucket(100), func() *policy { return perWindow(100, 300*ms) },
			[4]int64{20, 60, 100, 100}, [2]int64{310 * ms, 610 * ms}},
	} {
		for i, want := range c.left {
			leaves(t, c.name, want, func(w *world, ask int64) {
				old, by := *c.old, c.new()
				w.putPolicy(&old, 0)
				app := w.process("app")
				a, b, d := w.open(app, "team", ""), w.open(app, "team", ""), w.open(app, "team", "")
				w.until(100 * ms)
				l, _ := a.asks(&old, 50), b.asks(&old, 30)
				w.until(200 * ms)
				w.correct([]*policy{&old}, by)
				if i > 0 {
					a.admitted(l, 10)
					a.giveUp(l, 40)
					a.expire(l)
					w.entry(func() {
						a.takeBack(l, 40)
						a.settle(&old, false)
					})
				}
				if i > 1 {
					w.until(c.at[i-2])
				}
				d.asks(by, ask)
			})
		}
	}
}

// admitted is admit, of a lease of any kind: of slots, those are used and released.
func (h *holder) admitted(l *held, n int64) {
	if l.limit.shape != KindSlots {
		h.admit(l, n)
		return
	}
	h.work(l, n)
	h.release(l, n)
}

// The leases of corrections, by what becomes of them.
const (
	oldOfA = 1 // 50 of 100 in a second: 10 admitted, 40 given back after the change
	oldOfB = 2 // 30: 20 admitted, by a holder that learns of nothing until it closes
	newOfA = 3 // 960 of 1000 in ten seconds, all that the old ones leave
)

// corrections is a run in which a limit gets another period, and then its old one again.
func corrections() *world {
	w := upgraded()
	old, by, again := perWindow(100, second), perWindow(1000, 10*second), perWindow(100, second)
	w.putPolicy(old, 0)
	a, b := w.open(w.process("app"), "team", ""), w.open(w.process("web"), "team", "")
	w.until(100 * ms)
	l, m := a.acquire(50, old)[0], b.acquire(30, old)[0]
	a.admit(l, 5)
	b.admit(m, 10)
	w.correct([]*policy{old}, by)
	a.admit(l, 5)
	b.admit(m, 10)
	a.giveUp(l, 40)
	a.expire(l)
	a.seq++
	attempt := a.send()
	var n []*held
	w.entry(func() {
		a.takeBack(l, 40)
		a.settle(old, false)
		n = a.charge(960, by)
	})
	a.accept(attempt, n...)
	a.admit(n[0], 2)
	a.giveUp(n[0], 955)
	a.expire(n...)
	c := w.open(w.process("late"), "team", "")
	c.seq++
	c.send()
	w.entry(func() { // what is charged is 10 of a, 30 of b, and the new lease
		w.emit(trace.Event{Kind: trace.KindDeny, Session: c.id, Seq: c.seq, Limit: by.serial,
			TTL: by.end() - w.t})
	})
	w.entry(func() { a.takeBack(n[0], 955) })
	b.expire(m)
	w.entry(func() {
		b.settle(old, true)
		w.emit(trace.Event{Kind: trace.KindSessionEnd, Session: b.id, OK: true})
	})
	w.correct([]*policy{by}, again)
	last := c.acquire(95, again)[0] // 5 are a's, who has not settled them
	c.admit(last, 95)
	c.expire(last)
	w.entry(func() { a.settle(by, true) })
	a.end()
	w.resign()
	return w
}

// TestCorrectionsAreValid: the run that the plants change is sound.
func TestCorrectionsAreValid(t *testing.T) {
	checkValid(t, corrections(), 127, Options{})
}

// plantedInCorrections are violations, each one change of corrections.
var plantedInCorrections = []plantedViolation{
	{"old leases are not charged", NoOverGrant, granted(newOfA, 1)},
	{"what a report says was spent is not charged", NoOverGrant, granted(newOfA, 10)},
	{"credits of an old lease come back twice", ReturnOnce, func(r *recording) {
		r.twice(r.find(trace.KindReturn, 1, of(oldOfA)))
	}},
	{"credits of an old lease are not taken back", Behaviour, func(r *recording) {
		r.edit(r.find(trace.KindReturn, 1, of(oldOfA)), func(e *trace.Event) { e.OK = false })
	}},
	{"a holder settles a limit and has a lease of it", Settled, func(r *recording) {
		id := r.find(trace.KindExpire, 1, of(oldOfA))
		over := r.event(id)
		r.drop(id)
		over.At = r.event(r.find(trace.KindAccept, 1, of(newOfA))).At
		r.insert(r.find(trace.KindAccept, 1, of(newOfA)), over)
	}},
	{"a holder spends a lease that it said is over", Settled, func(r *recording) {
		later(r, r.find(trace.KindAdmit, 2, of(oldOfB)), 100*ms)
		r.edit(r.find(trace.KindAdmit, 2, of(oldOfB)), func(e *trace.Event) { e.Last += 100 * ms })
		later(r, r.find(trace.KindExpire, 1, of(oldOfB)), 100*ms)
	}},
	{"a session settles a limit for another one", OneHolder, func(r *recording) {
		r.edit(r.find(trace.KindSettle, 1, nil), func(e *trace.Event) { e.Session = 99 })
	}},
	{"a limit is settled that never was", Behaviour, func(r *recording) {
		r.edit(r.find(trace.KindSettle, 1, nil), func(e *trace.Event) { e.Limit = 99 })
	}},
	{"a denial says that more is left than old leases leave", NoOverGrant,
		deny(1, func(e *trace.Event) { e.Amount = 1 })},
	{"a denial that waits beyond the end of all old leases", TTL,
		deny(1, func(e *trace.Event) { e.TTL += 20 * second })},
}
