//go:build nightly && !race

package cluster

import (
	"testing"
	"time"

	"github.com/leased-io/leased/core/budget"
)

// These tests are slow, and their results vary by a few percent with the order of goroutines.

// TestMovingDemand: a fleet uses nearly all of a budget although the demand jumps from one process
// to another every few seconds, each time away from one that has credits left.
func TestMovingDemand(t *testing.T) {
	limit := budget.Limit{Metric: "requests", Kind: budget.KindWindow, Amount: 1000,
		Per: 10 * time.Second}
	minute := limit
	minute.Per, minute.Amount = time.Minute, 6000
	for _, limit := range []budget.Limit{limit, minute} {
		for _, moving := range []Moving{{2 * time.Second, 110}, {3 * time.Second, 150}} {
			crowd := Crowd{Seed: 1, Limiters: 5, Windows: 6, Limit: limit, Moving: moving}
			use := utilise(t, crowd)
			t.Logf("%v, %+v: %.4f of the budget used, %.4f in the worst of %d windows; "+
				"%.1f calls per 1,000 admissions", limit.Per, moving, use.Utilisation(), use.Lowest,
				use.Windows, use.CallsPer1000())
			least := 0.97
			if limit.Per < time.Minute { // a fifth of a window passes before the demand moves
				least = 0.96
			}
			if got := use.Utilisation(); got < least || got > 1 {
				t.Errorf("%v, %+v: %.4f of the budget used, want %.2f..1", limit.Per, moving, got, least)
			}
		}
	}
}

// slidingCase is a fleet on a sliding limit, of which it uses least at the least.
type slidingCase struct {
	limiters, slots int
	amount          budget.Credits
	per             time.Duration
	least           float64
}

// TestSlidingUtilisation: nearly all of a sliding limit is used, since credits count from when they
// were spent, and not from the end of their lease's window.
func TestSlidingUtilisation(t *testing.T) {
	periods, cases := 2, []slidingCase{
		{10, budget.DefaultSlots, 6000, time.Minute, 0.95},
		{100, budget.DefaultSlots, 6000, time.Minute, 0.84},
	}
	if *crowds { // the table in docs/performance.md
		periods, cases = 8, nil
		for _, per := range []time.Duration{time.Second, 10 * time.Second, time.Minute, time.Hour} {
			for _, limiters := range []int{5, 20} {
				cases = append(cases, slidingCase{limiters, budget.DefaultSlots, 1000, per, 0})
			}
		}
	}
	for _, c := range cases {
		limit := budget.Limit{Metric: "requests", Kind: budget.KindSliding, Amount: c.amount,
			Per: c.per, Slots: c.slots}
		crowd := Crowd{Seed: 1, Limiters: c.limiters, Overload: 2, Limit: limit,
			Windows: periods * limit.Slots}
		use := utilise(t, crowd)
		t.Logf("%d limiters, %d per %v in %d slots: %.4f of the limit used; "+
			"%.1f calls per 1,000 admissions", c.limiters, c.amount, c.per, c.slots, use.Utilisation(),
			use.CallsPer1000())
		if got := use.Utilisation(); got < c.least || got > 1.01 {
			t.Errorf("%.4f of the limit used, want %.2f..1.01", got, c.least)
		}
	}
}
