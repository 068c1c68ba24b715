package fsm

import (
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// bucketWithPlan puts a keyed token bucket with one plan. An amount of 0 blocks it.
func bucketWithPlan(amount, burst budget.Credits, plan ...budget.LimitAmount) Command {
	l := budget.Limit{Metric: "m", Kind: budget.KindBucket, Amount: amount, Burst: burst,
		Per: time.Minute}
	return Command{PutBudget: &PutBudget{Budget: budget.Budget{Name: "b", Keyed: true,
		Limits: []budget.Limit{l.ZeroBlocks()}, Plans: []budget.Plan{{Name: "p", Limits: plan}}}}}
}

// eachSecond applies each command in an entry of its own, and requires that it succeeds.
func eachSecond(t *testing.T, s *State, commands ...Command) {
	t.Helper()
	for _, c := range commands {
		if res := s.applyAt(s.t.Add(time.Second), c)[0]; res.Code != CodeDone {
			t.Fatalf("got %s, want done", show(res))
		}
	}
}

var onPlan = setKeysOf("b", budget.KeyPlan, budget.KeySettings{Key: "k", Plan: "p"})

// Each of these logs broke an invariant, so that no later snapshot could be restored.
func TestBucketsKeepTheirInvariants(t *testing.T) {
	forBothLedgers(t, testBucketsKeepTheirInvariants)
}

func testBucketsKeepTheirInvariants(t *testing.T, v Version) {
	var edits []Command
	for range 3 {
		for i := range budget.Credits(maxRateHistory) {
			edits = append(edits, bucketWithPlan(1000+i, 0))
		}
		edits = append(edits, bucketWithPlan(1000, 0, budget.LimitAmount{Metric: "m", Amount: 5000}))
	}
	for name, tt := range map[string]struct {
		commands []Command
		broken   string // by version 7
	}{
		"an override beside a plan": {commands: []Command{
			bucketWithPlan(600, 0, budget.LimitAmount{Metric: "m", Amount: 10, Burst: 60}), onPlan,
			{SetLimit: &SetLimit{Budget: "b", Metric: "m", Amount: 2400, Burst: 600}}}},
		"a plan that exceeds a blocked bucket": {broken: "Overrides", commands: []Command{
			bucketWithPlan(600, 50),
			bucketWithPlan(0, 0, budget.LimitAmount{Metric: "m", Amount: 100, Burst: 200}), onPlan}},
		"many edits of a plan": {broken: "Overrides", commands: append(edits, onPlan)},
		"a reset of the largest bucket": {broken: "NoOverGrant", commands: []Command{
			bucketWithPlan(budget.MaxAmount, 0),
			{Reserve: &Reserve{Whom: OpenSession{Budget: "b", Key: "k"}, Cost: []Cost{{Name: "m", N: 10}},
				Lifetime: time.Minute, TTL: 10 * time.Second}},
			{Credit: &Credit{ID: "1", Budget: "b", Key: "k", Reset: true}},
			bucketWithPlan(budget.MaxAmount, 0)}},
		"a reset of the largest lease": {broken: "NoOverGrant", commands: []Command{
			bucketWithPlan(budget.MaxAmount, 0),
			{Reserve: &Reserve{Whom: OpenSession{Budget: "b", Key: "k"},
				Cost: []Cost{{Name: "m", N: budget.MaxAmount}}, Lifetime: time.Minute, TTL: 10 * time.Second}},
			{Credit: &Credit{ID: "1", Budget: "b", Key: "k", Reset: true}},
			bucketWithPlan(budget.MaxAmount, 0)}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newState(upgradeTo(v))
			eachSecond(t, s, tt.commands...)
			restored(t, s, nil)

			s = newState(upgradeTo(version7))
			eachSecond(t, s, tt.commands...)
			if err := Check(s); (err == nil) != (tt.broken == "") ||
				err != nil && !strings.HasPrefix(err.Error(), "invariant "+tt.broken) {
				t.Fatalf("version 7: got %v, want %q broken, as logs must replay", err, tt.broken)
			}
			before, _ := s.Budget("b", "k")
			s.applyAt(s.t, upgradeTo(v))
			after, _ := restored(t, s, nil).Budget("b", "k")
			was, is := before.Limits[0], after.Limits[0]
			if v > version9 && was.Used == 0 { // a key without usage has a full bucket
				was.Left = was.Limit.Burst
			}
			if is.Limit != was.Limit || is.Left > was.Left {
				t.Errorf("the upgrade changed %+v to %+v", was, is)
			}
		})
	}
}

func TestBlockedBucketMakesRoomForItsPlans(t *testing.T) {
	s := newState(upgradeTo(LatestVersion))
	blocked := bucketWithPlan(0, 0, budget.LimitAmount{Metric: "m", Amount: 100, Burst: 200})
	eachSecond(t, s, bucketWithPlan(600, 50), blocked, onPlan)
	st, _ := s.Budget("b", "k")
	if l := st.Limits[0].Limit; l.Blocked || l.Amount != 100 || l.Burst != 200 {
		t.Errorf("the plan's key has %+v, want an amount of 100 and a burst of 200", l)
	}
	if l := st.Budget.Limits[0]; !l.Blocked || l.Amount != 600 || l.Burst != 76 {
		t.Errorf("other keys have %+v, want blocked with an amount of 600 and a burst of 76", l)
	}
	if res := s.applyAt(s.t, blocked)[0]; res.Code != CodeDone || res.Changed {
		t.Errorf("the same budget again: got %s, want no change", show(res))
	}

	// No burst is large enough for this plan at the previous rate.
	eachSecond(t, s, bucketWithPlan(budget.MaxAmount, 0))
	slow := bucketWithPlan(0, 6000, budget.LimitAmount{Metric: "m", Amount: 1, Burst: 100})
	slow.PutBudget.Budget.Limits[0].Amount = 60
	for _, res := range []Result{s.CheckChange(slow, false), s.applyAt(s.t, slow)[0]} {
		if res.Code != CodeInvalid || !strings.Contains(res.Detail, "rate: plans[0].limits[0].burst") {
			t.Errorf("got %s, want the plan's burst rejected", show(res))
		}
	}
}

// A plan shared the paces of its limit, which edited them in place. A replica that had restarted in
// between had a copy, and so another snapshot.
func TestPlanDoesNotSharePacesWithItsLimit(t *testing.T) {
	r := openReplicas(t)
	r.at(t, 1e9, upgradeTo(LatestVersion), bucketWithPlan(100, 0))
	r.at(t, 2e9, bucketWithPlan(150, 0),
		bucketWithPlan(150, 0, budget.LimitAmount{Metric: "m", Amount: 500}))
	r.at(t, budget.Instant(time.Hour)) // compares the replicas
}
