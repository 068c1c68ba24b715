//go:build nightly

package sim

import "testing"

// TestMinimise breaks a rule, and has the first schedule that shows it made smaller: what is
// left fails for the same reason, also as a failure prints it, and is smaller in most ways.
func TestMinimise(t *testing.T) {
	rules := []Broken{TimeFromReceipt, ResumeAhead}
	for _, rule := range rules {
		var o Options
		var why Finding
		for s := uint64(1); why.Reason == ""; s++ {
			if s > brokenSeeds {
				t.Fatalf("no schedule of %d broke the bound", brokenSeeds)
			}
			o = drawBasic(s)
			if !o.onlyWindows() { // the other kinds need longer schedules to overshoot
				continue
			}
			o.Broken = rule
			why = ExamineUnrecorded(o).Finding
		}
		plays := 0
		small := Minimise(o, minimising, func(o Options) bool {
			plays++
			return ExamineUnrecorded(o).Finding.Reason == why.Reason
		})
		t.Logf("%s, %d plays: %s\n  %v\n  %v", rule, plays, why.Reason, o, small)
		again, err := ParseOptions(small.String())
		if err != nil {
			t.Fatal(err)
		}
		if got := ExamineUnrecorded(again).Finding; got.Reason != why.Reason {
			t.Errorf("%v: %q, want %q", again, got.Reason, why.Reason)
		}
		if faultsOf(small) > 2 || small.Holders > o.Holders || small.Length > o.Length/2 ||
			plays > minimising {
			t.Errorf("not small: %v", small)
		}
	}
}
