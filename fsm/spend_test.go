package fsm

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/spend"
)

// spendRun is one reporter that spends money of key "k" of budget "b". The twin checks its trace.
type spendRun struct {
	*recoveryRun
	seq uint64
}

var (
	spender   = spend.Account{Budget: "b", Key: "k"}
	perMonth  = budget.Limit{Align: budget.AlignMonth}
	nextMonth = time.Date(2030, 6, 1, 0, 0, 0, 0, time.UTC).Sub(recoveryDate)
	// moneyKinds has a long limit of each kind.
	moneyKinds = map[string]budget.Limit{"month": perMonth, "window": {Per: 24 * time.Hour},
		"sliding": {Kind: budget.KindSliding, Per: 24 * time.Hour},
		"bucket":  {Kind: budget.KindBucket, Per: 24 * time.Hour}}
)

func putMoney(l budget.Limit, amount budget.Credits) Command {
	l.Metric, l.Amount = spend.Cost, amount
	return keyed(put("b", l))
}

func newSpendRun(t *testing.T, commands ...Command) *spendRun {
	t.Helper()
	r := &spendRun{recoveryRun: tracedRecoveryRun(t)}
	r.setWall(recoveryDate)
	r.must(commands...)
	return r
}

// report returns the next report.
func (r *spendRun) report(entries ...spend.Entry) Command {
	for i := range entries {
		entries[i].Account = spender
	}
	r.seq++
	return Command{Spend: &spend.Report{Seq: r.seq, Entries: entries}}
}

func (r *spendRun) settle(e spend.Entry) { r.must(r.report(e)) }

// ask asks for a hold, whose number is that of its report.
func (r *spendRun) ask(a spend.Ask, want spend.Outcome) *spend.Answer {
	r.Helper()
	c := r.report()
	a.Account, a.Hold = spender, r.seq
	c.Spend.Asks = []spend.Ask{a}
	answer := r.do(c).Spend
	if d := answer.Decisions[0]; d.Outcome != want {
		r.Fatalf("%+v: got %+v, want outcome %d", a, d, want)
	}
	return answer
}

func (r *spendRun) hold(n budget.Credits) (number uint64) {
	r.Helper()
	r.ask(spend.Ask{Amount: n}, spend.Granted)
	return r.seq
}

func (r *spendRun) wantLeft(want budget.Credits) {
	r.Helper()
	if got, shown := r.available("k")[0], r.left("k"); got != want || shown != want {
		r.Errorf("%d are available and %d are shown as left, want %d", got, shown, want)
	}
}

func (r *spendRun) wantHistory(month time.Month, used, estimated budget.Credits) {
	r.Helper()
	var got UsageRow
	rows, _ := r.s.Usage(UsageQuery{Budget: "b", By: ByDay})
	for _, row := range rows {
		if row.Start.Month() == month {
			got.Used, got.Estimated = got.Used+row.Used, got.Estimated+row.Estimated
		}
	}
	if got.Used != used || got.Estimated != estimated {
		r.Errorf("%s has %d (%d estimated), want %d (%d)", month, got.Used, got.Estimated, used,
			estimated)
	}
}

func (r *spendRun) announceLeap(by time.Duration) {
	r.must(Command{Calendar: &SetCalendar{Revision: r.s.CalendarAt(r.now).Revision, Leap: by}})
}

func TestSpendIsAppliedOnce(t *testing.T) {
	r := newSpendRun(t, putMoney(perMonth, 100))
	first := r.report(spend.Entry{Spent: 7, Estimated: 2})
	first.Spend.Asks = []spend.Ask{{Account: spender, Hold: 1, Amount: 30}}
	for range 2 {
		if d := r.do(first).Spend.Decisions[0]; d.Outcome != spend.Granted || d.Amount != 30 {
			t.Errorf("got %+v, want a hold of 30", d)
		}
		r.wantLeft(63)
	}
	second := r.report(spend.Entry{Hold: 1, Spent: 10})
	r.must(second, second, first)
	r.wantLeft(83)
	r.wantHistory(time.May, 17, 2)
}

// TestLongRequestsAreRefunded: the reporter is silent, so its hold is booked and then reversed.
func TestLongRequestsAreRefunded(t *testing.T) {
	for name, limit := range moneyKinds {
		t.Run(name, func(t *testing.T) {
			r := newSpendRun(t, putMoney(limit, 50))
			hold := r.hold(50)
			r.wantHistory(time.May, 0, 0)
			r.wait(17 * time.Minute)
			r.wantHistory(time.May, 50, 50)
			r.settle(spend.Entry{Hold: hold, Spent: 10})
			r.wantHistory(time.May, 10, 0)
			r.wantLeft(40)
		})
	}
}

// TestSpendWithoutAHoldIsCharged: what a gateway admitted while it failed open counts against every
// kind of limit, unless the limit would have forgotten it by now.
func TestSpendWithoutAHoldIsCharged(t *testing.T) {
	for name, limit := range moneyKinds {
		t.Run(name, func(t *testing.T) {
			r := newSpendRun(t, putMoney(limit, 100))
			r.wait(nextMonth + time.Hour)
			r.settle(spend.Entry{Spent: 30, Age: 72 * time.Hour})
			r.wantLeft(100)
			r.settle(spend.Entry{Spent: 60, Age: time.Second})
			r.wantLeft(40)
			r.ask(spend.Ask{Amount: 41}, spend.Denied)
			r.hold(40)
		})
	}
}

// TestSpendIsWeighted: a request costs the same, whether its hold was too small or too large.
func TestSpendIsWeighted(t *testing.T) {
	for _, held := range []budget.Credits{10, 100, 200} {
		c := keyed(put("b", budget.Limit{Metric: "billed", Amount: 900, Align: budget.AlignMonth}))
		c.PutBudget.Budget.Weights = []budget.Weight{{Metric: "billed", Cost: spend.Cost, Times: 3}}
		r := newSpendRun(t, c)
		r.settle(spend.Entry{Hold: r.hold(held), Spent: 100})
		r.wantLeft(600)
		r.ask(spend.Ask{Amount: 201}, spend.Denied)
		r.hold(200)
	}
}

func TestSpendBelongsToThePeriodOfItsAdmission(t *testing.T) {
	r := newSpendRun(t, putMoney(perMonth, 100))
	r.wait(nextMonth - time.Minute)
	cheap, dear := r.hold(30), r.hold(30)
	r.wait(2 * time.Minute)
	r.must(r.report(spend.Entry{Hold: cheap, Spent: 1}, spend.Entry{Hold: dear, Spent: 50},
		spend.Entry{Spent: 9, Age: 90 * time.Second}, spend.Entry{Spent: 4, Age: 30 * time.Second}))
	r.wantHistory(time.May, 60, 0)
	r.wantHistory(time.June, 4, 0)
	r.wantLeft(96)
}

// TestSpendWhileTheCalendarLags: by the wall clock it is June, and the calendar is still in May.
// Each cost counts in the month of its request, whether or not a leap has been announced.
func TestSpendWhileTheCalendarLags(t *testing.T) {
	check := func(t *testing.T, lag time.Duration, leaps bool) {
		r := newSpendRun(t, putMoney(perMonth, 100))
		r.wait(nextMonth - lag/2)
		r.setWall(recoveryDate.Add(nextMonth + lag/2))
		if leaps {
			r.announceLeap(lag)
		}
		early, late := r.hold(20), r.hold(20)
		r.must(r.report(spend.Entry{Spent: 200, Age: lag * 3 / 4},
			spend.Entry{Spent: 30, Age: lag / 4}, spend.Entry{Hold: early, Spent: 5}))
		r.wait(budget.MaxAlignedLease)
		r.ask(spend.Ask{Amount: 100 - 30 - 5 - 20 + 1}, spend.Denied)
		r.settle(spend.Entry{Hold: late, Spent: 25})
		r.wantHistory(time.May, 200, 0)
		r.wantHistory(time.June, 60, 0)
		r.wantLeft(40)
	}
	t.Run("no leap", func(t *testing.T) { check(t, 30*time.Second, false) })
	t.Run("announced leap", func(t *testing.T) { check(t, 2*time.Hour, true) })
}

func TestClaimsServeTheOldestWaiter(t *testing.T) {
	for _, givesUp := range []bool{false, true} {
		r := newSpendRun(t, putMoney(perMonth, 100))
		r.wait(time.Minute)
		hold, waiter := r.hold(60), spend.Ask{Amount: 80, Waiter: 1, Waited: time.Second}
		if d := r.ask(waiter, spend.Denied).Decisions[0]; d.Left != 40 || d.Held != 60 {
			t.Errorf("got %+v, want 40 left and 60 held", d)
		}
		r.settle(spend.Entry{Hold: hold})
		r.ask(spend.Ask{Amount: 21}, spend.Denied)
		if givesUp {
			r.wait(time.Second)
			r.hold(100)
		} else {
			r.ask(waiter, spend.Granted)
			r.hold(20)
		}
	}
}

// TestForbiddenSpend: a reporter that has lost its permission can only settle its own holds.
func TestForbiddenSpend(t *testing.T) {
	r, job := newSpendRun(t, putMoney(perMonth, 100)), &spend.JobID{1}
	r.settle(spend.Entry{Hold: r.hold(20), Keep: 20, Job: job})
	r.ask(spend.Ask{Amount: 1, Forbidden: true}, spend.Forbidden)
	r.settle(spend.Entry{Spent: 9, Forbidden: true})
	r.settle(spend.Entry{Job: job, EndsJob: true, Forbidden: true})
	r.settle(spend.Entry{Hold: r.hold(30), Spent: 5, Forbidden: true})
	r.wantHistory(time.May, 25, 20)
	r.wantLeft(75)
}

func TestJobsAreChargedOnce(t *testing.T) {
	r, job := newSpendRun(t, putMoney(perMonth, 100)), &spend.JobID{1}
	for range 2 {
		r.settle(spend.Entry{Hold: r.hold(40), Keep: 40, Job: job})
		r.wantLeft(60)
	}
	r.wait(24 * time.Hour)
	for range 2 {
		r.settle(spend.Entry{Job: job, EndsJob: true, Spent: 3})
		r.wantLeft(97)
	}
	r.wantHistory(time.May, 3, 0)
}

// TestExpiredJobsAreCharged: a job that nobody settles costs its estimate, with or without a hold.
func TestExpiredJobsAreCharged(t *testing.T) {
	r := newSpendRun(t, putMoney(perMonth, 100))
	r.wait(nextMonth + time.Hour)
	r.settle(spend.Entry{Hold: r.hold(10), Keep: 10, Job: &spend.JobID{1}})
	r.settle(spend.Entry{Keep: 60, Job: &spend.JobID{2}})
	r.wait(spend.Lifetime)
	r.wantHistory(time.June, 70, 70)
	r.wantLeft(30)
	r.ask(spend.Ask{Amount: 31}, spend.Denied)
}

func TestHoldFromBeforeTheUsageClockIsRecorded(t *testing.T) {
	r := &spendRun{recoveryRun: tracedRecoveryRun(t)}
	r.must(putMoney(perMonth, 100))
	hold := r.hold(10)
	r.setWall(recoveryDate)
	r.settle(spend.Entry{Hold: hold, Spent: 5})
	r.wantHistory(time.May, 5, 0)
}

func TestHoldsAndDeniedAsksAreReported(t *testing.T) {
	r := newSpendRun(t, putMoney(perMonth, 100))
	r.settle(spend.Entry{Hold: r.hold(90), Spent: 20, Keep: 70})
	if h := r.s.SpendHolders(9, r.now); len(h) != 1 || h[0].Holdings[0].Amount != 70 {
		t.Errorf("got %+v, want one holder of 70", h)
	}
	for want, answer := range map[Reason]*spend.Answer{
		ReasonUsedUp:   r.ask(spend.Ask{Amount: 11}, spend.Denied),
		ReasonTooLarge: r.ask(spend.Ask{Amount: 101}, spend.TooLarge),
	} {
		if got := answer.Denials; len(got) != 1 || got[0].Limit != 1 || Reason(got[0].Reason) != want {
			t.Errorf("got %+v, want %s", got, want)
		}
	}
	if got := r.ask(spend.Ask{Amount: 11, Prefetch: 20}, spend.Denied).Denials; len(got) > 0 {
		t.Errorf("a prefetch counts as denied: %+v", got)
	}
}

// The first requests of a month were recorded in the one before, whose report exceeded its budget.
func TestSpendOfANewWindowIsRecordedInIt(t *testing.T) {
	r := newSpendRun(t, putMoney(perMonth, 100))
	r.setWall(recoveryDate.Add(-900 * time.Millisecond))
	r.wait(nextMonth)
	r.settle(spend.Entry{Hold: r.hold(30), Spent: 30})
	r.wantHistory(time.June, 30, 0)
	r.wantLeft(70)
}

func TestARetriedHoldEndsWithItsHour(t *testing.T) {
	r := newSpendRun(t, putMoney(perMonth, 100))
	c := r.report()
	c.Spend.Asks = []spend.Ask{{Account: spender, Hold: 1, Amount: 30}}
	r.must(c)
	r.setWall(recoveryDate.Add(time.Hour)) // without a leader, cluster time has stood still
	if d := r.do(c).Spend.Decisions[0]; d.Outcome != spend.Granted || d.TTL != 0 {
		t.Errorf("got %+v, want a hold that admits nothing", d)
	}
}

// The holds of a killed gateway could exhaust a budget without a spend alert.
func TestHoldsOfASilentReporterAreShownAsSpent(t *testing.T) {
	r := newSpendRun(t, putMoney(perMonth, 100))
	r.hold(30)
	for _, want := range []int{1, 0} {
		held := map[limitKey]budget.Credits{}
		if (spendLedger{r.s}).addHeld(held, "b", "k"); len(held) != want {
			t.Errorf("got %v, want %d limits with held money", held, want)
		}
		r.wait(spend.SilenceTimeout)
	}
}

// Yesterday's job counted as a refund that today's limit could expect, because the monthly limit
// still gets one. Requests waited for it, and none could take the last of the day's money.
func TestHeldMoneyIsThatOfTheDenyingLimit(t *testing.T) {
	r := newSpendRun(t, keyed(put("b",
		budget.Limit{Metric: spend.Cost, Amount: 100, Align: budget.AlignDay},
		budget.Limit{Metric: spend.Cost, Amount: 1000, Align: budget.AlignMonth})))
	r.settle(spend.Entry{Hold: r.hold(80), Keep: 80, Job: &spend.JobID{1}})
	r.wait(24 * time.Hour)
	r.settle(spend.Entry{Hold: r.hold(60), Spent: 55, Keep: 5})
	if d := r.ask(spend.Ask{Amount: 50}, spend.Denied).Decisions[0]; d.Left != 40 || d.Held != 5 {
		t.Errorf("got %d left and %d held, want 40 and 5", d.Left, d.Held)
	}
}

// typicalHold asks for a hold of n for a request that typically costs less.
func (r *spendRun) typicalHold(n, typical budget.Credits) (number uint64) {
	r.Helper()
	r.ask(spend.Ask{Amount: n, Headroom: n - typical}, spend.Granted)
	return r.seq
}

// outlast waits until a silent reporter has lost its headroom.
func (r *spendRun) outlast() {
	r.wait(spend.SilenceTimeout)
	r.wait(releaseDelay)
}

// A killed gateway was charged the worst case of each request, and what it had reserved ahead.
func TestSilenceCostsTheTypicalPrice(t *testing.T) {
	for name, limit := range moneyKinds {
		t.Run(name, func(t *testing.T) {
			r := newSpendRun(t, putMoney(limit, 1000))
			r.ask(spend.Ask{Amount: 10, Prefetch: 50, Headroom: 50}, spend.Granted)
			ahead := r.seq
			r.settle(spend.Entry{Hold: ahead, Keep: 50, Headroom: 48})
			hold := r.typicalHold(500, 5)
			r.wait(spend.SilenceTimeout)
			r.wantHistory(time.May, 7, 7)
			r.wait(releaseDelay - 1)
			r.wantLeft(450)
			r.wait(1)
			r.wantLeft(993)
			r.wantHistory(time.May, 7, 7)

			// The reporter was only cut off. One request has cost more than its estimate, and one less.
			back := r.report(spend.Entry{Hold: hold, Spent: 300}, spend.Entry{Hold: ahead, Spent: 1})
			r.must(back, back)
			r.wantHistory(time.May, 301, 0)
			r.wantLeft(699)
		})
	}
}

func TestNobodyWaitsForAReleasedHold(t *testing.T) {
	r := newSpendRun(t, putMoney(perMonth, 100))
	r.typicalHold(90, 60)
	r.outlast()
	d := r.do(Command{Spend: &spend.Report{Reporter: spend.ReporterID{1}, Seq: 1,
		Asks: []spend.Ask{{Account: spender, Hold: 1, Amount: 50}}}}).Spend.Decisions[0]
	if d.Left != 40 || d.Held != 0 {
		t.Errorf("got %d left and %d held, want 40 and 0", d.Left, d.Held)
	}
}

// A reporter that is only cut off still uses its holds, and others spent their headroom again.
func TestOthersWaitForTheHeadroomOfASilentReporter(t *testing.T) {
	r := newSpendRun(t, putMoney(perMonth, 100))
	r.typicalHold(90, 10)
	r.wait(spend.SilenceTimeout)
	r.wait(spend.RequestTimeout)
	d := r.do(Command{Spend: &spend.Report{Reporter: spend.ReporterID{1}, Seq: 1,
		Asks: []spend.Ask{{Account: spender, Hold: 1, Amount: 50}}}}).Spend.Decisions[0]
	if d.Left != 10 || d.Held != 90 || d.Stalled != 90 {
		t.Errorf("got %+v, want 10 left and 90 held and stalled", d)
	}
}

// A refund let a second request take all that was left, so two could exceed the limit.
func TestOneUnderReservedRequestRunsAtATime(t *testing.T) {
	for name, limit := range moneyKinds {
		t.Run(name, func(t *testing.T) {
			r := newSpendRun(t, putMoney(limit, 100))
			other := r.hold(60)
			r.ask(spend.Ask{Amount: 40, Headroom: 1, Shortfall: 50}, spend.Granted)
			first := r.seq
			r.settle(spend.Entry{Hold: other})
			second := spend.Ask{Amount: 60, Headroom: 1, Shortfall: 30}
			if d := r.ask(second, spend.Denied).Decisions[0]; d.Left != 60 || d.Shortfall != 50 {
				t.Errorf("got %+v, want 60 left, of which 50 for the shortfall", d)
			}
			r.settle(spend.Entry{Hold: r.hold(60)}) // a request that reserves its maximum may run

			// Both fit if the first is counted at its maximum, and then only one of them is left out.
			r.ask(spend.Ask{Amount: 5, Headroom: 1, Shortfall: 30}, spend.Granted)
			third := r.seq
			r.ask(spend.Ask{Amount: 26}, spend.Denied)
			r.settle(spend.Entry{Hold: third})
			r.settle(spend.Entry{Hold: first, Spent: 40})
			r.ask(second, spend.Granted)
		})
	}
}

func TestShortfallEndsWithTheHeadroom(t *testing.T) {
	r := newSpendRun(t, putMoney(perMonth, 100))
	r.ask(spend.Ask{Amount: 100, Headroom: 90, Shortfall: 500}, spend.Granted)
	r.outlast()
	r.ask(spend.Ask{Amount: 90, Headroom: 80, Shortfall: 500}, spend.Granted)
}

// TestHeadroomOutlastsAnOutage: cluster time jumps, and the reporter gets time to reconnect.
func TestHeadroomOutlastsAnOutage(t *testing.T) {
	r := newSpendRun(t, putMoney(perMonth, 100))
	r.typicalHold(90, 10)
	r.wait(time.Hour)
	for range 3 {
		r.wait(spend.SilenceTimeout - 1)
		r.must(r.report())
	}
	r.wantLeft(10)
	r.wantHistory(time.May, 0, 0)
}

func TestOrphanedJobsCostTheTypicalPrice(t *testing.T) {
	for _, closing := range []bool{false, true} {
		r, job := newSpendRun(t, putMoney(perMonth, 100)), &spend.JobID{1}
		r.wait(nextMonth + time.Hour)
		r.settle(spend.Entry{Hold: r.typicalHold(90, 10), Keep: 90, Headroom: 80, Job: job})
		r.wantHistory(time.June, 10, 10)
		last := r.report()
		last.Spend.Closing = closing
		r.must(last)
		r.outlast()
		r.wantLeft(10)
		r.wait(spend.JobTimeout)
		r.wantLeft(90)
		r.wantHistory(time.June, 10, 10)
		for range 2 {
			r.settle(spend.Entry{Job: job, EndsJob: true, Spent: 30})
		}
		r.wantLeft(70)
		r.wantHistory(time.June, 30, 0)
	}
}

// A leader that failed soon after its election had started the delay, and its successor refunded
// the headroom of healthy gateways before they could report.
func TestHeadroomOutlastsTwoOutages(t *testing.T) {
	r := newSpendRun(t, putMoney(perMonth, 100))
	r.typicalHold(90, 10)
	r.wait(time.Minute)
	r.s.Apply(r.s.index+1, r.s.term+1, Entry{Open: true})
	r.wait(releaseDelay)
	r.wait(reconnectDelay - 1)
	r.wantLeft(10)
	r.wait(1)
	r.wantLeft(90)
}

// TestBackupWithHolds: holds count in full, and end as they would have in the lost cluster.
func TestBackupWithHolds(t *testing.T) {
	old, job := newSpendRun(t, putMoney(perMonth, 1000)), &spend.JobID{1}
	released := old.typicalHold(500, 5)
	old.outlast()
	old.do(Command{Spend: &spend.Report{Reporter: spend.ReporterID{1}, Seq: 1,
		Asks: []spend.Ask{{Account: spender, Hold: 1, Amount: 100, Headroom: 90},
			{Account: spender, Hold: 2, Amount: 200, Headroom: 180}}}})
	old.must(Command{Spend: &spend.Report{Reporter: spend.ReporterID{1}, Seq: 2,
		Entries: []spend.Entry{{Account: spender, Hold: 2, Keep: 200, Headroom: 180, Job: job}}}})

	r := &spendRun{recoveryRun: newLedgerRun(t, recoveryDate.Add(time.Minute), nil), seq: old.seq}
	r.restoreFrom(old.recoveryRun)
	r.must(resumeUsage)
	r.wantLeft(695)
	r.outlast()
	r.wantLeft(785) // the job may still run
	r.wantHistory(time.May, 35, 35)
	r.settle(spend.Entry{Hold: released, Spent: 7})
	r.wantLeft(783)
	r.wantHistory(time.May, 37, 30)
}
