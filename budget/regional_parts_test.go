package budget_test

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

func TestMaxPartsRoundsDown(t *testing.T) {
	const most = budget.MaxAmount
	for _, c := range []struct {
		percent             int
		amount, burst, want budget.Credits
	}{
		{50, 1, 0, 0}, {50, 3, 0, 1}, {100, 1, 0, 1}, {1, 199, 0, 1}, {100, most, 0, most},
		{50, 10, 1, 0}, {50, 1, 5, 0}, {50, 3, 9, 3}, {50, most, most, most / 2},
	} {
		l := budget.Limit{Kind: budget.KindSliding, Amount: c.amount, Burst: c.burst, Per: time.Minute}
		if c.burst > 0 {
			l.Kind = budget.KindBucket
		}
		l = budget.Budget{Limits: []budget.Limit{l}}.Canonical().Limits[0]
		if got := (budget.Regional{Survive: time.Minute, Percent: c.percent}).MaxParts(l); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

// A part of a first-hit window would have no period, and a holder divided by that.
func TestFirstHitWindowsHaveNoParts(t *testing.T) {
	l := budget.Limit{Metric: "m", Kind: budget.KindWindow, Amount: 100, Per: time.Second,
		FirstHit: true}
	if (budget.Regional{Survive: time.Minute, Percent: 50}).UsesParts(l) {
		t.Error("a first-hit window uses parts")
	}
}
