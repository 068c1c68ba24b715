//go:build nightly

package kinds

import (
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/spec/twin"
)

// These tests check that the generators reach the model's steps and the limits' bounds. They use
// fixed seeds, because another range of seeds may miss a rare step.

// TestScheduleCoverage: the schedules take every step of sliding windows and token buckets, and
// exhaust both kinds of limit.
func TestScheduleCoverage(t *testing.T) {
	var covered twin.Coverage
	fullest := map[budget.Kind]float64{}
	for seed := uint64(1); seed <= 160; seed++ {
		_, r := checkSchedule(t, Draw, seed)
		if f := r.FullestInterval; f != nil {
			kind := budget.Kind(f.Kind)
			fullest[kind] = max(fullest[kind], float64(f.Admitted)/float64(f.Bound))
		}
		covered.Merge(r.Coverage)
	}
	if fullest[budget.KindSliding] < 1 || fullest[budget.KindBucket] < 1 {
		t.Errorf("no schedule reaches a bound: %v", fullest)
	}
	for _, step := range covered.Missing() {
		switch step {
		case "TakeOver", "FailOpen", "Crash": // as in the simulation
		case "Beat", "DenySlots", "Release": // of slots
		case "PutBudget": // of parent budgets
		case "PutCharged", "Settle": // of later cluster versions, which Play has
		case "Refund", "RefundNone", "Owe", "Repay": // of reservations
		case "SetCalendar", "Announce", "Leap", "Slow", "TellZone": // of PlayCalendar
		default:
			t.Errorf("no schedule took the step %s", step)
		}
	}
}

// TestSlotCoverage: at some instant all slots are held, according to the oracle, which knows the
// true time, and to the trace checker.
func TestSlotCoverage(t *testing.T) {
	var covered twin.Coverage
	oracle, checker := 0.0, 0.0
	for seed := uint64(1); seed <= 120; seed++ {
		out, r := checkSchedule(t, DrawSlots, seed)
		covered.Merge(r.Coverage)
		oracle = max(oracle, out.Fullest)
		if f := r.FullestInterval; f != nil && f.Kind == twin.KindSlots {
			checker = max(checker, float64(f.Admitted)/float64(f.Bound))
		}
	}
	if oracle != 1 || checker != 1 {
		t.Errorf("largest share of slots held: oracle %.2f, checker %.2f; want 1", oracle, checker)
	}
	wantSteps(t, covered, "Beat", "DenySlots", "Release", "GiveUp", "Return", "ReturnRefused")
}

// TestFamilyCoverage: some schedule exhausts a parent budget.
func TestFamilyCoverage(t *testing.T) {
	var covered twin.Coverage
	parent := 0.0
	for seed := uint64(1); seed <= 60; seed++ {
		_, r := checkSchedule(t, DrawFamily, seed)
		covered.Merge(r.Coverage)
		if f := r.Fullest; f != nil && strings.HasPrefix(f.Budget, "above") {
			parent = max(parent, float64(f.Admitted)/float64(f.Bound))
		}
	}
	if parent != 1 {
		t.Errorf("largest share of a parent budget used: %.2f, want 1", parent)
	}
	wantSteps(t, covered, "PutBudget", "GrantCompanion", "AcceptCompanion", "Return")
}

// TestLogCoverage: each generator of logs takes the common steps and its own.
func TestLogCoverage(t *testing.T) {
	common := []string{"TakeOver", "PutLimitEmpty", "GrantPast", "DenySlides", "DenyEmpty", "Return",
		"ReturnRefused", "Lapse"}
	own := map[string][]string{
		"Play":         {"ChangeBucket", "RefillCapped", "RefillOver", "DenyRefills"},
		"PlaySlots":    {"Beat", "DenySlots"},
		"PlayErrands":  {"Owe", "Repay"},
		"PlayCalendar": {"SetCalendar", "Announce", "Leap", "Slow", "TellZone"},
	}
	for _, g := range logGenerators {
		t.Run(g.name, func(t *testing.T) {
			steps := slices.Concat(common, own[g.name])
			if g.name != "PlayExtended" { // a regional budget has no keys
				steps = append(steps, "ChangeKey")
			}
			wantSteps(t, g.check(t, 1, 200), steps...)
		})
	}
}
