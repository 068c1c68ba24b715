package fsm

import (
	"fmt"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// eachEdit runs a test for each edit of a daily limit of 100 into a limit with another period.
func eachEdit(t *testing.T, test func(f *creditFixture, ttl time.Duration, edit Command)) {
	for _, to := range creditedKinds {
		t.Run("to "+string(to), func(t *testing.T) {
			eachCreditedKind(t, func(f *creditFixture, ttl time.Duration) {
				test(f, ttl, put("b", limitOfKind(to, 100, 48*time.Hour)))
			})
		})
	}
}

// TestResetSurvivesAnEdit: a limit's successor counted the usage that a reset had cancelled.
func TestResetSurvivesAnEdit(t *testing.T) {
	eachEdit(t, func(f *creditFixture, ttl time.Duration, edit Command) {
		f.acquire(100, ttl)
		f.credit(0)
		f.acquire(30, ttl)
		f.do(edit)
		f.wantLeft("after the edit", 70)
		f.do(put("b", limitOfKind(budget.KindWindow, 100, 72*time.Hour)))
		f.wantLeft("after a second edit", 70)
	})
}

// TestCarriedResetEndsWithItsCharges: a successor never has more than its amount, whether the
// holder of a cancelled lease returns it or settles it.
func TestCarriedResetEndsWithItsCharges(t *testing.T) {
	eachEdit(t, func(f *creditFixture, ttl time.Duration, edit Command) {
		g := f.acquire(100, ttl)
		f.credit(0)
		f.do(edit)
		f.giveBack(g, 40)
		f.wantLeft("after the return", 100)
		f.do(Command{Return: &Return{Session: 1, Close: true}})
		for range 16 {
			f.now = f.now.Add(5 * time.Hour)
			f.do(Command{DeleteBudget: &DeleteBudget{Name: "other"}})
			f.wantLeft("after the settlement", 100)
		}
	})
}

// TestCreditSurvivesAnEdit: an edit ended what a fixed window had been credited.
func TestCreditSurvivesAnEdit(t *testing.T) {
	for _, tt := range []struct {
		to   budget.Limit
		want budget.Credits
	}{
		{limitOfKind(budget.KindWindow, 100, 48*time.Hour), 450},
		{limitOfKind(budget.KindWindow, 100, time.Minute), 550}, // 50 of the credit are spent
		{limitOfKind(budget.KindSliding, 100, 48*time.Hour), 450},
		{limitOfKind(budget.KindBucket, 100, 48*time.Hour), 452}, // it has refilled for an hour
	} {
		f := newCreditFixture(t, limitOfKind(budget.KindWindow, 100, 24*time.Hour))
		f.credit(500)
		f.acquire(100, 0)
		f.acquire(50, 0)
		f.do(Command{Return: &Return{Session: 1, Close: true}})
		f.now = f.now.Add(time.Hour)
		f.do(put("b", tt.to))
		f.wantLeft(fmt.Sprint(tt.to), tt.want)
	}
}

// TestStatusPredictsCarriedCredits also checks that the logs of version 7 replay as before.
func TestStatusPredictsCarriedCredits(t *testing.T) {
	for v, want := range map[Version]budget.Credits{version7: 100, version8: 600} {
		r := replicasAt(t, v)
		r.at(t, 0, put("b", hourly(100)), Command{Credit: &Credit{ID: "a", Budget: "b", Amount: 500}})
		before, _ := r.a.Budget("b", "")
		r.at(t, 0, put("b", limitOfKind(budget.KindWindow, 100, 2*time.Hour)))
		after, _ := r.a.Budget("b", "")
		if l := before.Limits[0]; l.CreditedAccounts != 1 || l.KeepsCredits != (v == version8) ||
			after.Limits[0].Left != want {
			t.Errorf("version %d: got %+v, and then %+v, want %d left", v, l, after.Limits[0], want)
		}
	}
}

// TestIdleBucketKeepsItsCredit: a bucket that had forgotten an idle account was emptied when an
// inherited charge ended, although a credit had cancelled that charge. Version 7 replays as before.
func TestIdleBucketKeepsItsCredit(t *testing.T) {
	for v, want := range map[Version]budget.Credits{version7: 0, version8: 10} {
		f := &creditFixture{t: t, r: replicasAt(t, v,
			put("b", limitOfKind(budget.KindWindow, 10, 90*time.Second)), sessionOn("b", ""))}
		f.acquire(10, 0)
		f.do(put("b", limitOfKind(budget.KindBucket, 10, 30*time.Second)))
		f.credit(10)
		for _, step := range []struct {
			at   int64
			left budget.Credits
		}{{89, 10}, {91, want}, {92, want}, {121, 10}} {
			f.now = sec(step.at)
			f.do(sessionOn("b", ""))
			f.wantLeft(fmt.Sprintf("version %d at %d s", v, step.at), step.left)
		}
		if n := f.r.a.ledger.Counts().Offsets; n != 0 {
			t.Errorf("version %d: %d offsets remain, want none", v, n)
		}
	}
}

// BenchmarkCarryCredits measures the longest time for which an edit of one limit holds up grants.
func BenchmarkCarryCredits(b *testing.B) {
	s := newState(upgradeTo(LatestVersion), keyed(put("b", hourly(100))))
	for i := range maxCarriedCredits {
		s.budgets["b"].states[0].Credit(fmt.Sprint("key", i), 1, false, false)
	}
	for per := 2 * time.Hour; b.Loop(); per += time.Hour {
		s.applyAt(0, keyed(put("b", limitOfKind(budget.KindWindow, 100, per))))
	}
}

// TestResetAfterKeysAreRemoved: the offset of a limit without keys ignored the returns of its keyed
// predecessor, so a cancelled reservation that was settled for less was credited twice.
func TestResetAfterKeysAreRemoved(t *testing.T) {
	for _, kind := range creditedKinds {
		for _, ttl := range []time.Duration{0, time.Minute} {
			r, limit := openReplicas(t), limitOfKind(kind, 10, time.Hour)
			keyed, reserve := put("b", limit), reserveOf(1, "b", 10)
			keyed.PutBudget.Budget.Keyed = true
			reserve.Reserve.Whom.Key, reserve.Reserve.TTL = "k", ttl
			r.at(t, 0, upgradeTo(version8), keyed, reserve)
			r.at(t, sec(1), put("b", limit))
			reset := r.at(t, sec(2), Command{Credit: &Credit{Budget: "b", Reset: true, ID: "x"}})[0]
			if len(reset.Credited) != 1 || reset.Credited[0].Credited != 10 {
				t.Fatalf("%s, TTL %s: the reset has the result %+v", kind, ttl, reset)
			}
			r.at(t, sec(3), settleOf(1, 4))
			for _, at := range []budget.Instant{sec(3), sec(1800)} {
				if b, _ := r.a.BudgetAt("b", "", at); b.Limits[0].Left != 10 {
					t.Errorf("%s, TTL %s: %d are left at %d, want 10", kind, ttl, b.Limits[0].Left, at)
				}
			}
		}
	}
}

// TestResetAfterRestoreAndNewTemplate: restored usage may have ended before cluster time 0. The
// offset of a bucket recorded it as a shared charge, which broke the invariant Credits.
func TestResetAfterRestoreAndNewTemplate(t *testing.T) {
	sliding := putKeyedB(budget.Limit{Kind: budget.KindSliding, Per: 5 * time.Minute})
	sliding.PutBudget.Budget.Template = "x{key}"
	usage := Command{Load: &Load{Backup: backupID('a'), Budget: "b", Usage: []budget.CarriedUsage{
		{Key: "xk", Charges: []budget.CarriedCharge{{N: 20, For: time.Second}}}}}}
	r := newRecoveryRun(t, recoveryDate, nil)
	r.must(beginStaged, sliding, usage, finishStaged, resumeUsage,
		putKeyedB(budget.Limit{Kind: budget.KindBucket, Per: time.Hour}))
	r.take("k", 5, 0)
	r.must(creditB("1", "k", 0))
}
