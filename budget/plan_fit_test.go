package budget

import (
	"reflect"
	"testing"
	"time"
)

// blockedWithPlan returns a budget whose token bucket of 600 a minute is blocked, with one plan.
func blockedWithPlan(amount, burst Credits) Budget {
	return Budget{Name: "b", Keyed: true,
		Limits: []Limit{{Metric: "calls", Kind: KindBucket, Amount: 600, Burst: 600, Per: time.Minute,
			Blocked: true}},
		Plans: []Plan{{Name: "slow", Limits: []LimitAmount{
			{Metric: "calls", Amount: amount, Burst: burst}}}},
	}.Canonical()
}

// A plan that filled more slowly than its blocked bucket allowed made the stored budget invalid.
func TestPlansFitABlockedBucket(t *testing.T) {
	for _, burst := range []Credits{60, 6000} {
		stored := blockedWithPlan(1, burst)
		if stored.Validate() == nil {
			t.Fatalf("burst %d: the plan fits already", burst)
		}
		fitted, clamped := stored.FitBlocked(), stored.ClampPlans()
		if err := fitted.Validate(); err != nil || fitted.Limits[0].Amount != 600 ||
			!reflect.DeepEqual(fitted.Plans, stored.Plans) {
			t.Errorf("FitBlocked: got %+v, %v, want the same rate and plans", fitted, err)
		}
		inForce := stored.Plans[0].Limits[0].Resolve(stored.Limits[0])
		if err := clamped.Validate(); err != nil || clamped.Limits[0] != stored.Limits[0] ||
			clamped.Plans[0].Limits[0] != inForce {
			t.Errorf("ClampPlans: got %+v, %v, want the same limit, and %+v", clamped, err, inForce)
		}
		if !reflect.DeepEqual(stored, blockedWithPlan(1, burst)) {
			t.Errorf("the receiver was modified: %+v", stored)
		}
	}
	valid := blockedWithPlan(300, 600)
	if !reflect.DeepEqual(valid.FitBlocked(), valid) ||
		!reflect.DeepEqual(valid.ClampPlans(), valid) {
		t.Error("a valid budget was changed")
	}
}
