package fsm

import (
	"fmt"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// putSlowPlan defines a token bucket. That of the plan "slow" holds 30 and refills 10 an hour.
func putSlowPlan(per time.Duration, amount, burst budget.Credits) Command {
	return Command{PutBudget: &PutBudget{Budget: budget.Budget{Name: "b", Keyed: true,
		Limits: []budget.Limit{
			{Metric: "m", Kind: budget.KindBucket, Per: per, Amount: amount, Burst: burst}},
		Plans: []budget.Plan{{Name: "slow", Limits: []budget.LimitAmount{{Metric: "m",
			Kind: budget.KindBucket, Per: per, Amount: budget.Credits(10 * per / time.Hour),
			Burst: 30}}}}}.Canonical()}}
}

// TestEditKeepsTheDrainOfSlowBuckets: the lost cluster may have emptied a key's bucket until an
// hour after the restore. A slow key without an account got a full bucket anyway if the limit was
// slowed down, replaced or created once the limit's own bucket had refilled.
func TestEditKeepsTheDrainOfSlowBuckets(t *testing.T) {
	const opened = 130 * time.Minute
	put, remove := putSlowPlan(time.Hour, 100, 100), Command{DeleteBudget: &DeleteBudget{Name: "b"}}
	faster := putSlowPlan(2*time.Hour, 400, 100)
	keys := []Command{overrideBucket("own", 10, 30), {SetKeys: &SetKeys{Budget: "b",
		Fields: budget.KeyPlan, Keys: []budget.KeySettings{{Key: "planned", Plan: "slow"}}}}}
	for _, tt := range []struct {
		name          string
		before, after []Command // right after the restore, and at the time at
		at            time.Duration
	}{
		{"slower", nil, []Command{putSlowPlan(time.Hour, 100, 390)}, opened},
		{"replaced", nil, []Command{faster}, opened},
		{"replaced twice", nil, []Command{faster, put}, opened},
		{"replaced before its first open window", nil, []Command{faster}, 123 * time.Minute},
		{"deleted", nil, append([]Command{remove, put}, keys...), opened},
		{"created late", []Command{remove}, append([]Command{put}, keys...), 185 * time.Minute},
	} {
		for _, versions := range [][2]Version{{version7, version7}, {version7, version8},
			{version8, version8}} {
			t.Run(fmt.Sprint(tt.name, versions), func(t *testing.T) {
				r := recoveryRunAt(t, versions[0])
				r.must(beginStaged, put, keys[0], keys[1], finishStaged)
				r.must(tt.before...)
				r.wait(tt.at)
				if versions[0] != versions[1] {
					r.must(upgradeTo(versions[1]))
				}
				r.must(tt.after...)
				refilled := budget.Credits(10 * (tt.at - time.Hour) / time.Hour)
				for _, key := range []string{"own", "planned"} {
					if versions[1] == version7 {
						if got := r.left(key); got != 30 {
							t.Errorf("key %q: %d are left, so old logs replay differently", key, got)
						}
						continue
					}
					if more := r.take(key, refilled+1, 0); more.Code != CodeDenied {
						t.Errorf("key %q: got %s for more than the %d refilled", key, more.Code, refilled)
					}
					if all := r.take(key, refilled, 0); all.Code != CodeDone {
						t.Errorf("key %q: got %s for the %d refilled", key, all.Code, refilled)
					}
				}
			})
		}
	}
}

// TestSlowingAClosedBucketExtendsItsClosure: a bucket that waited for the ten-hour leases of the
// window that it had replaced kept its opening time when it was slowed down, and opened too early.
func TestSlowingAClosedBucketExtendsItsClosure(t *testing.T) {
	r := tracedRecoveryRun(t)
	r.must(beginStaged, putKeyedB(budget.Limit{Per: 10 * time.Hour}), finishStaged,
		putHourlyBucket(100, 100), overrideBucket("slow", 10, 100), putHourlyBucket(30, 100))
	r.wait(12 * time.Hour)
	if plain, slow := r.left("plain"), r.left("slow"); plain > 60 || slow > 20 {
		t.Errorf("%d and %d are left, but two hours refill only 60 and 20", plain, slow)
	}
	r.wait(2 * time.Hour)
	if plain, slow := r.left("plain"), r.left("slow"); plain != 100 || slow < 30 || slow > 40 {
		t.Errorf("%d and %d are left after four hours, want 100 and 30 to 40", plain, slow)
	}
}

// An account that was last used while its limit was closed has not been drained yet.
func TestAnInheritedAccountIsDrained(t *testing.T) {
	old := recoveryRunAt(t, version9)
	put, renamed := putSlowPlan(time.Hour, 100, 100), putSlowPlan(time.Hour, 100, 100)
	renamed.PutBudget.Budget.Template = "{id}"
	old.must(put)
	old.take("own", 1, 0)
	r := recoveryRunAt(t, LatestVersion)
	r.must(beginStaged, put, old.usage(0), finishStaged)
	r.wait(110 * time.Minute)
	r.must(overrideBucket("own", 10, 30), renamed)
	r.wait(20 * time.Minute)
	if got := r.left("own"); got != 11 {
		t.Errorf("%d credits are left, want the 11 that 70 minutes refill", got)
	}
}

// A limit that is created soon after a restore must keep the excess of an account that was drained.
func TestAnAccountFromAfterTheDrainIsInherited(t *testing.T) {
	r := recoveryRunAt(t, LatestVersion)
	r.must(beginStaged, putSlowPlan(time.Hour, 100, 100), finishStaged)
	r.wait(130 * time.Minute)
	r.take("k", 100, time.Second)
	r.wait(time.Second)
	r.must(putSlowPlan(time.Hour, 100, 40))
	r.wait(20 * time.Minute)
	r.take("k", r.left("k"), time.Second)
	r.wait(time.Second)
	renamed := putSlowPlan(time.Hour, 100, 100)
	renamed.PutBudget.Budget.Template = "{id}"
	r.must(renamed)
	if got := r.left("k"); got != 0 {
		t.Errorf("%d credits are left, want 0", got)
	}
}
