package fsm

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
)

var putDaily = putKeyedB(budget.Limit{Per: oneDay})

func beginStagedAt(windowTime time.Duration) Command {
	c := *beginStaged.TakeOver
	c.WindowTime = windowTime
	return Command{TakeOver: &c}
}

// endsIn returns the rest of the window of budget "b".
func (r *recoveryRun) endsIn() time.Duration {
	st, _ := r.s.BudgetAt("b", "k", r.now)
	return st.Limits[0].Ends.Sub(r.now)
}

// wantOpensIn checks that budget "b" denies for exactly d, and then grants.
func (r *recoveryRun) wantOpensIn(d time.Duration) {
	r.Helper()
	if res := r.take("k", 100, 0); res.Code != CodeDenied || res.Denial.RetryAfter != d {
		r.Fatalf("got %s %+v, want a denial for %s", res.Code, res.Denial, d)
	}
	if r.wait(d - 1); r.take("k", 100, 0).Code != CodeDenied {
		r.Fatal("the limit opens early")
	}
	if r.wait(1); r.take("k", 100, 0).Code != CodeDone {
		r.Fatal("the limit opens late")
	}
}

// TestRestoredWindowsKeepTheirEnds: a window used to start again with the new cluster, so that a
// key that was exhausted at its end stayed denied for another period.
func TestRestoredWindowsKeepTheirEnds(t *testing.T) {
	for _, tt := range []struct {
		name                              string
		usage, windowTime, gateway, waits bool
	}{
		{name: "resumed", usage: true, windowTime: true},
		{name: "closed", usage: true, windowTime: true, waits: true},
		{name: "unused", windowTime: true},
		{name: "gateway first", usage: true, windowTime: true, gateway: true},
		{name: "older client", usage: true},
		{name: "older client, closed", usage: true, waits: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newRecoveryRunAt(t, version9, recoveryDate, nil)
			r.must(putDaily)
			if r.wait(oneDay + 5*time.Hour); tt.usage {
				r.take("k", 100, 0)
			}
			left := 19 * time.Hour
			for _, v := range []Version{version9, LatestVersion} { // the first copy is lost too
				const age = 3 * time.Hour
				begin, load := beginStaged, r.usage(age)
				if left -= age; tt.windowTime {
					begin = beginStagedAt(r.s.WindowTime(r.now) + age)
				}
				if r = tracedRecoveryRunAt(t, v); tt.gateway {
					r.must(putDaily)
				}
				r.wait(7 * time.Minute)
				if r.must(begin, putDaily, load, load, finishStaged); !tt.waits {
					r.must(resumeUsage)
				}
				if got := r.endsIn(); got != left {
					t.Fatalf("the window ends in %s, want %s", got, left)
				}
			}
			switch {
			case tt.waits:
				r.wantOpensIn(left + oneDay)
			case tt.usage:
				r.wantOpensIn(left)
			}
		})
	}
}

// TestNoWindowTimeShortensTheWait: the window time comes from wall clocks, which may be wrong.
func TestNoWindowTimeShortensTheWait(t *testing.T) {
	for _, windowTime := range []time.Duration{1, time.Hour - 1, time.Hour, time.Hour + 1, oneDay - 1,
		oneDay, oneDay + 1, backup.MaxWindowTime} {
		r := tracedRecoveryRun(t)
		r.wait(time.Hour)
		r.must(beginStagedAt(windowTime), putDaily, finishStaged)
		r.wantOpensIn(oneDay + (oneDay-windowTime%oneDay)%oneDay)
	}
	for _, windowTime := range []time.Duration{-1, backup.MaxWindowTime + 1} {
		if res := tracedRecoveryRun(t).do(beginStagedAt(windowTime)); res.Code != CodeInvalid {
			t.Errorf("window time %d: got %s, want %s", windowTime, res.Code, CodeInvalid)
		}
	}
}

// TestLaterBudgetWaitsOneLease: a daily budget that the backup lacked was closed for two days.
func TestLaterBudgetWaitsOneLease(t *testing.T) {
	r := tracedRecoveryRun(t)
	r.must(beginStagedAt(time.Minute), finishStaged)
	r.wait(time.Hour)
	r.must(putDaily)
	r.wantOpensIn(23 * time.Hour)
	r.wait(time.Hour)
	if r.must(Command{DeleteBudget: &DeleteBudget{Name: "b"}}, putDaily); r.endsIn() != 23*time.Hour {
		t.Errorf("after an edit, the window ends in %s, want 23h", r.endsIn())
	}

	r = tracedRecoveryRun(t)
	r.must(beginStagedAt(time.Minute), finishStaged)
	r.wait(oneDay)
	if r.must(putDaily); r.left("k") != 100 {
		t.Error("a budget is closed although the lost leases have expired")
	}
}

// TestImportedPhaseMovesAWindow: a window that was created after a restore has its own phase. A
// backup recorded that only through usage, so the next restore moved the end of an unused window.
func TestImportedPhaseMovesAWindow(t *testing.T) {
	r := tracedRecoveryRun(t)
	load := importOf(backup.Batch{Ledger: backup.Ledger{Phases: []backup.Phase{{Budget: "b",
		Metric: putDaily.PutBudget.Budget.Limits[0].Metric, Per: oneDay, Elapsed: 5 * time.Hour}}}})
	r.must(beginStagedAt(time.Minute), putDaily, load, load, finishStaged)
	if got := r.endsIn(); got != 19*time.Hour {
		t.Fatalf("the window ends in %s, want 19h", got)
	}
	r.wantOpensIn(19*time.Hour + oneDay)
}

// TestRepeatedRestoreKeepsACreditsEnd: a restore is repeated after the window has ended by the
// client's clock, but not yet in the cluster. The next window's phase extended the credit by a day.
func TestRepeatedRestoreKeepsACreditsEnd(t *testing.T) {
	phase := func(elapsed time.Duration) Command {
		return importOf(backup.Batch{Ledger: backup.Ledger{Phases: []backup.Phase{{Budget: "b",
			Metric: putDaily.PutBudget.Budget.Limits[0].Metric, Per: oneDay, Elapsed: elapsed}}}})
	}
	credit := importOf(backup.Batch{Ledger: backup.Ledger{
		Credits: []backup.Balance{{Budget: "b", Key: "k", N: 50, For: time.Minute}}}})
	r := tracedRecoveryRun(t)
	r.must(beginStagedAt(time.Minute), putDaily, phase(oneDay-time.Minute), credit)
	r.must(phase(time.Second), finishStaged, resumeUsage)
	if end, left := r.endsIn(), r.left("k"); end != time.Minute || left != 150 {
		t.Fatalf("the window ends in %s and has %d left, want 1m and 150", end, left)
	}
	if r.wait(time.Minute); r.left("k") != 100 {
		t.Errorf("the next window has %d left, want 100", r.left("k"))
	}
}

func TestResumeOneBudget(t *testing.T) {
	only := func(name string) Command { return Command{Resume: &Resume{Budget: name}} }
	r := tracedRecoveryRun(t)
	r.must(beginStaged, put("a", hourly(5)), finishStaged)
	if res := r.do(only("b")); res.Code != CodeUnknownBudget {
		t.Errorf("got %s, want %s", res.Code, CodeUnknownBudget)
	}
	r.must(putDaily)
	if !r.do(only("b")).Changed || r.do(only("b")).Changed || r.take("k", 100, 0).Code != CodeDone {
		t.Error("the budget does not open, or opens twice")
	}
	r.must(putKeyedB(budget.Limit{Per: 7 * oneDay}))
	got := r.s.Recovery(r.now)
	if r.left("other") != 100 || got.Resumed || len(got.Closed) != 1 || got.Closed[0].Budget != "a" {
		t.Errorf("got %d left and %+v, want only budget a closed", r.left("other"), got)
	}
}
