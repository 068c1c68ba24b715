package twin

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/trace"
)

// separateClocks gives each file a clock of its own, hours away from the others.
func separateClocks(files []*file) {
	for i, f := range files {
		offset := int64(i%3*7+i) * 3600 * second
		f.header.Clock, f.header.At = f.name, f.header.At+offset
		shiftClock(f, 0, offset)
	}
}

// shiftClock adds d to the readings of a file that are at or after from.
func shiftClock(f *file, from, d int64) {
	for i := range f.events {
		e := &f.events[i].event
		for _, at := range []*int64{&e.At, &e.First, &e.Last} {
			if *at != 0 && *at >= from {
				*at += d
			}
		}
	}
}

func mustCheck(t *testing.T, files []*file) *Report {
	t.Helper()
	r, err := checkFiles(t, files, Options{})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// TestSeparateClocksCheckEverything: a correct run has the same fullest interval whether all, some
// or none of its files share a clock, and nothing is left unchecked.
func TestSeparateClocksCheckEverything(t *testing.T) {
	for name, run := range map[string]func() *world{
		"kinds": kinds, "slots": work, "timed": timedCalls, "parts": movingParts, "direct": directTimed,
	} {
		want := mustCheck(t, run().files)
		for _, shared := range []int{0, len(run().files) - 1} {
			w := run()
			separateClocks(w.files[shared:])
			r := mustCheck(t, w.files)
			got, full := r.FullestInterval, want.FullestInterval
			if r.Verdict != Valid || !r.RealTimeChecked || !slices.Equal(r.Unchecked, want.Unchecked) ||
				got == nil || got.Admitted*full.Bound != full.Admitted*got.Bound {
				t.Errorf("%s, %d files on one clock: got %s (%v), real time %t, unchecked %q, interval "+
					"%+v; want %+v", name, shared, r.Verdict, r.Violation, r.RealTimeChecked, r.Unchecked,
					got, full)
			}
		}
	}
}

// loseLeader stops cluster time for d, while the hosts' clocks run.
func (w *world) loseLeader(d int64) {
	w.resign()
	w.sleep(d)
	w.elect(0)
}

// TestLeaderlessTime: what a client does while cluster time stands still is no overshoot.
func TestLeaderlessTime(t *testing.T) {
	for name, play := range map[string]func(w *world){
		"a lease is settled": func(w *world) {
			s := w.sliding(30, 0)
			h := w.open(w.process("app"), "team", "")
			l := h.acquireTimed(30, s, second)
			w.loseLeader(900 * ms)
			h.admit(l, 30)
			h.expire(l)
			h.closeTimed(s)
			w.until(w.t + 1010*ms)
			w.open(w.process("web"), "team", "").spendLease(30, s)
		},
		"slots are returned": func(w *world) {
			p := w.putPolicy(slotsOf(30), 0)
			h := w.open(w.process("app"), "team", "")
			l := h.take(p, nil, 0, 30, 0)
			w.loseLeader(900 * ms)
			h.giveBack(l, 30)
			b := w.open(w.process("web"), "team", "")
			b.work(b.take(p, nil, 0, 30, 0), 30)
		},
		"parts are reused, renewed and released": func(w *world) {
			s := w.sliding(30, 0)
			r := w.spendingRegion(s, 30)
			for range 2 {
				w.loseLeader(slidingPeriod)
				r.spend(30, 0)
				r.hold(30)
			}
			r.hold(0)
			w.until(w.t + 1 + slidingPeriod)
			w.spendingRegion(s, 30)
		},
	} {
		w := directWorld()
		play(w)
		separateClocks(w.files)
		r := mustCheck(t, w.files)
		if f := r.FullestInterval; r.Verdict != Valid || f == nil || f.Admitted != 30 {
			t.Errorf("%s: got %s (%v), interval %+v; want valid with 30", name, r.Verdict, r.Violation, f)
		}
	}
}

// TestUnrecordedReturnOfSlots: a process returns its slots, and dies before its file has that.
func TestUnrecordedReturnOfSlots(t *testing.T) {
	checkBound(t, Granted, "were granted", func(w *world, excess int64) {
		p := w.putPolicy(slotsOf(30), 0)
		a, b := w.open(w.process("a"), "team", ""), w.open(w.process("b"), "team", "")
		l := a.take(p, nil, 0, 30, 0)
		a.file.complete = false
		w.entry(func() { a.takeBack(l, 10) })
		b.work(b.take(p, nil, 0, 10+excess, 0), 1)
	})
}

// TestRenewedSlotsAreNotHeldTwice: keeping a lease beside its renewal exceeds the bound.
func TestRenewedSlotsAreNotHeldTwice(t *testing.T) {
	checkBound(t, AtMostL, "60 slots", func(w *world, excess int64) {
		p := w.putPolicy(slotsOf(30), 0)
		h := w.open(w.process("app"), "team", "")
		l := h.take(p, nil, 0, 30, 0)
		h.work(l, 1)
		h.take(p, l, 30, 0, 0)
		h.file.events[len(h.file.events)-1].event.At += excess * ms // the end of l
	})
}

// TestFileEndsAtARenewal: a client ends a lease at the instant at which it accepts the renewal, and
// its file may end between the two events. A later event shows that it kept both leases.
func TestFileEndsAtARenewal(t *testing.T) {
	for _, continues := range []bool{false, true} {
		w := upgraded()
		p, app := w.putPolicy(slotsOf(30), 0), w.process("app")
		h := w.open(app, "team", "")
		l := h.take(p, nil, 0, 30, 0)
		h.work(l, 1)
		renewal := h.take(p, l, 30, 0, 0)
		app.events, app.complete = app.events[:len(app.events)-1], false
		if continues {
			h.work(renewal, 1)
		}
		v := mustCheck(t, w.files).Violation
		if (v != nil) != continues || v != nil && v.Invariant != AtMostL {
			t.Errorf("the file continues: %t; got violation %v", continues, v)
		}
	}
}

// TestLaggingClock: a client's clock stops for a while. That is reported, and it is a violation if
// causal order proves that the client used a lease after its end.
func TestLaggingClock(t *testing.T) {
	for _, c := range []struct {
		limit       *policy
		pause, lost int64
		want        string
		reported    bool
	}{
		{perWindow(100, second), 500 * ms, 4 * ms, "", false},
		{perWindow(100, second), 500 * ms, 20 * ms, "", true},
		{perWindow(100, second), 950 * ms, 100 * ms, "", true},
		{perWindow(100, second), 975 * ms, 100 * ms, NoCarryOver, true},
		{perWindow(100, second), 2 * second, 1500 * ms, NoCarryOver, true},
		{slotsOf(100), 2 * second, 1500 * ms, NeverEarly, true},
	} {
		w := upgraded()
		p, app := w.putPolicy(c.limit, 0), w.process("app")
		a, b := w.open(app, "team", ""), w.open(app, "team", "")
		l := a.asks(p, 10)
		w.sleep(c.pause)
		resumed := w.now
		b.asks(p, 10)
		w.sleep(20 * ms)
		a.work(l, 1)
		shiftClock(app, resumed, -c.lost)
		separateClocks(w.files)
		r, got := mustCheck(t, w.files), ""
		if r.Violation != nil {
			got = r.Violation.Invariant
		}
		if got != c.want || r.RealTimeChecked == c.reported ||
			hasUnchecked(r, "whether 1 client (app) stopped using") != c.reported {
			t.Errorf("%d ns lost: got %v, unchecked %q; want %q, reported %t", c.lost, r.Violation,
				r.Unchecked, c.want, c.reported)
		}
	}
}

// TestLaggingClocksShareOneLine: the list of gaps is capped, so one line for each lagging client
// would displace the other gaps.
func TestLaggingClocksShareOneLine(t *testing.T) {
	w := upgraded()
	p := w.putPolicy(perWindow(1000, second), 0)
	for i := range maxNotes + 1 {
		app := w.process(fmt.Sprint("app", i))
		a, b := w.open(app, "team", ""), w.open(app, "team", "")
		a.work(a.asks(p, 10), 1)
		w.sleep(500 * ms)
		resumed := w.now
		b.asks(p, 10)
		shiftClock(app, resumed, -100*ms)
		app.complete = false
	}
	separateClocks(w.files)
	r := mustCheck(t, w.files)
	if r.Verdict != Valid || r.RealTimeChecked || len(r.Unchecked) != 2 ||
		!hasUnchecked(r, "whether 21 clients (app0, app1, app2 and 18 more) stopped using leases in "+
			"time: the clock of app0 advanced") || !hasUnchecked(r, "21 clients that crashed") {
		t.Errorf("got %s (%v), real time %t, unchecked %q; want a line on the clocks and one on the "+
			"crashes", r.Verdict, r.Violation, r.RealTimeChecked, r.Unchecked)
	}
}

func hasUnchecked(r *Report, text string) bool {
	return slices.ContainsFunc(r.Unchecked, func(s string) bool { return strings.Contains(s, text) })
}

// TestMissingLeaderIsReported: a follower's file alone does not bound the cluster clock.
func TestMissingLeaderIsReported(t *testing.T) {
	w := newWorld(2)
	w.elect(0)
	w.spendAll(w.putPolicy(perSlots(100), 0), 10)
	w.until(2 * second)
	separateClocks(w.files)
	r := mustCheck(t, w.files[1:])
	if r.Verdict != Valid || r.RealTimeChecked || r.Incomparable != 1 || r.FullestInterval == nil ||
		!hasUnchecked(r, "the speed of the cluster's clock during 2s") {
		t.Errorf("got %s, real time %t, %d incomparable, interval %v, unchecked %q", r.Verdict,
			r.RealTimeChecked, r.Incomparable, r.FullestInterval, r.Unchecked)
	}
}

// TestUnrecordedRequest: an admission whose request is lost may be anywhere in its lease.
func TestUnrecordedRequest(t *testing.T) {
	w := timedWorld()
	s, app := w.sliding(30, 0), w.process("app")
	h := w.open(app, "team", "")
	l := h.acquireTimed(30, s, second)
	app.events = nil
	w.record(app, trace.Event{Kind: trace.KindGap, N: 2})
	h.admit(l, 30)
	h.report(l, 30, w.t+10*ms, true)
	w.until(w.t + 1020*ms)
	w.open(w.process("web"), "team", "").spendLease(30, s)
	separateClocks(w.files)
	r := mustCheck(t, w.files)
	if r.Verdict != Unknown || r.Incomparable != 1 || r.FullestInterval.Admitted != 30 {
		t.Errorf("got %s (%v), %d incomparable, interval %+v", r.Verdict, r.Violation, r.Incomparable,
			r.FullestInterval)
	}
}
