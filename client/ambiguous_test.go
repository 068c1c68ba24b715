package client

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

func TestShadowOutcomeOfAmbiguousLimits(t *testing.T) {
	b := budget.Budget{Limits: []budget.Limit{
		{Metric: "m", Amount: 10, Per: 24 * time.Hour},
		{Metric: "m", Amount: 20, Align: budget.AlignDay},
	}}.Canonical()
	s, lay := &setup{budget: "b"}, newLayout(b.Limits, nil, budget.Rules{})
	for i := range b.Limits {
		for _, verdict := range []Verdict{Denied, TooLarge} {
			direct := Decision{Verdict: verdict, Decider: new(lay.describe(i, "b"))}
			for _, d := range []Decision{direct, decisionOfRejection(direct.Err())} {
				if got := s.shadowOutcome(lay, d, false).Limit; int(got) != i {
					t.Errorf("%v: got limit %d, want %d", verdict, got, i)
				}
			}
		}
	}
}
