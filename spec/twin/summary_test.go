package twin

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/trace"
)

func TestSummaryInAUsersWords(t *testing.T) {
	from := time.Date(2026, 3, 14, 12, 0, 0, 0, time.UTC)
	r := Report{Verdict: Valid, Requests: 12_345, Nodes: []string{"n1"}, Fleet: []string{"a", "b"},
		From: from, To: from.Add(90 * time.Minute), Checkpoint: 7,
		Fullest: &WindowTally{Budget: "llm", Key: "a\nb", Metric: "microdollars", Align: "month",
			Admitted: 1_234_500_125, Bound: 2_000_000_000},
		FullestInterval: &IntervalTally{Budget: "api", Metric: "requests", Kind: KindSliding,
			Per: 2 * 24 * 3600 * second, Admitted: 999, Bound: 1000},
		Unchecked: []string{"this"}, Outside: []string{"that"}}
	want := []string{
		"VALID: no limit was exceeded in 12,345 recorded admissions (1 node, 2 clients), but the " +
			"check is partial and other usage was outside the bound.",
		"Period: 2026-03-14 12:00:00 to 13:30:00 UTC (1h30m), from a checkpoint.",
		`Busiest: llm, key "a\nb", $1,234.500125 of $2,000.00 in one calendar month, ` +
			`not counting usage before the period.`,
		"Busiest at any time: api, 999 of 1,000 requests in a sliding window of 2d.",
		"Not checked: this.",
		"Outside the bound: that.",
	}
	if got := r.Summary(); !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestRequestsCountOnce(t *testing.T) {
	var c requestCounter
	for i, step := range []struct {
		limit                    uint64
		count, first, last, want int64
	}{
		{1, 5, 1, 5, 5}, {1, 5, 6, 10, 5},
		{2, 10, 1, 10, 0},                    // the same requests, on a second limit
		{3, 4, 11, 14, 4}, {4, 4, 11, 14, 0}, // two limits have replaced both
		{4, 2, 15, 16, 2}, {3, 2, 15, 16, 0},
	} {
		e := trace.Event{N: step.count, Count: step.count, First: step.first, Last: step.last}
		if got := c.add(step.limit, &e); got != step.want {
			t.Errorf("step %d: got %d new requests, want %d", i, got, step.want)
		}
	}
}

// TestAdmissionsNeedCredits: an edit of count or continued alone once raised the headline's number.
func TestAdmissionsNeedCredits(t *testing.T) {
	for name, edit := range map[string]func(*trace.Event){
		"count":     func(e *trace.Event) { e.Count += 5000 },
		"continued": func(e *trace.Event) { e.Continued = -5000 },
	} {
		run := newCreditRun(KindWindow)
		run.spend(16)
		r := recordingOf(t, run.files)
		change(trace.KindAdmit, 1, edit)(r)
		if report, _ := r.check(); report.Requests != 16 || report.Admissions != 16 {
			t.Errorf("%s: got %d requests and %d admissions, want 16", name, report.Requests,
				report.Admissions)
		}
	}
}

func TestOveruseOfALeaseIsDescribed(t *testing.T) {
	for nth, want := range map[int]string{
		1: "the client admitted 91 credits on lease 1, which granted 2",
		2: "the client admitted 91 credits on lease 1, which granted 2 and had 1 left",
	} {
		run := newCreditRun(KindWindow)
		l := run.h.acquire(2, run.p)[0]
		run.h.admit(l, 1)
		run.h.admit(l, 1)
		r := recordingOf(t, run.files)
		change(trace.KindAdmit, nth, func(e *trace.Event) { e.N = 91 })(r)
		if report, _ := r.check(); report.Violation == nil || report.Violation.Text != want {
			t.Errorf("got %v, want %q", report.Violation, want)
		}
	}
}

func TestOneLostEventIsSingular(t *testing.T) {
	run := newCreditRun(KindWindow)
	run.spend(1)
	run.record(run.h.file, trace.Event{Kind: trace.KindGap, N: 1})
	got := strings.Join(mustCheck(t, run.files).Reasons, "\n")
	if !strings.Contains(got, "1 event was lost") {
		t.Errorf("got %q", got)
	}
}

// TestSummaryNamesGaps has a run for each thing that a valid verdict does not cover.
func TestSummaryNamesGaps(t *testing.T) {
	for _, tc := range []struct {
		play func(*exemptRun)
		want []string
	}{
		{func(*exemptRun) {}, []string{"(3 nodes, 1 client).\n", "Proof: Theorem 1 covers this run."}},
		{func(r *exemptRun) {
			r.open(r.process("lost"), "api", "").acquire(6, r.limit)
			r.files = r.files[:len(r.files)-1]
		}, []string{"partial.\n", "Not checked: 6 credits went to processes without a trace."}},
		{func(r *exemptRun) { r.reserves(r.limit, 2, 60*second) }, []string{
			"one window of 1h.\nNot checked: the use of 1 durable reservation,",
			"in part. Not proved: durable reservations."}},
		{func(r *exemptRun) {
			r.relate("api", "", "")
			r.relate("team", "", "api")
		}, []string{"in part. Not proved: parent budgets."}},
		{func(r *exemptRun) {
			const name = "login/start-1m/sliding-per-59.702s:inline"
			r.limit = r.put(name, "requests", 11, 3600*second, 0)
			r.grant(r.open(r.client.file, name, ""))
		}, []string{"Not checked: where first-hit windows", "Not proved: first-hit windows."}},
	} {
		r := newExemptRun()
		tc.play(r)
		report, err := checkFiles(t, r.files, Options{})
		if err != nil {
			t.Fatal(err)
		}
		text := strings.Join(report.Summary(), "\n")
		for _, want := range tc.want {
			if report.Verdict != Valid || !strings.Contains(text, want) {
				t.Errorf("got\n%s\nwant a valid verdict with %q", text, want)
			}
		}
	}
}
