package budget_test

import (
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

func ambiguousBudget() budget.Budget {
	return budget.Budget{Name: "b", Limits: []budget.Limit{
		{Metric: "m", Amount: 5, Align: budget.AlignHour},
		{Metric: "m", Amount: 5, Per: 24 * time.Hour, Kind: budget.KindSliding},
		{Metric: "m", Amount: 1000, Per: 24 * time.Hour},
		{Metric: "m", Blocked: true, Align: budget.AlignDay},
		{Metric: "n", Amount: 5, Align: budget.AlignDay},
	}}.Canonical()
}

func TestAmbiguous(t *testing.T) {
	limits := ambiguousBudget().Limits
	var k budget.KeySettings
	for i, want := range []struct {
		ambiguous bool
		suffix    string
	}{{}, {}, {true, ""}, {true, "@UTC"}, {}} {
		l := limits[i]
		a := budget.LimitAmount{Metric: l.Metric, Per: l.Per, Kind: l.Kind}
		if got := a.Ambiguous(limits); got != want.ambiguous || l.ZoneSuffix(limits) != want.suffix {
			t.Errorf("limit %d: got %t %q, want %+v", i, got, l.ZoneSuffix(limits), want)
		}
		k.Overrides = append(k.Overrides, budget.KeyOverride{LimitAmount: a})
	}
	rest, ambiguous := k.SplitAmbiguous(limits)
	if len(rest.Overrides) != 3 || !slices.Equal(ambiguous, k.Overrides[2:4]) {
		t.Errorf("got %+v and %+v, want 3 and 2 overrides", rest, ambiguous)
	}
	if again, none := rest.SplitAmbiguous(limits); !again.Equal(rest) || none != nil {
		t.Errorf("got %+v and %+v, want no change", again, none)
	}
}

// A blocked limit adopted the amount of another limit, so a budget differed from itself.
func TestAdoptAmbiguousLimits(t *testing.T) {
	if b := ambiguousBudget(); !b.Adopt(b).Equal(b) {
		t.Errorf("got %+v, want %+v", b.Adopt(b).Limits, b.Limits)
	}
}
