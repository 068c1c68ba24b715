package budget_test

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// TestBlockedLimits: an amount of 0 blocks a limit of each kind. What was charged before stays, and
// counts again once the limit has an amount.
func TestBlockedLimits(t *testing.T) {
	for _, open := range []budget.Limit{
		{Metric: "m", Kind: budget.KindWindow, Amount: 10, Per: time.Minute},
		{Metric: "m", Kind: budget.KindSliding, Amount: 10, Per: time.Minute},
		{Metric: "m", Kind: budget.KindBucket, Amount: 10, Burst: 10, Per: time.Minute},
		{Metric: "m", Kind: budget.KindSlots, Amount: 10, Per: time.Minute},
	} {
		t.Run(string(open.Kind), func(t *testing.T) {
			open = budget.Budget{Name: "b", Limits: []budget.Limit{open}}.Canonical().Limits[0]
			a := open.NewAccount(nil, 0)
			if !a.Charge(open, 0, 4) {
				t.Fatal("an open limit is not charged")
			}
			zero := open
			zero.Amount, zero.Burst = 0, 0
			blocked := budget.Budget{Name: "b", Limits: []budget.Limit{zero.ZeroBlocks()}}.Canonical().
				Limits[0].Adopt(open)
			if err := blocked.Validate(); err != nil || !blocked.Same(open) || blocked.InForce() != 0 {
				t.Errorf("got %+v, %v, want the limit of before, blocked", blocked, err)
			}
			if a.Left(blocked, 0) != 0 || a.Charge(blocked, 0, 1) {
				t.Error("a blocked limit grants")
			}
			again, err := blocked.Resized(open, 10, 0)
			if err != nil || again.InForce() != 10 || a.Left(again, 0) != 6 || again.Used(a, 0) != 4 {
				t.Errorf("got %+v, %v with %d left and %d used, want 6 and 4",
					again, err, a.Left(again, 0), again.Used(a, 0))
			}
		})
	}
	window := budget.Limit{Metric: "m", Kind: budget.KindWindow, Amount: 1, Per: time.Minute}
	if _, err := window.Resized(window, 1, 1); err == nil {
		t.Error("a window has a burst")
	}
}

// TestSettledCharges: what is known to be spent for good counts until the latest instant at which
// it can have been, and the rest until the last lease ends.
func TestSettledCharges(t *testing.T) {
	a := budget.Account{Used: 10}
	a.Settle(3, 20, 0)
	a.Settle(2, 30, 25) // apart: the first can be spent no more at 25
	a.Settle(1, 28, 25) // together with the one before
	for at, want := range map[budget.Instant]budget.Credits{10: 10, 20: 7, 29: 7, 30: 4, 50: 0} {
		if got := a.ChargedAfter(at, 50); got != want {
			t.Errorf("at %d: %d are charged, want %d", at, got, want)
		}
	}
}
