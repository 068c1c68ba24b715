//go:build !race

package cluster

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/spec/twin"
)

// utilise plays a crowd, whose trace has to be valid.
func utilise(t *testing.T, crowd Crowd) (use Use) {
	t.Helper()
	var err error
	dir := t.TempDir()
	synctest.Test(t, func(*testing.T) { use, err = Utilise(crowd, dir) })
	if err != nil {
		t.Fatalf("%d limiters: %v", crowd.Limiters, err)
	}
	if use.Report.Verdict != twin.Valid {
		t.Fatalf("%d limiters: %s %v %v", crowd.Limiters, use.Report.Verdict, use.Report.Violation,
			use.Report.Reasons)
	}
	return use
}

// TestUtilisation: under threefold overload a fleet uses nearly all of its budget, and never more,
// however many limiters share it.
func TestUtilisation(t *testing.T) {
	sizes, windows := []int{8}, 4
	if *crowds {
		sizes, windows = []int{2, 8, 32, 128, 512}, 20
	}
	for _, limiters := range sizes {
		crowd := Crowd{Seed: 1, Limiters: limiters, Overload: 3, Windows: windows,
			Limit: budget.Limit{Metric: "requests", Kind: budget.KindWindow, Amount: 1000,
				Per: 10 * time.Second}}
		began := time.Now()
		use := utilise(t, crowd)
		t.Logf("%4d limiters: %.4f of the budget used in %d windows, %.4f in the worst; "+
			"%.1f calls per 1,000 admissions; %d offers; %s, overshoot 0; %v",
			limiters, use.Utilisation(), use.Windows, use.Lowest, use.CallsPer1000(), use.Offers,
			use.Report.Verdict, time.Since(began).Round(time.Second))
		if got := use.Utilisation(); got < 0.98 || got > 1 {
			t.Errorf("%d limiters: %.4f of the budget used, want 0.98..1", limiters, got)
		}
	}
}

// theTenants are three whose demand in a window of 1,000 credits is unlike.
var theTenants = []Part{{"modest", 2, 150}, {"heavy", 3, 1500}, {"greedy", 12, 6000}}

// TestSharedBudget is a sample of TestSharing that asserts only what holds in any order of
// goroutines: the trace is valid, credits are withheld, and every tenant is served.
func TestSharedBudget(t *testing.T) {
	use := utilise(t, Crowd{Seed: 1, Limiters: 17, Windows: 2, Parts: theTenants,
		Sharing: &budget.Sharing{By: "team"},
		Limit: budget.Limit{Metric: "requests", Kind: budget.KindWindow, Amount: 1000,
			Per: 10 * time.Second}})
	if use.Withheld() == 0 || slices.Contains(use.Parts, 0) {
		t.Errorf("%d requests withheld; admitted by tenant: %v", use.Withheld(), use.Parts)
	}
}
