package fsm

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// TestMergedRatesAddNoCredits: an exhausted bucket's rate is halved, and its burst is then lowered
// and raised many times. Once those edits were merged, it refilled at the rate from before them.
func TestMergedRatesAddNoCredits(t *testing.T) {
	for _, plan := range []string{"", "pro"} {
		for _, edits := range []int{4, maxRateHistory + 4} {
			// It refills for 4 s at 5 credits per second, less the margin for clock drift.
			if got, err := leftAfterResizes(t, LatestVersion, plan, edits); got != 19 || err != nil {
				t.Errorf("plan %q, %d edits: got %d credits, want 19; trace: %v", plan, edits, got, err)
			}
		}
		if got, _ := leftAfterResizes(t, 9, plan, maxRateHistory+4); got != 37 {
			t.Errorf("plan %q at version 9: got %d credits, want 37 as in its logs", plan, got)
		}
	}
}

// leftAfterResizes returns what an exhausted key of a plan has left after a number of edits, and
// the verdict of the trace checker.
func leftAfterResizes(t *testing.T, v Version, plan string, edits int) (int, error) {
	r, check := tracedReplicas(t, v)
	edit := func(after time.Duration, amount, burst budget.Credits) {
		c := putWithPro(amount, budget.Limit{Metric: "m", Kind: budget.KindBucket, Amount: amount,
			Per: time.Second, Burst: burst})
		c.PutBudget.Budget.Plans[0].Limits[0].Burst = burst
		r.mustApply(t, r.a.T().Add(after), c)
	}
	edit(0, 10, 99)
	r.mustApply(t, 0, assignKeys(plan, "k"))
	edit(time.Second, 10, 100) // an account that is used at an edit records its rate
	drain(t, r, "k", r.a.T(), 0)
	for i := range edits {
		pause := time.Microsecond
		if i == 3 {
			pause = 4 * time.Second
		}
		edit(pause, 5, []budget.Credits{50, 100}[i%2])
	}
	return drain(t, r, "k", r.a.T(), 0), check()
}

// A remainder of inherited usage passed its high rate on to the next excess, so a key that had
// spent more ended up with 598 credits instead of 198.
func TestEarlierUsageAddsNoCreditsAfterResizes(t *testing.T) {
	left := map[bool]int{}
	for _, spends := range []bool{false, true} {
		r, check := tracedReplicas(t, LatestVersion)
		edit := func(ms int, amount, burst budget.Credits) {
			r.mustApply(t, budget.Instant(ms)*1e6, keyed(put("b", budget.Limit{Metric: "m",
				Kind: budget.KindBucket, Amount: amount, Per: time.Second, Burst: burst})))
		}
		if edit(0, 100, 100); spends {
			drain(t, r, "k", 0, 0)
		}
		edit(900, 10, 1000) // replaces the bucket
		edit(910, 40, 1000)
		edit(920, 10, 800)
		drain(t, r, "k", sec(2), 0)
		edit(2010, 10, 400)
		edit(26250, 10, 800)
		if left[spends] = drain(t, r, "k", r.a.T(), 0); check() != nil {
			t.Error(check())
		}
	}
	if left[true] > left[false] || left[false] != 241 { // 24.25 seconds at 10, less the margin
		t.Errorf("got %d credits after earlier usage and %d without, want at most 241", left[true],
			left[false])
	}
}

// Usage refills at the rate of its time, also through several lower amounts.
func TestSteppingDownKeepsTheRefillOfEarlierUsage(t *testing.T) {
	r := openReplicas(t)
	edit := func(at time.Duration, amount budget.Credits) {
		r.mustApply(t, budget.Instant(at), upgradeTo(LatestVersion), keyed(put("b",
			budget.Limit{Metric: "m", Kind: budget.KindBucket, Amount: amount, Per: time.Hour})))
	}
	edit(0, 1000)
	drain(t, r, "k", 0, 0)
	edit(time.Minute, 400)
	edit(2*time.Minute, 300)
	edit(50*time.Minute, 1000)
	if got := drain(t, r, "k", r.a.T(), 0); got != 829 { // 50 minutes at 1,000, less the margin
		t.Errorf("got %d credits, want 829", got)
	}
}

// The upgrade applied the slowdown to earlier edits, and so took credits from idle keys.
func TestUpgradeKeepsTheRulesOfEarlierResizes(t *testing.T) {
	left := map[Version]int{}
	for _, v := range []Version{version9, version10} {
		r, check := tracedReplicas(t, version9)
		edit := func(at time.Duration, amount, burst budget.Credits) {
			r.mustApply(t, budget.Instant(at), keyed(put("b", budget.Limit{Metric: "m",
				Kind: budget.KindBucket, Amount: amount, Per: time.Hour, Burst: burst})))
		}
		edit(0, 1000, 1000)
		drain(t, r, "k", 0, 0)
		edit(time.Minute, 400, 950)
		edit(2*time.Minute, 400, 400)
		edit(40*time.Minute, 1000, 1000)
		r.mustApply(t, sec(41*60), upgradeTo(v))
		left[v] = drain(t, r, "k", r.a.T(), 0)
		if drain(t, r, "k", r.a.T(), 0); check() != nil {
			t.Error(check())
		}
	}
	if left[version10] != left[version9] {
		t.Errorf("got %d credits after the upgrade, want %d", left[version10], left[version9])
	}
}

// The limit's burst caps that of an override. Lowering and raising it passed the high rate of an
// earlier excess on to the new one, which gave 6,403 credits instead of 3.
func TestCapOfAnOverrideAddsNoCredits(t *testing.T) {
	r, check := tracedReplicas(t, LatestVersion)
	setBurst := func(at int64, burst budget.Credits) {
		r.mustApply(t, sec(at), keyed(put("b", budget.Limit{Metric: "m", Kind: budget.KindBucket,
			Amount: 1000, Per: time.Hour, Burst: burst})))
	}
	setBurst(0, 1000)
	r.mustApply(t, 0, overrideBucket("k", 4000, 32000))
	drain(t, r, "k", 0, time.Second)
	r.mustApply(t, sec(27000), overrideBucket("k", 1000, 16000))
	drain(t, r, "k", sec(27001), time.Second)
	setBurst(27005, 600) // caps the key at 9,600
	drain(t, r, "k", sec(37800), time.Second)
	setBurst(37810, 1000)
	if got := drain(t, r, "k", sec(37811), 0); got != 3 || check() != nil {
		t.Errorf("got %d credits, want 3; trace: %v", got, check())
	}
}

// An idle key keeps what its higher rate has refilled before the limit lowers its cap.
func TestCapOfAnOverrideTakesNoCredits(t *testing.T) {
	r, check := tracedReplicas(t, LatestVersion)
	setBurst := func(at int64, burst budget.Credits) {
		r.mustApply(t, sec(at), keyed(put("b", budget.Limit{Metric: "m", Kind: budget.KindBucket,
			Amount: 1000, Per: time.Hour, Burst: burst})))
	}
	setBurst(0, 1000)
	r.mustApply(t, 0, overrideBucket("k", 4000, 32000))
	drain(t, r, "k", 0, time.Second)
	r.mustApply(t, sec(10), overrideBucket("k", 1000, 16000))
	setBurst(28800, 999)
	r.mustApply(t, sec(28810), overrideBucket("k", 4000, 32000))
	// The raise adds 16,000 to 8 hours at 1,000 an hour and 11 seconds at 4,000, less the margin.
	if got := drain(t, r, "k", sec(28811), 0); got != 23972 || check() != nil {
		t.Errorf("got %d credits, want 23972; trace: %v", got, check())
	}
}
