package fsm

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
)

// firstHitState returns a traced state whose parent session 1 has 2 credits a minute for each key.
func firstHitState(t *testing.T) *State {
	sink, check := checkedTrace(t)
	t.Cleanup(func() {
		if err := check(); err != nil {
			t.Errorf("trace: %v", err)
		}
	})
	s := New(sink)
	s.Apply(1, 1, Entry{Open: true})
	s.applyAt(0, upgradeTo(LatestVersion))
	s.applyAt(0, keyed(put("b", budget.Limit{Metric: "m", Amount: 2, Per: time.Minute,
		FirstHit: true})), parentOn("b"))
	return s
}

// TestFirstHitWindows checks the verdicts and the reported times.
func TestFirstHitWindows(t *testing.T) {
	s := firstHitState(t)
	for i, step := range []struct {
		second  int
		key     string
		reset   bool // before the request
		verdict direct.Verdict
		endsIn  int
	}{
		{40, "a", false, direct.Granted, 60},
		{50, "b", false, direct.Granted, 60},
		{70, "a", false, direct.Granted, 30}, // the limit's own window has ended at 60
		{99, "a", false, direct.Denied, 1},
		{100, "a", false, direct.Granted, 60},
		{100, "b", false, direct.Granted, 10},
		{105, "b", true, direct.Granted, 60},
		{115, "b", false, direct.Granted, 50},
		{116, "b", false, direct.Denied, 49},
		{400, "b", false, direct.Granted, 60},
	} {
		at := budget.Instant(time.Duration(step.second) * time.Second)
		if step.reset {
			s.applyAt(at, Command{Credit: &Credit{ID: "1", Budget: "b", Key: step.key, Reset: true}})
		}
		a := s.decideAt(t, at, batchOf(uint64(i+1), 1, step.key))[0]
		reset := time.Duration(step.endsIn) * time.Second
		duration := reset
		if step.verdict == direct.Granted {
			duration = direct.BucketTTL
		}
		if a.Verdict != step.verdict || a.Duration != duration || a.Balances[0].Reset != reset {
			t.Errorf("step %+v: got %s", step, showAnswer(a))
		}
		restored(t, s, nil)
	}
}

// One batch charges accounts whose windows end at different times.
func TestAnUnusedFirstHitGrantIsRefundedToItsWindow(t *testing.T) {
	s := firstHitState(t)
	s.decideAt(t, budget.Instant(10*time.Second), batchOf(1, 1, "a"))
	s.decideAt(t, budget.Instant(20*time.Second), batchOf(2, 1, "b", "a", "c"))
	b := batchOf(3, 1, "a", "a", "b", "b", "b")
	b.Unused = []direct.ItemID{{Serial: 2, Item: 0}, {Serial: 2, Item: 1}}
	for i, a := range s.decideAt(t, budget.Instant(21*time.Second), b) {
		if granted := i != 1 && i != 4; granted != (a.Verdict == direct.Granted) {
			t.Errorf("item %d: got %s, want granted: %t", i, showAnswer(a), granted)
		}
	}
}

// A key's resets leave cancelled charges behind, which must not grow with their number.
func TestResetsOfAFirstHitWindowKeepItsAccountSmall(t *testing.T) {
	s := newState(upgradeTo(LatestVersion), keyed(put("b",
		budget.Limit{Metric: "m", Amount: 1, Per: time.Hour, FirstHit: true})), parentOn("b"))
	var early int64
	for i := range 200 {
		if i == 10 {
			early = s.AccountBytes()
		}
		at := budget.Instant(time.Duration(i+1) * 10 * time.Millisecond)
		b := batchOf(uint64(i+1), 1, "a")
		b.Floor = b.Serial
		if a := s.decideAt(t, at, b)[0]; a.Verdict != direct.Granted ||
			a.Balances[0].Reset != time.Hour {
			t.Fatalf("after %d resets: got %s", i, showAnswer(a))
		}
		reset := &Credit{ID: at.Sub(0).String(), Budget: "b", Key: "a", Reset: true}
		s.applyAt(at, Command{Credit: reset})
	}
	if late := s.AccountBytes(); late > early+100 {
		t.Errorf("the account has grown from %d to %d bytes", early, late)
	}
}

// Inherited usage was reported to end at once, because its key had no open window. An open lease
// counts in the window that a request would open now.
func TestInheritedUsageOfAFirstHitLimitHasAnEnd(t *testing.T) {
	const want = time.Hour
	for _, previous := range []time.Duration{30 * time.Minute, 24 * time.Hour} {
		old := newLedgerRun(t, recoveryDate, nil)
		old.must(putKeyedB(budget.Limit{Per: previous}))
		old.take("a", 10, 0)
		old.wait(10 * time.Minute)
		old.must(putKeyedB(budget.Limit{Per: time.Hour, FirstHit: true}))
		r := newLedgerRun(t, recoveryDate, nil)
		r.restoreFrom(old)
		r.must(resumeUsage)
		for _, s := range []*State{old.s, r.s} {
			used, _ := s.Use("b", "a", s.t)
			unused, _ := s.Use("b", "unused", s.t)
			if used[0].Used != 10 || used[0].Ends.Sub(s.t) != want || unused[0].Ends != s.t {
				t.Errorf("after %v, at %d: got %+v and %+v, want 10 used for %v",
					previous, s.t, used, unused, want)
			}
		}
	}
}

// The window of a key that was denied for another reason was reported to last a whole period.
func TestBlockDoesNotMoveTheEndOfAFirstHitWindow(t *testing.T) {
	r := newLedgerRun(t, recoveryDate, nil)
	r.must(putKeyedB(budget.Limit{Per: time.Hour, FirstHit: true}))
	r.take("a", 10, 0)
	r.wait(10 * time.Minute)
	r.must(Command{SetLimit: &SetLimit{Budget: "b", Metric: "m", Key: "a", Block: true}})
	use, _ := r.s.Use("b", "a", r.s.t)
	if !use[0].Limit.Blocked || use[0].Ends.Sub(r.s.t) != 50*time.Minute {
		t.Errorf("got %+v at %d, want a blocked key whose window ends in 50m", use, r.s.t)
	}
}

// Inherited usage that a reset had cancelled extended the key's next window in a backup.
func TestCancelledUsageDoesNotExtendAFirstHitWindow(t *testing.T) {
	old := newLedgerRun(t, recoveryDate, nil)
	old.must(putKeyedB(budget.Limit{Per: 24 * time.Hour}))
	old.take("a", 10, 0)
	old.must(putKeyedB(budget.Limit{Per: time.Hour, FirstHit: true}),
		Command{Credit: &Credit{ID: "1", Budget: "b", Key: "a", Reset: true}})
	old.take("a", 3, 0)
	old.wait(50 * time.Minute)
	r := newLedgerRun(t, recoveryDate, nil)
	r.restoreFrom(old)
	r.must(resumeUsage)
	for _, s := range []*State{old.s, r.s} {
		if use, _ := s.Use("b", "a", s.t); use[0].Used != 3 || use[0].Ends.Sub(s.t) != 10*time.Minute {
			t.Errorf("at %d: got %+v, want 3 used for 10m", s.t, use)
		}
	}
}

func TestOperatorsSeeTheAmountOfTheLatestRequest(t *testing.T) {
	for _, l := range []budget.Limit{{FirstHit: true}, {}, {Kind: budget.KindSliding}} {
		l.Metric, l.Amount, l.Per = "m", budget.RequestAmountCeiling, time.Minute
		s := newState(upgradeTo(LatestVersion), keyed(put("b", l)), parentOn("b"))
		for i, step := range []struct {
			amount, shown budget.Credits
			throttled     bool
		}{{2, 2, false}, {2, 2, true}, {3, 2, true} /* a counted denial */, {10, 10, false}} {
			b := batchOf(uint64(i+1), 1)
			b.Items = direct.AppendItem(nil, direct.Part{Key: "a", Cost: []budget.Credits{1},
				Amounts: []budget.Credits{step.amount}})
			s.decideAt(t, s.t+1, b)
			use, _ := s.Use("b", "a", s.t)
			if got := s.Throttles("b", "a", s.t)[0]; got.Denies != step.throttled ||
				use[0].Limit.Amount != step.shown {
				t.Errorf("%+v, step %d: got %+v of %d", l, i, got, use[0].Limit.Amount)
			}
			rows, _ := s.Accounts(AccountQuery{Budget: "b", N: 1}, s.t)
			if got := rows[0].Limits[0]; got.Amount != step.shown || got.Left != use[0].Left {
				t.Errorf("%+v, step %d: the list has %+v, want an amount of %d", l, i, got, step.shown)
			}
		}
	}
}
