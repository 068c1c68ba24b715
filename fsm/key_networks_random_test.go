package fsm

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/test/testseed"
	"github.com/leased-io/leased/test/tier"
)

// bucketWithPlans returns a budget with a token bucket, and the plans "pro" and "basic".
func bucketWithPlans(amount, pro, basic budget.Credits) Command {
	c := putWithPro(pro, perMinuteBucket(amount))
	c.PutBudget.Budget.Plans = append([]budget.Plan{{Name: "basic",
		Limits: []budget.LimitAmount{{Metric: "m", Amount: basic}}}}, c.PutBudget.Budget.Plans...)
	return c
}

// keyAmounts are the plan and the override of a key. An override of -1 stands for none.
type keyAmounts struct {
	plan     string
	override budget.Credits
}

func (a keyAmounts) setOn(key string) Command {
	k := budget.KeySettings{Key: key, Plan: a.plan}
	if a.override >= 0 {
		k.Overrides = []budget.KeyOverride{
			{LimitAmount: budget.LimitAmount{Metric: "m", Amount: a.override}}}
	}
	return setKeysOf("b", budget.KeyPlan|budget.KeyOverrides, k)
}

// A change of a network visits no account. Its member must still have the credits of a key that is
// given the same amounts directly, and whose bucket is therefore resized at once.
func TestMemberOfNetworksRefillsLikeAKeyWithItsOwnAmounts(t *testing.T) {
	const member, control = "10.1.2.3", "control"
	sources := []string{member, "10.1.2.0/24", "10.1.2.9/24", "10.1.0.0/16", "0.0.0.0/0"}
	for seed := range testseed.Range(t, tier.Sample[uint64](20)) {
		random, r := rand.New(rand.NewPCG(seed, 0)), openReplicas(t)
		amount := func() budget.Credits { return 60 * (1 + budget.Credits(random.IntN(4))) }
		r.mustApply(t, 0, upgradeTo(version10), bucketWithPlans(120, amount(), amount()))
		set, now, changedAt := map[string]keyAmounts{}, budget.Instant(0), budget.Instant(0)
		for step := range 40 {
			now = now.Add([]time.Duration{0, time.Second, 7 * time.Second}[random.IntN(3)])
			operation := random.IntN(8)
			if operation > 1 { // a rate history omits amounts that have lasted no time
				now = max(now, changedAt+1)
				changedAt = now
			}
			switch operation {
			case 2:
				r.mustApply(t, now, bucketWithPlans(120, amount(), amount()))
			case 0, 1:
				if limits, _ := r.a.Use("b", member, now); limits[0].Limit.Blocked {
					continue
				}
				if got, want := drain(t, r, member, now, 0), drain(t, r, control, now, 0); got != want {
					t.Fatalf("seed %d, step %d: got %d credits, want %d", seed, step, got, want)
				}
			default:
				key := sources[random.IntN(len(sources))]
				set[key] = keyAmounts{[]string{"", "", "", "pro", "basic"}[random.IntN(5)],
					[]budget.Credits{-1, -1, -1, -1, -1, 0, amount(), amount()}[random.IntN(8)]}
				if key == sources[2] { // of two spellings, only the first plan or override counts
					set[key] = keyAmounts{set[key].plan, -1}
				}
				inherited := keyAmounts{override: -1}
				for _, source := range sources {
					if a := set[source]; a.override > 0 {
						inherited = keyAmounts{override: a.override}
						break
					} else if a.plan != "" {
						inherited.plan = a.plan
						break
					}
				}
				r.mustApply(t, now, set[key].setOn(key), inherited.setOn(control))
			}
		}
	}
}
