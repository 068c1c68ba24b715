package demo

import (
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/spec/twin"
)

func TestText(t *testing.T) {
	for want, change := range map[string]func(*Report){
		"Trace: /tmp/trace\nVALID: 67,926 events checked, no window exceeded": func(*Report) {},
		"VIOLATION: WindowBound: 2 of 1\n": func(r *Report) {
			r.Check.Verdict = twin.Invalid
			r.Check.Violation = &twin.Violation{Invariant: "WindowBound", Text: "2 of 1"}
		},
		"UNKNOWN: the recorded events show no violation, but\n  7 events were lost\n": func(
			r *Report) {
			r.Check.Verdict, r.Check.Reasons = twin.Unknown, []string{"7 events were lost"}
		},
		"This machine was too busy": func(r *Report) { r.MaxLagSec = 1 },
		"Interrupted: ":             func(r *Report) { r.Interrupted = true },
		"3 requests failed. The first error:\n  no route\n": func(r *Report) {
			r.Requests.Failed, r.Requests.Failure = 3, "no route"
		},
	} {
		r := &Report{Check: &twin.Report{Verdict: twin.Valid, Events: 67926}, TraceDir: "/tmp/trace"}
		change(r)
		if got := r.Text(); !strings.Contains(got, "\n"+want) {
			t.Errorf("want %q in\n%s", want, got)
		}
	}
}

func TestReportWindows(t *testing.T) {
	use := func(metric string, admitted, denials int64) Use {
		return Use{Metric: metric, Amount: 1000, Admitted: admitted, Denials: denials}
	}
	r := Report{}
	windows := [][]Use{
		{use("a", 990, 1), use("b", 980, 1)}, // both ran out: a was used more
		{use("a", 400, 0), use("b", 960, 9)}, // b ran out
		{use("a", 300, 0), use("b", 300, 0)}, // neither
		{use("a", 500, 1), use("b", 400, 0)}, // a ran out, but then nobody wanted more
		{use("a", 10, 7), use("b", 1001, 0)}, // the end
	}
	for i := range windows {
		for j := range windows[i] {
			windows[i][j].Window = int64(i)
		}
	}
	denials := windowLoad{denied: 10}
	r.addWindows(windows, map[int64]windowLoad{0: denials, 1: denials, 2: denials, 4: denials})
	for i, want := range []Window{
		{Binding: "a", Utilisation: 0.99}, {Binding: "b", Utilisation: 0.96}, {},
		{Binding: "a", Utilisation: 0.5},
		{Binding: "a", Utilisation: 0.01, Cut: true},
	} {
		got := r.Windows[i]
		if got.Binding != want.Binding || got.Utilisation != want.Utilisation ||
			got.Cut != want.Cut {
			t.Errorf("window %d: got %+v, want %+v", i, got, want)
		}
	}
	if got, want := *r.Full, (FullReport{Count: 2, Lowest: 0.96, Worst: 1, Mean: 0.975}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	want := []LimitReport{
		{Metric: "a", Amount: 1000, Fullest: 990},
		{Metric: "b", Amount: 1000, Fullest: 1001, Window: 4, Overshoot: 1},
	}
	if !slices.Equal(r.Limits, want) {
		t.Errorf("got %+v, want %+v", r.Limits, want)
	}
}
