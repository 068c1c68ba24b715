package timeline

import (
	"testing"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/trace"
)

// TestPartsAreDrawn: each renewal is drawn as a lease, and its admissions count in the account.
func TestPartsAreDrawn(t *testing.T) {
	const period = 1005 * ms
	w := newWorld(1, 100, period)
	w.elect(0)
	w.entry(trace.Event{Kind: trace.KindLimit, Limit: 1, Budget: "llm", Metric: "requests", Per: sec,
		Shape: twin.KindSliding, Slots: 1, Span: period, Amount: 100, OK: true})
	w.version = 8
	h := w.open(w.recorder(trace.RoleFleet, "app", "boot:1"), 1, "llm", "")
	w.version = 0
	for _, kept := range []int64{0, 7} {
		h.seq++
		w.record(h.file, trace.Event{Kind: trace.KindSend, Session: 1, Seq: h.seq, Attempt: h.seq})
		w.entry(trace.Event{Kind: trace.KindParts, Session: 1, Seq: h.seq, Limit: 1, Amount: 7,
			Kept: kept, Per: period, TTL: 30 * sec, OK: true})
		w.record(h.file, trace.Event{Kind: trace.KindPartsAccept, Session: 1, Seq: h.seq,
			Attempt: h.seq, Limit: 1, Amount: 7, Per: period, TTL: 30 * sec, Life: 29 * sec})
		for range 2 {
			w.record(h.file, trace.Event{Kind: trace.KindPartsAdmit, Session: 1, Limit: 1, N: 7,
				Count: 1, First: w.now, Last: w.now})
			w.sleep(2 * sec)
		}
	}
	w.record(h.file, trace.Event{Kind: trace.KindPartsRelease, Session: 1, Limit: 1})
	line, report := check(t, w.write(t, t.TempDir()))
	if report.Verdict != twin.Valid {
		t.Fatalf("%+v %v", report, report.Violation)
	}
	drawn := line.drawn.all()
	if len(drawn) != 2 || drawn[0].ending != renewed || drawn[1].ending != givenUp ||
		drawn[0].admitted != 14 || drawn[0].account.credits != 28 {
		t.Fatalf("got the leases %+v, want a renewed and a released one with 14 credits each", drawn)
	}
	if id := line.build(report).Accounts[0].Leases[0][0]; id != -2 || line.out.Late != 0 {
		t.Errorf("got the id %d and %d events without a lease, want -2 and 0", id, line.out.Late)
	}
}
