package fsm

import (
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// leaderTest is a leader in virtual time, which passes requests through its wait list as a server
// does. Budget "b" is the one that sessions use.
type leaderTest struct {
	*FSM
	t      *testing.T
	now    budget.Instant
	epoch  uint64 // of the clock
	logged int    // the commands that were proposed by requests
	seq    map[lease.SessionID]uint64

	client  *Listener
	notices Notice
}

func newLeaderTest(t *testing.T, budgets ...Command) *leaderTest {
	l := &leaderTest{FSM: fsmOf(newState(upgradeTo(LatestVersion))), t: t, epoch: 1,
		seq: map[lease.SessionID]uint64{}}
	l.Waitlist().SetClock(func() (budget.Instant, uint64) { return l.now, l.epoch })
	for _, res := range l.commit(budgets...) {
		if res.Code != CodeDone {
			t.Fatalf("got %+v", res)
		}
	}
	l.client = l.Waitlist().Listen(func(n Notice) {
		l.notices.Again = append(l.notices.Again, n.Again...)
		l.notices.Wanted = append(l.notices.Wanted, n.Wanted...)
		l.notices.Recalled = append(l.notices.Recalled, n.Recalled...)
	})
	return l
}

// perSecond returns a limit of metric "m".
func perSecond(kind budget.Kind, amount budget.Credits) budget.Limit {
	return budget.Limit{Metric: "m", Kind: kind, Amount: amount, Per: time.Second}
}

// keyedBelow returns a keyed budget "b" below an unkeyed parent.
func keyedBelow(own, parent budget.Limit) []Command {
	child := put("b", own)
	child.PutBudget.Budget.Keyed, child.PutBudget.Budget.Parent = true, "parent"
	return []Command{put("parent", parent), child}
}

func (l *leaderTest) commit(commands ...Command) []Result {
	e := Entry{Epoch: 1, Stamp: l.now, Commands: commands}
	return l.Apply(logOf(l.t, l.state.index+1, 1, e)).Results
}

func (l *leaderTest) open(key string) lease.SessionID {
	return l.commit(sessionOn("b", key))[0].Session
}

// next returns a session's next request, for exactly the costs in the order of its limits.
func (l *leaderTest) next(
	id lease.SessionID, wait time.Duration, costs ...budget.Credits,
) *lease.Request {
	l.seq[id]++
	r := &lease.Request{Session: id, Seq: l.seq[id], Wait: wait,
		Revision: l.state.budgets["b"].hierarchy.revision}
	for i, n := range costs {
		if n > 0 {
			r.Asks = append(r.Asks, lease.Ask{Limit: i, Need: n, Want: n, TTL: time.Millisecond})
		}
	}
	return r
}

// propose screens a command, and commits it unless that has answered it.
func (l *leaderTest) propose(c Command) Result {
	cmds := []Command{c}
	if results := l.Waitlist().Screen(cmds); results != nil {
		return results[0]
	}
	l.logged++
	return l.commit(cmds...)[0]
}

// serve decides a request of a client, and returns the result and lease.Answer.Turn.
func (l *leaderTest) serve(client *Listener, r *lease.Request) (Result, time.Duration) {
	res := l.propose(Command{Acquire: r})
	turn := l.Waitlist().Queue(r, &res)
	reply := Reply{Session: max(r.Session, res.Session), Seq: r.Seq, Revision: res.Revision}
	if len(res.Grants) > 0 && r.Asks[0].Spare {
		reply.Spare = 1
	}
	client.Answered([]Reply{reply})
	return res, turn
}

// want serves a request, and checks its result.
func (l *leaderTest) want(code Code, r *lease.Request) Result {
	l.t.Helper()
	res, _ := l.serve(l.client, r)
	if res.Code != code {
		l.t.Fatalf("at %v, got %v (%+v) for %+v, want %v", time.Duration(l.now), res.Code,
			res.Denial, r, code)
	}
	return res
}

// await follows the wait list's timer until a notice is sent or d has passed, and checks who is
// told to retry.
func (l *leaderTest) await(d time.Duration, again ...lease.SessionID) {
	l.t.Helper()
	l.notices = Notice{}
	for end := l.now.Add(d); ; {
		delay := l.Waitlist().Tell(0)
		if len(l.notices.Again) > 0 || l.now == end {
			break
		}
		if delay == 0 {
			delay = d
		}
		l.now = min(end, l.now.Add(delay))
	}
	if !slices.Equal(l.notices.Again, again) {
		l.t.Fatalf("at %v, sessions %v were notified, want %v", time.Duration(l.now),
			l.notices.Again, again)
	}
}

func (l *leaderTest) giveBack(id lease.SessionID, g lease.Grant, n budget.Credits) {
	l.commit(Command{Return: &Return{Session: id,
		Returns: []lease.Return{{Lease: g.Lease, Window: g.Window, Amount: n}}}})
}

// Waiters are notified by arrival time, only as many as the credits can serve, and nobody else can
// take what they were offered.
func TestWaitersAreServedInOrder(t *testing.T) {
	l := newLeaderTest(t, put("b", hourly(10)))
	holder, first, second, third, other := l.open(""), l.open(""), l.open(""), l.open(""), l.open("")
	held := l.want(CodeDone, l.next(holder, 0, 10)).Grants[0]
	l.now = sec(10)
	l.want(CodeDenied, l.next(second, time.Minute, 2))
	l.want(CodeDenied, l.next(third, time.Minute, 2))
	longest := l.next(first, time.Minute, 2)
	longest.Waited = time.Second
	l.want(CodeDenied, longest)
	l.await(time.Second)
	l.giveBack(holder, held, 5)
	l.await(0, first, second)
	l.want(CodeDenied, l.next(other, 0, 2))
	l.want(CodeDone, l.next(second, time.Minute, 2))
	l.want(CodeDone, l.next(other, 0, 1))
	l.want(CodeDone, l.next(first, time.Minute, 2))
	l.await(time.Second)
}

// Requests that are screened together do not see each other's grants. They still cannot take a
// waiter's credits, since the reservation is part of the command.
func TestABatchLeavesReservedCredits(t *testing.T) {
	l := newLeaderTest(t, put("b", hourly(10)))
	holder, waiter := l.open(""), l.open("")
	held := l.want(CodeDone, l.next(holder, 0, 10)).Grants[0]
	l.want(CodeDenied, l.next(waiter, time.Minute, 5))
	l.giveBack(holder, held, 7)
	var batch []Command
	for range 5 {
		batch = append(batch, Command{Acquire: l.next(l.open(""), 0, 1)})
	}
	if l.Waitlist().Screen(batch) != nil {
		t.Fatal("a request was denied, although two credits are free")
	}
	granted := 0
	for _, res := range l.commit(batch...) {
		granted += len(res.Grants)
	}
	if granted != 2 {
		t.Errorf("%d requests were granted, want 2", granted)
	}
	l.want(CodeDone, l.next(waiter, time.Minute, 5))
}

func TestTheRestOfAWindowIsNotReserved(t *testing.T) {
	l := newLeaderTest(t, put("b", perSecond(budget.KindWindow, 100)))
	small, large := l.open(""), l.open("")
	l.want(CodeDone, l.next(small, 0, 90))
	l.want(CodeDenied, l.next(large, time.Minute, 95))
	l.want(CodeDone, l.next(small, 0, 10))
	l.await(2*time.Second, large)
	l.want(CodeDenied, l.next(small, 0, 10))
	l.want(CodeDone, l.next(large, time.Minute, 95))
}

func TestWaitersThatLeaveReserveNothing(t *testing.T) {
	for name, leave := range map[string]func(*leaderTest, lease.SessionID){
		"empty request": func(l *leaderTest, id lease.SessionID) {
			logged := l.logged
			if l.want(CodeDone, l.next(id, 0)); l.logged != logged {
				l.t.Error("leaving the queue was logged")
			}
		},
		"closed session": func(l *leaderTest, id lease.SessionID) {
			l.commit(Command{Return: &Return{Session: id, Close: true}})
		},
		"closed stream": func(l *leaderTest, _ lease.SessionID) { l.client.Close() },
		"deadline":      func(l *leaderTest, _ lease.SessionID) { l.await(500 * time.Millisecond) },
	} {
		t.Run(name, func(t *testing.T) {
			l := newLeaderTest(t, put("b", perSecond(budget.KindSliding, 100)))
			small, large := l.open(""), l.open("")
			l.want(CodeDone, l.next(small, 0, 90))
			l.want(CodeDenied, l.next(large, 500*time.Millisecond, 50))
			if !l.want(CodeDenied, l.next(small, 0, 10)).Denial.Guess {
				t.Error("the retry time of a denial for reserved credits is no guess")
			}
			leave(l, large)
			l.want(CodeDone, l.next(small, 0, 10))
		})
	}
}

func TestAnExhaustedKeyDoesNotBlockItsSiblings(t *testing.T) {
	l := newLeaderTest(t,
		keyedBelow(perSecond(budget.KindSliding, 60), perSecond(budget.KindSliding, 100))...)
	exhausted, sibling := l.open("a"), l.open("b")
	l.want(CodeDone, l.next(exhausted, 0, 60, 60))
	l.want(CodeDenied, l.next(exhausted, time.Minute, 40, 40))
	l.want(CodeDone, l.next(sibling, 0, 40, 40))
	l.await(2*time.Second, exhausted)
}

// Waiters that never claim delay the others only briefly, however many they are.
func TestUnresponsiveWaitersAreSkipped(t *testing.T) {
	l := newLeaderTest(t, put("b", hourly(10)))
	holder := l.open("")
	held := l.want(CodeDone, l.next(holder, 0, 10)).Grants[0]
	var last lease.SessionID
	for range 1500 {
		last = l.open("")
		l.want(CodeDenied, l.next(last, time.Minute, 10))
	}
	l.giveBack(holder, held, 10)
	for delay := time.Duration(0); !slices.Contains(l.notices.Again, last); {
		if l.now = l.now.Add(delay); l.now > sec(1) {
			t.Fatalf("after a second, %d sessions were notified", len(l.notices.Again))
		}
		delay = max(time.Millisecond, l.Waitlist().Tell(0))
	}
	l.want(CodeDone, l.next(last, time.Minute, 10))
	l.await(time.Second)
	if l.waitlist.queues.Waiting() {
		t.Error("some sessions are still queued")
	}
}

// A client that reserves a whole bucket, takes one credit and claims the head of the queue again
// would keep everybody else from the account.
func TestAWaiterThatClaimsLessLosesItsPosition(t *testing.T) {
	l := newLeaderTest(t, put("b", perSecond(budget.KindBucket, 100)))
	greedy, honest := l.open(""), l.open("")
	ancient := func(n budget.Credits) *lease.Request {
		r := l.next(greedy, time.Minute, n)
		r.Waited = time.Hour
		return r
	}
	l.want(CodeDone, l.next(honest, 0, 100))
	l.want(CodeDenied, ancient(100))
	l.want(CodeDenied, l.next(honest, time.Minute, 10))
	l.await(900 * time.Millisecond)
	l.want(CodeDone, ancient(1))
	l.want(CodeDenied, ancient(100))
	l.await(0, honest)
}

// A denial outside the log says what the logged one would.
func TestFloodsAreDeniedOutsideTheLog(t *testing.T) {
	for _, kind := range append(spendingKinds, budget.KindSlots) {
		l := newLeaderTest(t, put("b", perSecond(kind, 10)))
		holder, flooder := l.open(""), l.open("")
		l.want(CodeDone, l.next(holder, 0, 10))
		l.logged = 0
		var screened Result
		for range 1000 {
			l.now += budget.Instant(50 * time.Microsecond)
			screened = l.want(CodeDenied, l.next(flooder, 0, 1))
		}
		logged := l.commit(Command{Acquire: l.next(flooder, 0, 1)})[0]
		if l.logged != 1 || *screened.Denial != *logged.Denial || screened.Refusal != logged.Refusal ||
			!slices.Equal(screened.Balances, logged.Balances) || screened.Revision != logged.Revision {
			t.Errorf("%s: %d commands were logged; got %+v %+v, want %+v %+v", kind, l.logged,
				screened, screened.Denial, logged, logged.Denial)
		}
		l.now = l.now.Add(2 * time.Second)
		l.want(CodeDone, l.next(flooder, 0, 1))
	}
}

func TestReservationsAreDeniedOutsideTheLog(t *testing.T) {
	l := newLeaderTest(t, keyedBelow(hourly(5), hourly(100))...)
	l.want(CodeDone, l.next(l.open("a"), 0, 5, 5))
	l.logged = 0
	for id := range byte(100) {
		reserve := reserveOf(id, "b", 1)
		reserve.Reserve.Whom.Key = "a"
		if res := l.propose(reserve); res.Code != CodeDenied || res.Detail != "b" {
			t.Fatalf("got %+v", res)
		}
	}
	if l.logged != 0 {
		t.Errorf("%d commands were logged, want 0", l.logged)
	}
}

func TestSomeDenialsNeedTheLog(t *testing.T) {
	for name, change := range map[string]func(*leaderTest, *lease.Request){
		"retry":  func(_ *leaderTest, r *lease.Request) { r.Seq-- },
		"return": func(_ *leaderTest, r *lease.Request) { r.Returns = []lease.Return{{Amount: 1}} },
		"keepalive": func(l *leaderTest, _ *lease.Request) {
			l.now = l.now.Add(maxUnlogged + 1)
		},
		"old revision": func(_ *leaderTest, r *lease.Request) { r.Revision-- },
		"too large": func(_ *leaderTest, r *lease.Request) {
			r.Asks[0].Need, r.Asks[0].Want = 11, 11
		},
		"follower":    func(l *leaderTest, _ *lease.Request) { l.epoch = 0 },
		"other epoch": func(l *leaderTest, _ *lease.Request) { l.epoch = 2 },
	} {
		l := newLeaderTest(t, put("b", hourly(10)))
		id := l.open("")
		l.want(CodeDone, l.next(id, 0, 10))
		l.want(CodeDenied, l.next(id, time.Hour, 1))
		r := l.next(id, 0, 1)
		if change(l, r); l.Waitlist().Screen([]Command{{Acquire: r}}) != nil {
			t.Errorf("%s: the request was answered outside the log", name)
		}
	}
}

// A tenant that waits for more than its share must not reserve the credits of others, and must keep
// recording its demand.
func TestSharedAccountsQueueEachTenantApart(t *testing.T) {
	shared := put("b", hourly(100))
	shared.PutBudget.Budget.Sharing = &budget.Sharing{By: "key", Reserved: 20}
	l := newLeaderTest(t, shared)
	normal := l.open("a")
	high := l.commit(Command{OpenSession: &OpenSession{Budget: "b", Key: "b",
		Priority: budget.PriorityHigh}})[0].Session
	l.want(CodeDone, l.next(normal, 0, 80))
	l.want(CodeDenied, l.next(normal, time.Minute, 20))
	l.await(time.Second)
	l.want(CodeDone, l.next(high, 0, 20))
	l.logged = 0
	for range 600 {
		l.now += budget.Instant(100 * time.Millisecond)
		l.want(CodeDenied, l.next(normal, 0, 1))
	}
	l.now = l.now.Add(time.Hour / demandReports)
	if l.want(CodeDenied, l.next(normal, 0, 1)); l.logged != 1 {
		t.Errorf("%d commands were logged, want 1", l.logged)
	}
}

func TestWaitersRetryWhenTheLeaderChanges(t *testing.T) {
	l := newLeaderTest(t, put("b", hourly(10)))
	id := l.open("")
	l.want(CodeDone, l.next(id, 0, 10))
	l.want(CodeDenied, l.next(id, time.Minute, 1))
	l.await(time.Second)
	l.epoch = 0
	l.await(0, id)
}

// A limiter caches a window's denial until the window ends, unless it is told of a return.
func TestReturnsInvalidateCachedDenials(t *testing.T) {
	l := newLeaderTest(t, put("b", hourly(10)))
	holder, early, late := l.open(""), l.open(""), l.open("")
	held := l.want(CodeDone, l.next(holder, 0, 10)).Grants[0]
	denial := func(id lease.SessionID) []Reply {
		res := l.want(CodeDenied, l.next(id, 0, 1))
		return []Reply{{Session: id, Seq: 1, Revision: res.Revision, Denied: true, NoWait: true}}
	}
	l.client.Answered(denial(early))
	inTransit := denial(late)
	l.giveBack(holder, held, 1)
	l.client.Answered(inTransit)
	if !slices.Equal(l.notices.Again, []lease.SessionID{early, late}) {
		t.Errorf("sessions %v were notified, want %d and %d", l.notices.Again, early, late)
	}
}

func TestSpareCreditsAreRecalledOnce(t *testing.T) {
	l := newLeaderTest(t, put("b", hourly(100)))
	idle, busy := l.open(""), l.open("")
	spare := l.next(idle, 0, 1)
	spare.Asks[0].Spare = true
	l.want(CodeDone, spare)
	if l.want(CodeDone, l.next(busy, 0, 74)); len(l.notices.Wanted) > 0 {
		t.Fatal("the credit was recalled while a quarter was left")
	}
	l.want(CodeDone, l.next(busy, 0, 1))
	l.want(CodeDone, l.next(busy, 0, 1))
	if !slices.Equal(l.notices.Wanted, []lease.SessionID{idle}) {
		t.Errorf("sessions %v were recalled, want %d once", l.notices.Wanted, idle)
	}
}
