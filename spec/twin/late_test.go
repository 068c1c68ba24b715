package twin

import (
	"testing"

	"github.com/leased-io/leased/trace"
)

// dropFirst removes the first n events of a file, as rotation does.
func dropFirst(f *file, n int) {
	for _, r := range f.events[:n] {
		f.header.At = max(f.header.At, r.event.At)
	}
	f.header.Segment, f.events = 2, f.events[n:]
}

// TestLateClientFileIsNotInvalid: a client's file of a correct run may begin at any event.
func TestLateClientFileIsNotInvalid(t *testing.T) {
	for name, run := range map[string]func() *world{
		"story": story, "children": children, "kinds": kinds, "slots": work, "timed": timedCalls,
		"parts": movingParts, "direct": directTimed,
	} {
		for i, f := range run().files {
			for n := 1; n <= len(f.events) && f.header.Role != trace.RoleNode; n++ {
				w := run()
				dropFirst(w.files[i], n)
				if r := mustCheck(t, w.files); r.Verdict == Invalid {
					t.Errorf("%s, without the first %d events of %s: %v", name, n, f.name, r.Violation)
				}
			}
		}
	}
}

// TestSendsMissingFromALateFile: the log grants two requests of a child session, and the client's
// file has no send of the second one. That is a violation exactly if the file begins early enough
// to have that send. The checker once took the opening request, which it knows from the log, for
// the file's first send.
func TestSendsMissingFromALateFile(t *testing.T) {
	for dropped, want := range []string{
		"Grant.Sent", // the file begins with the first request's send
		"Grant.Sent", // with its acceptance
		"",           // with an admission, which may follow the second request's send
	} {
		w := timedWorld()
		p, app := w.put("tenants", "requests", 15, second, 0), w.process("app")
		h, l := w.openChild(app, p, "x", w.openParent("tenants"), 3)
		h.admit(l, 5)
		h.seq++
		w.entry(func() { h.charge(5, p) })
		h.expire(l)
		dropFirst(app, dropped)
		got := ""
		if v := mustCheck(t, w.files).Violation; v != nil {
			got = v.Action + "." + v.Guard
		}
		if got != want {
			t.Errorf("without the first %d events: got violation %q, want %q", dropped, got, want)
		}
	}
}

// TestRepaymentFromPartsBeforeTheFile: a repayment counts even if the file lacks the acceptance of
// the parts that it spends.
func TestRepaymentFromPartsBeforeTheFile(t *testing.T) {
	checkEdge(t, "Admit.Owing", func(w *world, excess int64) {
		r := w.region("east", w.sliding(30, 0), slidingPeriod)
		r.hold(10)
		dropFirst(r.file, len(r.file.events))
		w.record(r.file, trace.Event{Kind: trace.KindOwe, Session: r.id, Metric: "calls", Per: second,
			N: 3 + excess})
		r.record(trace.Event{Kind: trace.KindPartsAdmit, N: 3, First: w.now, Last: w.now, OK: true})
		r.hold(10)
		r.spend(1, 0)
	})
}

// TestDebtBeforeTheFirstRequest: a session owes before its first request, and the client's file
// begins with that request. The checker once took the repayment for one that was not owed.
func TestDebtBeforeTheFirstRequest(t *testing.T) {
	checkEdge(t, "Owe.Repaid", func(w *world, excess int64) {
		p, app := w.put("team", "calls", 9, second, 0), w.process("app")
		h := w.open(app, "team", "")
		h.owe(p, 3)
		dropFirst(app, len(app.events))
		l := h.acquire(9, p)[0]
		h.repay(l, 1)
		h.owe(p, 4) // from here on, the file has the debt
		h.repay(l, 4+excess)
	})
}

// TestSessionOpenedAfterTheFileBegan: the file has every debt of such a session, so a repayment
// needs one. Each case leaves the checker one way to tell when the session was opened.
func TestSessionOpenedAfterTheFileBegan(t *testing.T) {
	const hour = 3600 * second
	for _, tt := range []struct {
		name                            string
		otherHost, dated, earlierAnswer bool
		idle                            int64
		want                            string
	}{
		{name: "shared clock", idle: ms, want: "Owe.Repaid"},
		{name: "wall clocks", otherHost: true, dated: true, idle: hour, want: "Owe.Repaid"},
		{name: "earlier answer", otherHost: true, earlierAnswer: true, idle: ms, want: "Owe.Repaid"},
		{name: "within the skew", otherHost: true, dated: true, idle: second, want: string(Valid)},
		{name: "no evidence", otherHost: true, idle: hour, want: string(Valid)},
	} {
		w := directWorld()
		p, app := w.put("team", "calls", 9, 2*hour, 0), w.process("app")
		first := w.open(app, "team", "")
		first.acquire(1, p)
		if dropFirst(app, len(app.events)); tt.earlierAnswer {
			first.acquire(1, p)
		}
		w.sleep(tt.idle)
		later := w.open(app, "team", "")
		later.repay(later.acquire(5, p)[0], 5)
		if tt.otherHost {
			app.header.Clock = "another"
		}
		for _, f := range w.files {
			if tt.dated {
				f.header.Wall = wallOrigin + f.header.At
			}
		}
		if got, v := recordingOf(t, w.files).outcome(); got != tt.want {
			t.Errorf("%s: got %s (%v), want %s", tt.name, got, v, tt.want)
		}
	}
}
