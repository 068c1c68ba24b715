package fsm

import (
	"testing"

	"github.com/leased-io/leased/budget"
)

// TestPacedBuckets sets a burst of 1 at 6,000 a minute in every way, before and after the upgrade.
func TestPacedBuckets(t *testing.T) {
	plain, paced := perMinuteBucket(6000), perMinuteBucket(6000)
	plain.Burst, paced.Burst = 20, 1
	plan := putWithPro(6000, plain)
	plan.PutBudget.Budget.Plans[0].Limits[0].Burst = 1
	override := budget.KeyOverride{LimitAmount: plan.PutBudget.Budget.Plans[0].Limits[0]}
	for name, c := range map[string]struct {
		command Command
		key     string
	}{
		"budget": {putWithPro(6000, paced), "k"},
		"plan":   {plan, "pro"},
		"all keys": {Command{SetLimit: &SetLimit{Budget: "b", Metric: "m", Amount: 6000, Burst: 1}},
			"k"},
		"one key": {Command{SetLimit: &SetLimit{Budget: "b", Metric: "m", Key: "k", Amount: 6000,
			Burst: 1}}, "k"},
		"key settings": {Command{SetKeys: &SetKeys{Budget: "b", Fields: budget.KeyOverrides,
			Keys: []budget.KeySettings{{Key: "k", Overrides: []budget.KeyOverride{override}}}}},
			"k"},
	} {
		r := openReplicas(t)
		r.mustApply(t, 0, upgradeTo(version7), putWithPro(6000, plain), assignKeys("pro", "pro"))
		if !bypassesLeader(version7, c.command) {
			if got := r.at(t, 0, c.command)[0]; got.Code != CodeInvalid {
				t.Errorf("%s at version 7: got %s", name, show(got))
			}
		}
		r.mustApply(t, 0, upgradeTo(version8))
		r.mustApply(t, sec(1), c.command)
		if got, _ := r.b.Use("b", c.key, sec(2)); got[0].Limit.Burst != 1 || got[0].Left != 16 {
			t.Errorf("%s: got %+v, want a burst of 1 and 16 credits", name, got[0])
		}
	}
}
