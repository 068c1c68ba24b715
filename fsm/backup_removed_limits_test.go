package fsm

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// succeed returns a cluster that takes the place of l at t, as Client.Restore makes it one: the
// limits that l removed are part of the backup.
func (l *life) succeed(t budget.Instant) *life {
	heir := begin(t, false)
	heir.do(t, upgradeTo(version2))
	heir.do(t, Command{TakeOver: &TakeOver{Backup: backupID('b'), Last: l.Last(),
		Removed: l.Removed()}})
	return heir
}

// TestTakeOverCoversRemovedLimits: 1,000 credits were leased for an hour, the limit became 1,000 a
// minute, a backup was made, and the cluster was lost. The restored cluster waited only as long as
// leases of a limit per minute last, and granted 1,000 credits again while the old lease could be
// spent for most of its hour.
func TestTakeOverCoversRemovedLimits(t *testing.T) {
	hour := budget.Limit{Metric: "m", Amount: 1000, Per: time.Hour}
	minute := budget.Limit{Metric: "m", Amount: 1000, Per: time.Minute}
	slides, refills := slidingLimit(1000), bucketLimit(1000)
	slides.Metric, refills.Metric = "m", "m"
	refills = refills.Adopt(budget.Limit{}) // as it is put
	remove := Command{DeleteBudget: &DeleteBudget{Name: "b"}}
	for name, tt := range map[string]struct {
		changes []Command
		limit   budget.Limit // in the restored cluster
		twice   bool         // the restored cluster is lost as well, and restored
	}{
		"a shorter period":       {[]Command{put("b", minute)}, minute, false},
		"lost twice":             {[]Command{put("b", minute)}, minute, true},
		"changed twice":          {[]Command{put("b", slides), put("b", minute)}, minute, false},
		"a sliding limit":        {[]Command{put("b", slides)}, slides, false},
		"a bucket":               {[]Command{put("b", refills)}, refills, true},
		"deleted and made again": {[]Command{remove}, minute, false},
	} {
		old := begin(0, false)
		old.do(0, put("b", hour))
		granted := old.all(1e9)
		if granted.Code != CodeDone || granted.Grants[0].TTL < 59*time.Minute {
			t.Fatalf("%s: got %+v, want a lease for an hour", name, granted)
		}
		const changed = budget.Instant(10e9)
		for _, c := range tt.changes {
			old.do(changed, c)
		}
		left := granted.Grants[0].TTL - changed.Sub(1e9)
		const restored = budget.Instant(3e9) // on the clock of each new cluster
		fresh := old.succeed(restored)
		if tt.twice { // at once, so that the lease lives on
			fresh.do(restored, put("b", tt.limit))
			fresh = fresh.succeed(restored)
		}
		fresh.do(restored, put("b", tt.limit))
		denied := fresh.all(restored)
		if denied.Code != CodeDenied || denied.Denial.RetryAfter < left+tt.limit.Memory() {
			t.Errorf("%s: got %+v, want a denial until the old lease counts no more, after %v",
				name, denied, left+tt.limit.Memory())
			continue
		}
		opens := restored.Add(denied.Denial.RetryAfter)
		if opens > restored.Add(left+tt.limit.Memory()+tt.limit.Span()) {
			t.Errorf("%s: waits until %d, which is more than a window too long", name, opens)
		}
		fresh.session = 0 // the denied one is forgotten by then
		if got := fresh.all(opens); got.Code != CodeDone {
			t.Errorf("%s: at %d got %+v, want a grant", name, opens, got)
		}
		if err := Check(fresh.State); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestChangesAfterTheBackup: a limit was given a longer period, and the old one again, which is not
// in the backup. Whoever does the same after the restore has it wait for the leases of both.
func TestChangesAfterTheBackup(t *testing.T) {
	fresh := begin(0, true)
	minute := budget.Limit{Metric: "m", Amount: 1, Per: time.Minute}
	fresh.do(0, put("b", minute))
	fresh.do(59e9, put("b", budget.Limit{Metric: "m", Amount: 1, Per: time.Hour}))
	fresh.do(59e9, put("b", minute))
	if got := fresh.all(60e9); got.Code != CodeDenied || got.Denial.RetryAfter != 59*time.Minute {
		t.Errorf("got %+v, want a denial until an hour after the restore", got)
	}
}

// TestTakeOverLeavesOthersAlone: a limit waits for removed limits of its own name, and not for
// those of others.
func TestTakeOverLeavesOthersAlone(t *testing.T) {
	old := begin(0, false)
	old.do(0, put("other", budget.Limit{Metric: "m", Amount: 1, Per: time.Hour}))
	old.do(0, Command{DeleteBudget: &DeleteBudget{Name: "other"}})
	fresh := old.succeed(0)
	fresh.do(0, put("b", budget.Limit{Metric: "m", Amount: 1, Per: time.Minute}))
	if got := fresh.all(0); got.Code != CodeDenied || got.Denial.RetryAfter != time.Minute {
		t.Errorf("got %+v, want a denial for a minute", got)
	}
}

// TestTakeOverOfAFasterBucket: a bucket leases for a quarter of the time that it fills in. While
// its cluster waits for such leases of the one before, it is made to fill four times as fast, and
// is lost. The next cluster waits for the first one's leases all the same.
func TestTakeOverOfAFasterBucket(t *testing.T) {
	slow, fast := bucketLimit(100), bucketLimit(400)
	fast.Burst = 100
	first := begin(0, true)
	first.do(0, put("b", slow))
	first.do(0, put("b", fast))
	waits := *closure(first.budgets["b"].states[0])
	next := first.succeed(0)
	next.do(0, put("b", fast))
	if got := *closure(next.budgets["b"].states[0]); got < waits {
		t.Errorf("the next cluster waits until %d, want %d at least", got, waits)
	}
}

// TestRemovedLimitsAreBounded: of more removed limits than a backup names, those with the longest
// leases are named, and the longest of the others holds for every limit.
func TestRemovedLimitsAreBounded(t *testing.T) {
	old := begin(0, false)
	for i := range MaxRemoved + 100 {
		name := fmt.Sprint("b", i)
		old.do(0, put(name, budget.Limit{Metric: "m", Amount: 1, Per: time.Duration(i+1) * time.Second}))
		old.do(0, Command{DeleteBudget: &DeleteBudget{Name: name}})
	}
	got := old.Removed()
	if err := checkRemoved(got); err != nil || len(got) != MaxRemoved {
		t.Fatalf("got %d, %v; want %d", len(got), err, MaxRemoved)
	}
	if want := (Removed{Out: 101 * time.Second}); got[0] != want {
		t.Errorf("got %+v, want %+v for those left out", got[0], want)
	}
	for i := range MaxRemoved + 100 {
		want := time.Duration(i+1) * time.Second
		out := time.Duration(0)
		for _, r := range got {
			if r.Budget == fmt.Sprint("b", i) && r.Metric == "m" || r.Budget == "" && r.Metric == "" {
				out = max(out, r.Out)
			}
		}
		if out < want || out > max(want, got[0].Out) {
			t.Errorf("leases of b%d are out for %v, want %v", i, out, want)
		}
	}
	next := old.succeed(0)
	if again := next.Removed(); !slices.Equal(again, got) {
		t.Errorf("the next backup has %d others", len(again))
	}
}
