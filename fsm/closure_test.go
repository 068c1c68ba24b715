package fsm

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

func restoredReplicas(t *testing.T, v Version) *replicas {
	t.Helper()
	r := replicasAt(t, v)
	r.at(t, sec(1), Command{TakeOver: &TakeOver{Backup: backupID('a')}})
	return r
}

// closedUntil applies commands, and returns the end of the closure of budget "b".
func closedUntil(t *testing.T, r *replicas, at time.Duration, commands ...Command) budget.Instant {
	t.Helper()
	for _, res := range r.at(t, budget.Instant(at), commands...) {
		if res.Code != CodeDone {
			t.Fatalf("got %s", show(res))
		}
	}
	return *closure(r.a.budgets["b"].states[0])
}

// memory returns for how long a sliding limit counts a charge, with the margin for clock drift.
func memory(per time.Duration) time.Duration {
	return put("b", limitOfKind(budget.KindSliding, 10, per)).PutBudget.Budget.Canonical().
		Limits[0].Memory()
}

var deleteB = Command{DeleteBudget: &DeleteBudget{Name: "b"}}

// TestClosureDoesNotAddUp: after a restore, each replacement of a closed sliding window or bucket
// closed it for another period.
func TestClosureDoesNotAddUp(t *testing.T) {
	for _, kind := range []budget.Kind{budget.KindSliding, budget.KindBucket} {
		r, b := restoredReplicas(t, LatestVersion), put("b", limitOfKind(kind, 10, time.Hour))
		want := closedUntil(t, r, 0, b)
		for i := range 4 {
			if got := closedUntil(t, r, time.Duration(i)*20*time.Minute, deleteB, b); got != want {
				t.Errorf("%s: closed until %d after it was created again, want %d", kind, got, want)
			}
			if got := closedUntil(t, r, 0, put("b", hourly(10)), b); got != want {
				t.Errorf("%s: closed until %d after it was changed back, want %d", kind, got, want)
			}
		}
	}
}

// TestClosureCoversTheLongestLease: the lost cluster may have had any of the limits. So a successor
// is closed for its own period after the longest of their leases, also once that has ended.
func TestClosureCoversTheLongestLease(t *testing.T) {
	const day = 24 * time.Hour
	sliding := func(per time.Duration) Command {
		return put("b", limitOfKind(budget.KindSliding, 10, per))
	}
	r := restoredReplicas(t, LatestVersion)
	leasesEnd := closedUntil(t, r, 0, put("b", limitOfKind(budget.KindWindow, 10, day)))
	for _, step := range []struct{ at, per, want time.Duration }{
		{0, time.Hour, time.Hour},
		{day + 30*time.Minute, time.Minute, time.Hour},
		{day + 50*time.Minute, 2 * time.Hour, 2 * time.Hour},
	} {
		closedUntil(t, r, step.at, deleteB, put("other", hourly(1)), sliding(step.per))
		got := closedUntil(t, r, 0, deleteB, sliding(step.per)).Sub(leasesEnd)
		if got != memory(step.want) {
			t.Errorf("%+v: closed for %s after the leases", step, got)
		}
	}
}

// TestClosureOfVersion7: its logs replay as before, and the closure grows once more at most after
// the upgrade, since a tombstone of that version does not say when the leases end.
func TestClosureOfVersion7(t *testing.T) {
	r, b := restoredReplicas(t, version7), put("b", limitOfKind(budget.KindSliding, 10, time.Hour))
	first, hour := closedUntil(t, r, 0, b), memory(time.Hour)
	for i, want := range []time.Duration{hour, 2 * hour, 2 * hour} {
		if got := closedUntil(t, r, 0, deleteB, b).Sub(first); got != want {
			t.Errorf("replacement %d: closed for %s more, want %s", i, got, want)
		}
		r.at(t, 0, upgradeTo(version8))
	}
}

func TestResumeShortensTheClosureOfSuccessors(t *testing.T) {
	r := restoredReplicas(t, LatestVersion)
	b := put("b", limitOfKind(budget.KindSliding, 10, time.Minute))
	want := closedUntil(t, r, 0, put("b", hourly(10)), b, Command{Resume: &Resume{}})
	for range 3 {
		if got := closedUntil(t, r, 0, deleteB, b); got != want || got > sec(200) {
			t.Errorf("closed until %d, want %d", got, want)
		}
	}
}
