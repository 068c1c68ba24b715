package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// holdOf opens a session of budget b, which needs 1 credit and leases n.
func (w *usageWorld) holdOf(key string, n budget.Credits) (*lease.Request, []lease.Grant) {
	w.t.Helper()
	ss := w.do(sessionOn("b", key))
	r := &lease.Request{Session: ss.Session, Revision: ss.Revision}
	return r, w.next(r, lease.Request{Asks: []lease.Ask{{Need: 1, Want: n, Due: n, HeldBelow: 1}}})
}

// next sends the next request of the session of r.
func (w *usageWorld) next(r *lease.Request, next lease.Request) []lease.Grant {
	w.t.Helper()
	r.Seq++
	next.Session, next.Seq, next.Revision = r.Session, r.Seq, r.Revision
	return w.do(Command{Acquire: &next}).Grants
}

// wantUncertain compares all pages of a query of budget b with rows such as "14T22 alice 3/5", of
// which the first number is uncertain, and the second is the sum of used and uncertain.
func (w *usageWorld) wantUncertain(q UsageQuery, want ...string) {
	w.t.Helper()
	q.Budget = "b"
	var got []string
	for scan, more := w.a.withUncertain(q), true; more; more = scan.Query.Cursor != "" {
		for _, r := range scan.Next(w.a) {
			got = append(got, fmt.Sprint(r.Start.Format("02T15 "), r.Key, " ", r.Uncertain, "/",
				r.Used+r.Uncertain))
		}
	}
	if !slices.Equal(got, want) {
		w.t.Errorf("%+v: got %q, want %q", q, got, want)
	}
}

func TestUncertainUsageFollowsTheHolder(t *testing.T) {
	w := newUsageWorld(t, usageBudget(nil, 48*time.Hour))
	want := func(row string) {
		t.Helper()
		w.wantUncertain(UsageQuery{}, "14T00 alice "+row)
	}
	r, _ := w.holdOf("alice", 1)
	want("0/1") // an exact grant
	w.next(r, lease.Request{Asks: []lease.Ask{{Want: 100, Due: 100, HeldBelow: 1}}})
	want("100/101")
	g := w.next(r, lease.Request{Asks: []lease.Ask{{Want: 50, Due: 50, HeldBelow: 21}}})[0]
	want("70/151")
	w.next(r, lease.Request{Returns: []lease.Return{{Lease: g.Lease, Window: g.Window, Amount: 40}}})
	want("30/111")
	w.next(r, lease.Request{Corrections: []lease.Correction{{Life: w.a.last.Limit, Amount: -10}}})
	want("30/101") // the refund of a reservation whose lease has ended
	w.next(r, lease.Request{Corrections: []lease.Correction{{Life: w.a.last.Limit, Held: 12}}})
	want("12/101")
	w.next(r, lease.Request{Corrections: []lease.Correction{{Life: w.a.last.Limit}}})
	want("0/101")
	bytes := w.a.usage.Bytes()
	w.pass(SessionTTL)
	if want("0/101"); w.a.usage.Bytes() != bytes {
		t.Errorf("the history grew from %d to %d bytes without a mark", bytes, w.a.usage.Bytes())
	}

	r, _ = w.holdOf("alice", 9)
	w.do(Command{Return: &Return{Session: r.Session, Close: true}})
	want("0/110")
	w.take("alice", 5) // an older client reports nothing
	want("5/115")
}

// TestUncertainUsageOutlastsItsSession: the unspent credits of a crashed process were reported as
// usage, without a mark.
func TestUncertainUsageOutlastsItsSession(t *testing.T) {
	for name, change := range map[string]Command{
		"none":    usageBudget(nil, time.Minute),
		"edit":    usageBudget(nil, time.Hour),
		"deleted": {DeleteBudget: &DeleteBudget{Name: "b"}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newUsageWorld(t, usageBudget(nil, time.Minute))
			w.holdOf("alice", 1)
			w.holdOf("bob", 7)
			w.holdOf("carol", 9)
			w.do(change)
			for _, d := range []time.Duration{0, 3 * time.Minute, SessionTTL, time.Hour} {
				w.pass(d)
				w.wantUncertain(UsageQuery{N: 1}, "14T00 alice 0/1", "14T00 bob 7/7", "14T00 carol 9/9")
				w.wantUncertain(UsageQuery{By: ByHour, Key: "carol"}, "14T22 carol 9/9")
				w.wantUncertain(UsageQuery{Sum: true, Metric: "m"}, "14T00  16/17")
				w.wantUncertain(UsageQuery{Shadow: true})
			}
		})
	}
}

// TestUncertainUsageIsInThePeriodOfItsLease has a zone whose midnight is at 22:45 UTC, a key beyond
// the history's bound, and a metric with the longest name.
func TestUncertainUsageIsInThePeriodOfItsLease(t *testing.T) {
	w := newUsageWorld(t, zoneCommand("Toy", "1", shifted(75*60)))
	w.do(correct(w.replicas, SetCalendar{Leap: time.Duration(usageStart.UnixNano())}))
	b := usageBudget(&budget.History{Hours: 3, Days: 3, Keys: 1})
	b.PutBudget.Budget.Limits = []budget.Limit{aligned(budget.AlignMonth, "Toy", 1000)}
	b.PutBudget.Budget.Limits[0].Metric = strings.Repeat("m", budget.MaxNameLen-16)
	w.do(b)
	w.pass(14 * time.Minute)
	r, _ := w.holdOf("alice", 10)
	w.pass(time.Minute)
	w.next(r, lease.Request{Asks: []lease.Ask{{Want: 5, Due: 5, HeldBelow: 4}}})
	w.holdOf("bob", 6)
	info, _ := w.a.UsageInfo(UsageQuery{Budget: "b"}, 0)
	for range 2 {
		w.wantUncertain(UsageQuery{Zone: info.Zone}, "13T22 alice 3/10", "14T22 alice 5/5", "14T22  6/6")
		w.wantUncertain(UsageQuery{Zone: info.Zone, Prefix: "a",
			Metric: b.PutBudget.Budget.Limits[0].Metric}, "13T22 alice 3/10", "14T22 alice 5/5")
		w.wantUncertain(UsageQuery{}, "14T00 alice 8/15", "14T00  6/6")
		w.pass(SessionTTL)
	}
}

// TestUncertainUsageOfOtherKeys: the row of the other keys showed the marks of all running holders.
func TestUncertainUsageOfOtherKeys(t *testing.T) {
	w := newUsageWorld(t, usageBudget(&budget.History{Hours: 2, Days: 2, Keys: 1}, time.Hour))
	w.holdOf("alice", 7)
	for range 10 {
		w.holdOf("bob", 1) // an exact grant
	}
	w.wantUncertain(UsageQuery{}, "14T00 alice 7/7", "14T00  0/10")
	w.holdOf("carol", 3)
	w.wantUncertain(UsageQuery{}, "14T00 alice 7/7", "14T00  3/13")
	w.wantUncertain(UsageQuery{By: ByHour}, "14T22 alice 7/7", "14T22  3/13")
	w.wantUncertain(UsageQuery{Sum: true}, "14T00  10/20")
}

// TestUncertainUsageOfManySessions has more sessions than one step of a report or backup reads.
func TestUncertainUsageOfManySessions(t *testing.T) {
	const sessions = 2*sessionStep + 1
	old := newLedgerRun(t, usageStart, nil)
	old.must(putKeyedB(budget.Limit{Per: time.Hour}))
	for i := range sessions {
		leaseKey(old.s, "b", fmt.Sprint(i), 1)
	}
	restored := newLedgerRun(t, usageStart, nil)
	restored.restoreFrom(old)
	for _, s := range []*State{old.s, restored.s} {
		rows := s.withUncertain(UsageQuery{Budget: "b", Sum: true}).Next(s)
		if len(rows) != 1 || rows[0].Used != 0 || rows[0].Uncertain != sessions {
			t.Errorf("got %+v, want %d uncertain credits", rows, sessions)
		}
	}
}

// TestReplicasMarkDeletedLimitsAlike: a replica that had restored a snapshot visited the sessions
// in another order, and so created the series of their hours in another order. The harness restores
// one replica before each entry, and compares the hashes.
func TestReplicasMarkDeletedLimitsAlike(t *testing.T) {
	w := newUsageWorld(t, usageBudget(nil, time.Minute))
	w.pass(29 * time.Minute)
	alice, _ := w.holdOf("alice", 7)
	w.pass(time.Minute)
	w.holdOf("bob", 9)
	w.next(alice, lease.Request{})
	w.do(Command{DeleteBudget: &DeleteBudget{Name: "b"}})
	w.pass(3 * time.Minute)
	w.wantUncertain(UsageQuery{By: ByHour}, "14T22 alice 7/7", "14T23 bob 9/9")
}

// TestUncertainUsageOfOneMetric: the marks of another metric used up the scan limit of a page.
func TestUncertainUsageOfOneMetric(t *testing.T) {
	b := usageBudget(nil, time.Hour)
	b.PutBudget.Budget.Limits = append(b.PutBudget.Budget.Limits,
		budget.Limit{Metric: "n", Amount: 1000, Per: time.Hour})
	w := newUsageWorld(t, b)
	w.holdOf("alice", 7)
	w.pass(time.Hour)
	w.take("alice", 5)
	w.pass(SessionTTL)
	rows, _ := w.a.usage.Rows(UsageQuery{Budget: "b", By: ByHour, Metric: "n"}, 2)
	if len(rows) != 1 || rows[0].Uncertain != 5 {
		t.Errorf("got %+v, want 5 uncertain credits", rows)
	}
}

// A lease that was granted between the scan and the read of the rows showed as used.
func TestLeaseDuringAReadIsUncertain(t *testing.T) {
	w := newUsageWorld(t, usageBudget(nil, 48*time.Hour))
	idle, _ := w.holdOf("idle", 10)
	for range sessionStep {
		w.do(sessionOn("b", "other"))
	}
	busy, _ := w.holdOf("busy", 10)
	scan := w.a.withUncertain(UsageQuery{Budget: "b"})
	for _, r := range []*lease.Request{idle, busy} {
		w.next(r, lease.Request{Asks: []lease.Ask{{Want: 30, Due: 30, HeldBelow: 5}}})
	}
	w.holdOf("new", 7)
	for range 2 { // the second time, those sessions are no longer recent
		var got []string
		for _, r := range scan.Next(w.a) {
			got = append(got, fmt.Sprint(r.Key, " ", r.Used, "+", r.Uncertain))
		}
		if want := []string{"idle 0+40", "busy 6+34", "new 0+7"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		for range sessionStep {
			w.do(sessionOn("b", "other"))
		}
	}
}

// TestScanUncertainSkipsReportsWithoutMarks: every report read all sessions.
func TestScanUncertainSkipsReportsWithoutMarks(t *testing.T) {
	run := newLedgerRun(t, usageStart, nil)
	run.must(putKeyedB(budget.Limit{Per: time.Hour}))
	for i := range sessionStep + 2 {
		leaseKey(run.s, "b", fmt.Sprint(i), 1)
	}
	for _, q := range []UsageQuery{{Budget: "b", Shadow: true}, {Budget: "unused"}} {
		steps := 0
		if ScanUncertain(func(read func(*State)) { steps++; read(run.s) }, q); steps != 1 {
			t.Errorf("%+v: the scan took %d steps, want 1", q, steps)
		}
	}
}

// TestUncertainUsageAfterALowerRetention: a lost lease showed as used until its day was deleted.
func TestUncertainUsageAfterALowerRetention(t *testing.T) {
	w := newUsageWorld(t, usageBudget(nil, time.Minute))
	w.holdOf("alice", 7)
	w.do(usageBudget(&budget.History{Hours: 2, Keys: 10}, time.Minute))
	for range SessionTTL/time.Minute + 1 { // a longer step would count as downtime
		w.pass(time.Minute)
	}
	w.wantUncertain(UsageQuery{}, "14T00 alice 7/7")
}
