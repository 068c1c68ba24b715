package fsm

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/test/testseed"
	"github.com/leased-io/leased/trace"
)

// leapRun has the keyed budget "b" with one aligned limit of 10, and its parent session 1. Its
// calendar starts at noon. The trace checker must accept its trace at the end of the test.
type leapRun struct {
	*usageWorld
	sinks []trace.Sink
	seqs  map[lease.SessionID]uint64
}

func newLeapRun(t *testing.T, v Version, align budget.Align, metric string) *leapRun {
	r := &leapRun{usageWorld: &usageWorld{replicas: newReplicas(), t: t, now: sec(1)},
		seqs: map[lease.SessionID]uint64{}}
	r.addTrace()
	r.open(t)
	r.record()
	noon := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	r.run(upgradeTo(v))
	r.run(calendarCommand(SetCalendar{Leap: time.Duration(noon.UnixNano()) - time.Second}),
		keyed(put("b", budget.Limit{Metric: metric, Amount: 10, Align: align})), parentOn("b"))
	return r
}

func (r *leapRun) addTrace() trace.Sink {
	sink, check := checkedTrace(r.t)
	r.t.Cleanup(func() {
		if err := check(); err != nil {
			r.t.Error(err)
		}
	})
	r.sinks = append(r.sinks, sink)
	return sink
}

// traceFromPreamble starts another trace at the current state.
func (r *leapRun) traceFromPreamble() {
	r.a.Preamble(r.addTrace())
}

func (r *leapRun) record() {
	for _, sink := range r.sinks {
		for _, e := range r.events {
			sink(e)
		}
	}
}

// run applies one entry, and returns the result of its last command.
func (r *leapRun) run(commands ...Command) (last Result) {
	r.t.Helper()
	for _, res := range r.at(r.t, r.now, commands...) {
		last = res
	}
	r.record()
	return last
}

func (r *leapRun) wait(d time.Duration) {
	r.now = r.now.Add(d)
	r.run()
}

func (r *leapRun) leap(by time.Duration) Command {
	return correct(r.replicas, SetCalendar{Leap: max(0, by), Rewind: max(0, -by)})
}

func (r *leapRun) session(key string) lease.SessionID { return r.run(sessionOn("b", key)).Session }

func (r *leapRun) ask(s lease.SessionID, n budget.Credits) Command {
	r.seqs[s]++
	return ask(s, r.seqs[s], r.a.budgets["b"].revision, n)
}

func (r *leapRun) lease(s lease.SessionID, n budget.Credits) lease.Grant {
	r.t.Helper()
	res := r.run(r.ask(s, n))
	if res.Code != CodeDone {
		r.t.Fatalf("got %s, want a lease of %d", show(res), n)
	}
	return res.Grants[0]
}

// use spends n credits of key "k" in a session that it closes.
func (r *leapRun) use(n budget.Credits) lease.Grant {
	r.t.Helper()
	s := r.session("k")
	g := r.lease(s, n)
	r.run(closeOf(s))
	return g
}

func (r *leapRun) wantDenial(key string, retry time.Duration, reason Reason) {
	r.t.Helper()
	res := r.run(r.ask(r.session(key), 1))
	if res.Denial == nil || res.Denial.RetryAfter != retry || res.Refusal.Reason != reason {
		r.t.Fatalf("got %s, %s; want a denial for %s, %s", show(res), res.Refusal.Reason, retry, reason)
	}
}

func closeOf(s lease.SessionID) Command { return Command{Return: &Return{Session: s, Close: true}} }

func returning(s lease.SessionID, g lease.Grant, n budget.Credits) Command {
	return Command{Return: &Return{Session: s,
		Returns: []lease.Return{{Lease: g.Lease, Window: g.Window, Amount: n}}}}
}

func reservingKey(id byte) Command {
	c := reserveOf(id, "b", 2)
	c.Reserve.Whom.Key = "k"
	return c
}

func holding(seq uint64) Command {
	return Command{Spend: &spend.Report{Seq: seq,
		Asks: []spend.Ask{{Account: spender, Hold: seq, Amount: 2}}}}
}

// leapHistories are what precedes a leap, and how long the leap then waits. afterUpgrade is the
// wait if the history is of version 8 and that differs: such a state cannot prove as much.
var leapHistories = map[string]struct {
	play               func(*leapRun)
	wait, afterUpgrade time.Duration
	metric             string
}{
	"nothing":        {play: func(*leapRun) {}},
	"closed session": {play: func(r *leapRun) { r.use(4) }},
	"lease": {wait: 40 * time.Second, afterUpgrade: time.Minute, play: func(r *leapRun) {
		r.lease(r.session("k"), 4)
		r.wait(20*time.Second - 1)
	}},
	"expired lease": {afterUpgrade: time.Minute, play: func(r *leapRun) {
		r.lease(r.session("k"), 4)
		r.wait(time.Minute)
	}},
	"returned lease": {play: func(r *leapRun) {
		s := r.session("k")
		r.run(returning(s, r.lease(s, 4), 4))
	}},
	"partly returned lease": {wait: time.Minute, play: func(r *leapRun) {
		s := r.session("k")
		r.run(returning(s, r.lease(s, 4), 3))
	}},
	"partly returned lease of a closed session": {play: func(r *leapRun) {
		s := r.session("k")
		r.run(returning(s, r.lease(s, 4), 3), closeOf(s))
	}},
	"revoked session of a retired limit": {wait: time.Minute, play: func(r *leapRun) {
		s := r.session("k")
		r.lease(s, 4)
		r.run(put("b", budget.Limit{Metric: "m", Amount: 10, Align: budget.AlignDay}))
		r.run(r.ask(s, 1))
	}},
	"unconfirmed batch": {wait: 2 * time.Second, play: func(r *leapRun) {
		r.run(Command{Decide: batchOf(1, 4, "k")})
	}},
	"confirmed batch": {afterUpgrade: 2*time.Second - 1, play: func(r *leapRun) {
		confirmation := batchOf(0, 0)
		confirmation.Floor = 2
		r.run(Command{Decide: batchOf(1, 4, "k")}, Command{Decide: confirmation})
	}},
	"open reservation":    {wait: time.Minute, play: func(r *leapRun) { r.run(reservingKey(1)) }},
	"settled reservation": {play: func(r *leapRun) { r.run(reservingKey(1), settleOf(1, 1)) }},
	"one of two reservations": {wait: time.Minute, play: func(r *leapRun) {
		r.run(reservingKey(1), reservingKey(2), settleOf(1, 0), settleOf(1, 0))
	}},
	"hold": {metric: spend.Cost, wait: time.Minute, play: func(r *leapRun) { r.run(holding(1)) }},
	"settled hold": {metric: spend.Cost, play: func(r *leapRun) {
		r.run(holding(1), Command{Spend: &spend.Report{Seq: 2,
			Entries: []spend.Entry{{Account: spender, Hold: 1, Spent: 1}}}})
	}},
}

func TestLeapWaitsOnlyForOutstandingLeases(t *testing.T) {
	for name, h := range leapHistories {
		for v, want := range map[Version]time.Duration{
			version8: cmp.Or(h.afterUpgrade, h.wait), version9: h.wait,
		} {
			r := newLeapRun(t, v, budget.AlignDay, cmp.Or(h.metric, "m"))
			h.play(r)
			r.wait(1)
			r.run(upgradeTo(version9), r.leap(oneDay))
			if got := r.a.CalendarAt(r.now).LeapIn; (got-want).Abs() > 1 || (got == 0) != (want == 0) {
				t.Errorf("%s, version %d: the leap waits for %s, want %s", name, v, got, want)
			}
		}
	}
}

// After a night off, a daily quota served the previous day for a minute.
func TestLeapAppliesBeforeTheNextCommand(t *testing.T) {
	r := newLeapRun(t, version9, budget.AlignDay, "m")
	yesterday, s := r.use(10), r.session("k")
	if res := r.run(r.leap(oneDay), r.ask(s, 10)); res.Code != CodeDone ||
		res.Grants[0].Window <= yesterday.Window || res.Grants[0].TTL != time.Minute {
		t.Errorf("got %s, want all of the new day's credits for a minute", show(res))
	}
}

func TestUpgradeAppliesAnAnnouncedLeap(t *testing.T) {
	r := newLeapRun(t, version8, budget.AlignDay, "m")
	r.use(10)
	s := r.session("k")
	r.run(r.leap(oneDay))
	r.wait(time.Second)
	if res := r.run(upgradeTo(version9), r.ask(s, 10)); res.Code != CodeDone {
		t.Errorf("got %s, want all of the new day's credits", show(res))
	}
}

func TestStaleWindowGrantsNothing(t *testing.T) {
	r := newLeapRun(t, version9, budget.AlignDay, "m")
	s := r.session("k")
	r.lease(s, 1)
	r.wait(10 * time.Second)
	r.run(r.leap(time.Second))
	r.run(r.leap(oneDay)) // a restart in the morning replaces the small leap
	r.wantDenial("other", 50*time.Second, ledger.ReasonOpening)
	if got := r.a.NextLeap(); got != sec(61) {
		t.Errorf("the next leap is at %d, want at 61 s", got)
	}
	if res := r.run(closeOf(s), r.ask(r.session("k"), 10)); res.Code != CodeDone {
		t.Errorf("after the last lease has ended: got %s, want a lease", show(res))
	}
}

func TestSmallLeapDeniesOnlyAfterTheTrueEnd(t *testing.T) {
	r := newLeapRun(t, version9, budget.AlignMinute, "m")
	r.lease(r.session("k"), 1)
	r.run(r.leap(time.Second))
	r.wait(58 * time.Second)
	if g := r.lease(r.session("k"), 1); g.TTL != time.Second {
		t.Errorf("got a TTL of %s, want 1s, until the true end of the window", g.TTL)
	}
	r.wait(time.Second)
	r.wantDenial("k", time.Second, ledger.ReasonOpening)
	r.wait(time.Second)
	r.use(10)
}

func TestRecoveredClusterWaitsForLostLeases(t *testing.T) {
	r := newLeapRun(t, version8, budget.AlignDay, "m")
	r.a.recoverCluster(Recover{Cluster: backupID('b')[:ClusterIDLen], LastIndex: r.index,
		LastTerm: r.term, Member: ClusterMember{ID: "n1", Address: "n1:1", Voter: true}})
	r.a.applyAt(0, r.leap(oneDay))
	if got := r.a.CalendarAt(0).LeapIn; got != budget.MaxAlignedLease {
		t.Errorf("the leap waits for %s, want %s", got, budget.MaxAlignedLease)
	}
}

func TestRewindKeepsUsageAndMovesTheEnd(t *testing.T) {
	const ahead = 3650*oneDay + 5*time.Hour
	r := newLeapRun(t, version9, budget.AlignDay, "m")
	r.run(r.leap(ahead))
	before := r.lease(r.session("k"), 10)
	if r.run(r.leap(-ahead)); r.a.CalendarAt(0).LeapIn != time.Minute {
		t.Fatalf("got %+v, want a rewind that waits for the lease", r.a.CalendarAt(0))
	}
	if st, _ := r.a.BudgetAt("b", "k", sec(61)); st.Limits[0].Ends != sec(1+12*3600) {
		t.Errorf("the status at the rewind is %+v, want a window that ends at midnight", st)
	}
	r.wait(time.Minute)
	r.traceFromPreamble()
	r.wantDenial("k", 12*time.Hour-time.Minute, ReasonUsedUp)
	r.wait(12*time.Hour - time.Minute)
	if after := r.use(10); after.Window <= before.Window {
		t.Errorf("window %d follows window %d", after.Window, before.Window)
	}
}

// The wall clocks were a year behind for an hour.
func TestLeapThatUndoesARewindDoesNotRoll(t *testing.T) {
	r := newLeapRun(t, version9, budget.AlignDay, "m")
	r.use(10)
	r.run(r.leap(-365*oneDay - 3*time.Hour))
	r.wait(time.Hour)
	r.traceFromPreamble()
	r.run(r.leap(365*oneDay + 3*time.Hour))
	r.wantDenial("k", 11*time.Hour, ReasonUsedUp)
	r.run(r.leap(11 * time.Hour))
	r.use(10)
}

// The rewind was right. A month later, the calendar leaps into the day that it had left.
func TestLaterLeapIntoARewoundWindowRolls(t *testing.T) {
	r := newLeapRun(t, version9, budget.AlignDay, "m")
	r.run(r.leap(-30 * oneDay))
	r.wait(29 * oneDay)
	r.use(10)
	r.run(r.leap(oneDay + time.Hour))
	r.use(10)
}

// A successor counts the charges that end after its window's start. A rewind to just after midnight
// must not move that start past them.
func TestRewindKeepsInheritedUsage(t *testing.T) {
	r := newLeapRun(t, version9, budget.AlignMonth, "m")
	r.use(10)
	r.run(keyed(put("b", budget.Limit{Metric: "m", Amount: 10, Align: budget.AlignDay})))
	r.wait(time.Hour)
	r.run(r.leap(-oneDay - 13*time.Hour + time.Minute))
	r.wantDenial("k", oneDay-time.Minute, ReasonUsedUp)
}

// TestRandomLeapsPassTheChecker has the trace checker verify the bound across leaps and rewinds.
func TestRandomLeapsPassTheChecker(t *testing.T) {
	for seed := range testseed.Range(t, uint64(sample(40))) {
		rnd := rand.New(rand.NewPCG(seed, 9))
		r := newLeapRun(t, version8+Version(rnd.IntN(2)), randomAlign(rnd), "m")
		sessions := []lease.SessionID{r.session("k")}
		for step := range uint64(120) {
			r.now = r.now.Add(time.Duration(rnd.Int64N(int64(8 * time.Second))))
			s := sessions[rnd.IntN(len(sessions))]
			commands := []Command{r.randomCommand(rnd, s, step), r.randomCommand(rnd, s, step)}
			dropUnloggable(r.a.version, commands)
			res := r.run(commands...)
			switch {
			case res.Session != 0:
				sessions = append(sessions[max(0, len(sessions)-2):], res.Session)
			case len(res.Grants) > 0 && rnd.IntN(2) == 0:
				r.run(returning(s, res.Grants[0], budget.Credits(1+rnd.IntN(2))))
			case step == 60:
				r.traceFromPreamble()
			}
		}
	}
}

func randomAlign(rnd *rand.Rand) budget.Align {
	return []budget.Align{"minute", "minute", "hour", "day"}[rnd.IntN(4)]
}

func (r *leapRun) randomCommand(rnd *rand.Rand, s lease.SessionID, step uint64) Command {
	by := []time.Duration{time.Second, 40 * time.Second, 70 * time.Second, 25 * time.Hour}[rnd.IntN(4)]
	switch n := rnd.IntN(60); {
	case n < 5:
		return r.leap(by)
	case n < 8:
		return r.leap(-by)
	case n < 9:
		return correct(r.replicas, SetCalendar{Slow: by})
	case n < 10:
		return upgradeTo(version9)
	case n < 11:
		return keyed(put("b", budget.Limit{Metric: "m", Amount: 10, Align: randomAlign(rnd)}))
	case n < 20:
		return sessionOn("b", []string{"k", "l", "m", "n"}[rnd.IntN(4)])
	case n < 28:
		return closeOf(s)
	case n < 33:
		b := batchOf(step+1, 1, "k")
		b.Floor, b.Sessions[0].Revision = step+1, r.a.budgets["b"].revision
		return Command{Decide: b}
	case n < 35:
		return reservingKey(byte(step))
	case n < 45:
		return settleOf(byte(step)-byte(rnd.IntN(3)), budget.Credits(rnd.IntN(4)))
	default:
		return r.ask(s, 2)
	}
}

// One client waits for midnight, and another has cached its denial.
func TestLeapNotifiesDeniedClients(t *testing.T) {
	l := newLeaderTest(t, calendarCommand(SetCalendar{Leap: time.Duration(usageStart.UnixNano())}),
		put("b", budget.Limit{Metric: "m", Amount: 10, Align: budget.AlignDay}))
	holder, waiter, denied := l.open(""), l.open(""), l.open("")
	l.want(CodeDone, l.next(holder, 0, 10))
	l.now = sec(30)
	l.want(CodeDenied, l.next(waiter, 2*time.Minute, 1))
	revision := l.want(CodeDenied, l.next(denied, 0, 1)).Revision
	l.client.Answered([]Reply{
		{Session: denied, Seq: 1, Revision: revision, Denied: true, NoWait: true}})
	<-l.Revised() // the budget was put
	l.commit(calendarCommand(SetCalendar{Revision: 1, Leap: oneDay}))
	if len(l.Revised()) == 0 {
		t.Error("the announcement does not wake the leader's timer")
	}
	l.now = l.state.NextLeap()
	l.commit()
	l.Waitlist().Tell(0)
	if want := []lease.SessionID{denied, waiter}; !slices.Equal(l.notices.Again, want) {
		t.Errorf("sessions %v were notified, want %v", l.notices.Again, want)
	}
}
