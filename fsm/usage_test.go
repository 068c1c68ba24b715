package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/test/tier"
)

// usageStart is the wall time at cluster time 0 in these tests.
var usageStart = time.Date(2026, 3, 14, 22, 30, 0, 0, time.UTC)

// usageWorld drives two replicas, of which one is restored from a snapshot before every entry.
type usageWorld struct {
	*replicas
	t   *testing.T
	now budget.Instant
}

func newUsageWorld(t *testing.T, commands ...Command) *usageWorld {
	w := &usageWorld{replicas: openReplicas(t), t: t}
	w.do(upgradeTo(LatestVersion))
	w.setWall(usageStart)
	for _, c := range commands {
		w.do(c)
	}
	return w
}

func (w *usageWorld) setWall(wall time.Time) {
	w.apply(w.t, Entry{Epoch: w.a.Epoch(), Stamp: w.now, Wall: budget.CalendarOf(wall)})
}

func (w *usageWorld) pass(d time.Duration) {
	w.now = w.now.Add(d)
	w.at(w.t, w.now)
}

func (w *usageWorld) do(c Command) Result {
	w.t.Helper()
	r := w.at(w.t, w.now, c)[0]
	if r.Code != CodeDone {
		w.t.Fatalf("got %+v, want done", r)
	}
	return r
}

// take opens a session of budget b, and leases n credits of each limit.
func (w *usageWorld) take(key string, n budget.Credits) (*lease.Request, []lease.Grant) {
	w.t.Helper()
	ss := w.do(sessionOn("b", key))
	r := &lease.Request{Session: ss.Session, Seq: 1, Revision: ss.Revision}
	for i := range ss.Limits {
		r.Asks = append(r.Asks, lease.Ask{Limit: i, Need: n, Want: n})
	}
	return r, w.do(Command{Acquire: r}).Grants
}

// want compares all pages of a query, of budget b by default, with rows such as "14T22 alice 5".
// The number includes uncertain credits.
func (w *usageWorld) want(q UsageQuery, want ...string) {
	w.t.Helper()
	if q.Budget == "" {
		q.Budget = "b"
	}
	var got []string
	for more := true; more; more = q.Cursor != "" {
		var rows []UsageRow
		rows, q.Cursor = w.a.Usage(q)
		for _, r := range rows {
			if r.Other {
				r.Key = "other"
			}
			got = append(got, fmt.Sprint(r.Start.Format("02T15 "), r.Key, " ", r.Used+r.Uncertain))
		}
	}
	if !slices.Equal(got, want) {
		w.t.Errorf("%+v: got %q, want %q", q, got, want)
	}
}

func usageBudget(history *budget.History, periods ...time.Duration) Command {
	c := keyed(put("b"))
	c.PutBudget.Budget.History = history
	for _, per := range periods {
		c.PutBudget.Budget.Limits = append(c.PutBudget.Budget.Limits,
			budget.Limit{Metric: "m", Amount: 1000, Per: per})
	}
	return c
}

func returnsOf(r *lease.Request, grants []lease.Grant, n budget.Credits) Command {
	c := &Return{Session: r.Session}
	for _, g := range grants {
		c.Returns = append(c.Returns, lease.Return{Lease: g.Lease, Window: g.Window, Amount: n})
	}
	return Command{Return: c}
}

func TestUsageIsNetAndCountedOnce(t *testing.T) {
	w := newUsageWorld(t, usageBudget(nil, time.Hour, 24*time.Hour))
	w.pass(29 * time.Minute)
	r, grants := w.take("alice", 10)
	w.do(Command{Acquire: r}) // a retry
	w.pass(2 * time.Minute)
	w.do(usageBudget(nil, time.Hour, 24*time.Hour, 48*time.Hour))
	w.do(returnsOf(r, grants, 4))
	w.do(returnsOf(r, grants, 4))
	w.take("bob", 7)
	w.open(t)
	w.pass(time.Hour)
	w.take("alice", 1)
	w.want(UsageQuery{By: ByHour, N: 1}, "14T22 alice 6", "14T23 bob 7", "15T00 alice 1")
	w.want(UsageQuery{}, "14T00 alice 6", "14T00 bob 7", "15T00 alice 1")
	w.want(UsageQuery{Sum: true}, "14T00  13", "15T00  1")
	w.want(UsageQuery{Prefix: "b"}, "14T00 bob 7")
	w.want(UsageQuery{Metric: "none"})
	w.want(UsageQuery{Key: "alice", By: ByHour, From: usageStart, To: usageStart.Add(time.Hour)},
		"14T22 alice 6")
}

func TestUsageOfExpiredLeases(t *testing.T) {
	w := newUsageWorld(t, usageBudget(nil, time.Second))
	w.take("alice", 100)
	r, grants := w.take("alice", 10)
	w.pass(2 * time.Second)
	w.do(returnsOf(r, grants, 3))
	w.do(returnsOf(r, grants, 3))
	w.want(UsageQuery{}, "14T00 alice 107")

	correct := func(seq uint64, n budget.Credits) {
		w.do(Command{Acquire: &lease.Request{Session: r.Session, Seq: seq, Revision: r.Revision,
			Corrections: []lease.Correction{{Life: w.a.last.Limit, Amount: n}}}})
	}
	correct(2, -2)
	correct(2, -2) // a retry
	w.want(UsageQuery{}, "14T00 alice 105")
	correct(3, -50) // more than this session has used
	w.want(UsageQuery{By: ByHour}, "14T22 alice 100")
}

func TestUsageOfReservations(t *testing.T) {
	limit := func(per time.Duration) budget.Limit {
		return budget.Limit{Metric: "m", Amount: 100, Per: per}
	}
	child := put("b", limit(time.Second))
	child.PutBudget.Budget.Parent = "up"
	w := newUsageWorld(t, put("up", limit(time.Second)), child)
	for id := range byte(4) {
		w.do(Command{Reserve: &Reserve{ID: ReservationID{id}, Whom: OpenSession{Budget: "b"},
			Cost: []Cost{{Name: "m", N: 10}}, Lifetime: time.Hour}})
	}
	settle := func(id byte, n budget.Credits) {
		w.do(Command{Settle: &Settle{ID: ReservationID{id}, Used: []Cost{{Name: "m", N: n}}}})
	}
	settle(0, 4)
	w.do(put("up", limit(2*time.Second))) // the old limit is forgotten before the settlements
	w.pass(40 * time.Minute)
	settle(1, 1)
	settle(2, 5000) // beyond the cap on debt
	settle(2, 5000)
	w.pass(time.Hour) // the last one expires
	w.want(UsageQuery{By: ByHour}, "14T22  5015")
	w.want(UsageQuery{Budget: "up", By: ByHour}, "14T22  5015")
}

func TestUsageRetention(t *testing.T) {
	tier.Long(t)
	w := newUsageWorld(t, usageBudget(&budget.History{Hours: 2, Days: 2, Keys: 1}, time.Hour))
	w.take("alice", 1)
	r, grants := w.take("bob", 5)
	w.do(returnsOf(r, grants, 2))
	w.want(UsageQuery{By: ByHour}, "14T22 alice 1", "14T22 other 3")
	for key, want := range map[string]bool{"alice": false, "bob": true} {
		if info, _ := w.a.UsageInfo(UsageQuery{Budget: "b", Key: key}, 0); info.Incomplete != want {
			t.Errorf("%s: got incomplete %t, want %t", key, info.Incomplete, want)
		}
	}
	w.setWall(usageStart.AddDate(50, 0, 0)) // a wrong clock expires nothing
	w.setWall(usageStart)
	w.do(Command{DeleteBudget: &DeleteBudget{Name: "b"}})
	w.pass(89 * time.Minute)
	w.want(UsageQuery{By: ByHour, Sum: true}, "14T22  4")
	w.pass(time.Minute)
	w.want(UsageQuery{By: ByHour})
	w.want(UsageQuery{Sum: true}, "14T00  4")
	w.pass(24 * time.Hour)
	w.want(UsageQuery{Sum: true})
	for range 26 * 60 { // usage is deleted by the time for which a leader has run
		w.pass(time.Minute)
	}
	if _, ok := w.a.UsageInfo(UsageQuery{Budget: "b"}, 0); ok || w.a.usage.Bytes() != 0 {
		t.Errorf("the history still has %d bytes", w.a.usage.Bytes())
	}
	w.do(usageBudget(&budget.History{}, time.Hour))
	w.take("alice", 1)
	w.want(UsageQuery{})
}

// TestUsageSurvivesAWrongStep: a node that counted downtime by a clock months ahead stepped cluster
// time, which deleted the history.
func TestUsageSurvivesAWrongStep(t *testing.T) {
	w := newUsageWorld(t, usageBudget(nil, time.Hour))
	w.take("alice", 1)
	w.now = w.now.Add(200 * 24 * time.Hour)
	w.setWall(usageStart.AddDate(0, 0, 200))
	w.want(UsageQuery{})
	w.setWall(usageStart.Add(time.Hour))
	w.take("alice", 2)
	w.want(UsageQuery{By: ByHour}, "14T22 alice 1", "14T23 alice 2")
}

// TestUsageFollowsTheZoneOfAParent has a zone whose midnight is at 22:45 UTC.
func TestUsageFollowsTheZoneOfAParent(t *testing.T) {
	w := newUsageWorld(t, zoneCommand("Toy", "1", shifted(75*60)))
	w.do(correct(w.replicas, SetCalendar{Leap: time.Duration(usageStart.UnixNano())}))
	w.do(put("up", aligned(budget.AlignDay, "Toy", 1000)))
	child := usageBudget(&budget.History{Days: 3, Keys: 1}, time.Hour)
	child.PutBudget.Budget.Parent = "up"
	w.do(child)
	w.pass(14 * time.Minute)
	r, grants := w.take("alice", 10)
	w.pass(time.Minute)
	w.take("alice", 5)
	w.do(returnsOf(r, grants, 4))
	info, _ := w.a.UsageInfo(UsageQuery{Budget: "b"}, 0)
	w.want(UsageQuery{Zone: info.Zone}, "13T22 alice 6", "14T22 alice 5")
	w.want(UsageQuery{}, "14T00 alice 11")
}

// TestRestoreGapEndsAtTheCorrection: a restore under a clock years ahead left a gap that marked
// every later report.
func TestRestoreGapEndsAtTheCorrection(t *testing.T) {
	r := newLedgerRun(t, usageStart.AddDate(9, 0, 0), nil)
	r.must(beginStaged, putKeyedB(budget.Limit{Per: time.Hour}), finishStaged)
	r.setWall(usageStart)
	if gaps := r.s.usageGaps(r.now); len(gaps) != 1 || !gaps[0].To.Time().Equal(usageStart) {
		t.Errorf("got %v, want one gap until %s", gaps, usageStart)
	}
}

// meteredState returns a state that records usage, with some budgets.
func meteredState(budgets ...Command) *State {
	s := newState(upgradeTo(LatestVersion))
	s.Apply(s.index+1, 1, Entry{Epoch: 1, Wall: budget.CalendarOf(usageStart), Commands: budgets})
	return s
}

// leaseKey leases n credits of the first limit of a budget in a new session.
func leaseKey(s *State, name, key string, n budget.Credits) (lease.SessionID, Result) {
	ss := s.applyAt(s.t, sessionOn(name, key))[0]
	return ss.Session, s.applyAt(s.t, askFor(ss.Session, 1, ss.Revision, n, n))[0]
}

func TestAccounts(t *testing.T) {
	kinds := []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket}
	for _, kind := range kinds {
		s := meteredState(keyed(put("b", limitOfKind(kind, 100, time.Hour))))
		for i := range 30 {
			id, _ := leaseKey(s, "b", fmt.Sprintf("k%02d", i), budget.Credits(1+i*7%30))
			if i != 17 {
				s.applyAt(0, Command{Return: &Return{Session: id, Close: true}})
			}
		}
		s.applyAt(0, Command{SetKeys: &SetKeys{Budget: "b", Fields: budget.KeyAll,
			Keys: []budget.KeySettings{{Key: "k1", Blocked: true}}}})
		list := func(q AccountQuery, now budget.Instant) string {
			var got []string
			q.Budget = "b"
			for more := true; more; more = q.Cursor != "" {
				var rows []AccountRow
				rows, q.Cursor = s.Accounts(q, now)
				for _, r := range rows {
					l := r.Limits[0]
					got = append(got, fmt.Sprintf("%s %d+%d+%d", r.Key, l.Spent, l.Leased, l.Left))
				}
			}
			return strings.Join(got, ", ")
		}
		few := func(key string) bool { return key < "k13" }
		for _, tt := range []struct{ got, want string }{
			{list(AccountQuery{Top: true, N: 2}, 0), "k17 0+30+70, k04 29+0+71"},
			{list(AccountQuery{Prefix: "k1", Match: few, N: 3}, 0),
				"k1 0+0+0, k10 11+0+89, k11 18+0+82, k12 25+0+75"},
			{list(AccountQuery{Key: "new"}, 0), "new 0+0+100"},
			{list(AccountQuery{Top: true}, sec(3*3600)), ""},
			{list(AccountQuery{Prefix: "k29"}, sec(3*3600)), "k29 0+0+100"},
		} {
			if tt.got != tt.want {
				t.Errorf("%s: got %q, want %q", kind, tt.got, tt.want)
			}
		}
	}
}

// TestTopAccountsAfterLoweredBurst: the scan estimated a bucket's usage from the tokens that it had
// at its last request. These exceeded the lowered burst, so it skipped a key with a lease.
func TestTopAccountsAfterLoweredBurst(t *testing.T) {
	l := budget.Limit{Metric: "m", Kind: budget.KindBucket, Amount: 100, Burst: 100, Per: time.Hour}
	s := meteredState(keyed(put("b", l)))
	leaseKey(s, "b", "k", 10)
	l.Burst = 50
	s.applyAt(0, keyed(put("b", l)))
	rows, _ := s.Accounts(AccountQuery{Budget: "b", Top: true}, sec(1))
	if len(rows) != 1 || rows[0].Limits[0].Leased != 10 {
		t.Errorf("got %+v, want key k with 10 leased", rows)
	}
}
