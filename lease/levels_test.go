package lease

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// TestLimitsOfOtherBudgetsAreOthers: a limit of the parent looks like one of the budget, and
// another parent's looks like it too; leases of the one are never spent on the other.
func TestLimitsOfOtherBudgetsAreOthers(t *testing.T) {
	limits := perMinute(100, 100)
	limits[1].Metric = limits[0].Metric
	under := func(parent string) budget.Levels {
		return budget.Levels{{Budget: "team", Limits: 1}, {Budget: parent, Limits: 1}}
	}
	r := newRig(t, limits...)
	r.h.setLimits(limits, under("org"))
	r.holds(50*time.Second, 20, 30)
	r.live(20, 30)
	r.h.setLimits(limits, under("org"))
	r.live(20, 30)
	r.h.setLimits(limits, under("other"))
	r.live(20, 0)
	r.admits(Pending, 1, 1) // it has nothing of the other parent
	r.h.setLimits(limits[:1], nil)
	r.live(20)
}

// TestALimitThatBecomesLikeItsParents: the leases stay where they were, above.
func TestALimitThatBecomesLikeItsParents(t *testing.T) {
	limits := perMinute(100, 100)
	limits[1].Metric, limits[1].Per = limits[0].Metric, time.Hour
	levels := budget.Levels{{Budget: "team", Limits: 1}, {Budget: "org", Limits: 1}}
	r := newRig(t, limits...)
	r.h.setLimits(limits, levels)
	r.holds(50*time.Second, 20, 30)
	limits[0].Per = time.Hour
	r.h.setLimits(limits, levels)
	r.live(0, 30)
}

// TestInsaneLevels: an answer whose levels are not those of its limits is not taken.
func TestInsaneLevels(t *testing.T) {
	limits := perMinute(100, 100)
	with := func(levels ...budget.Level) bool { return validTerms(limits, levels, budget.Rules{}) }
	if !with() || !with(budget.Level{Budget: "a", Limits: 2}) ||
		with(budget.Level{Budget: "a", Limits: 1}) {
		t.Error("levels are judged wrongly")
	}
}
