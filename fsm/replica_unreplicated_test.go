package fsm

import (
	"bytes"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// fsmTest is an FSM with one client, whose sessions use the only limit of budget "b".
type fsmTest struct {
	*FSM
	t       *testing.T
	client  *Listener
	notices Notice
}

func newFSMTest(t *testing.T, limit budget.Limit, sessions int) *fsmTest {
	f := &fsmTest{FSM: fsmOf(newState(upgradeTo(LatestVersion), put("b", limit))), t: t}
	f.commit(0, slices.Repeat([]Command{sessionOn("b", "")}, sessions)...)
	f.client = f.Waitlist().Listen(func(n Notice) {
		f.notices.Again = append(f.notices.Again, n.Again...)
		f.notices.Wanted = append(f.notices.Wanted, n.Wanted...)
	})
	return f
}

func (f *fsmTest) commit(at budget.Instant, commands ...Command) []Result {
	e := Entry{Epoch: 1, Stamp: at, Commands: commands}
	return f.Apply(logOf(f.t, f.state.index+1, 1, e)).Results
}

// request commits a request for n credits, and reports the result to the wait list as a server
// does. It returns the time of the session's turn, or 0 if the session has none.
func (f *fsmTest) request(at budget.Instant, id lease.SessionID, n budget.Credits) budget.Instant {
	c := ask(id, f.state.sessions[id].Seq+1, 1, n)
	res := f.commit(at, c)[0]
	f.client.Answered([]Reply{{Session: id, Seq: c.Acquire.Seq, Revision: 1, Need: n,
		Denied: res.Code == CodeDenied, Served: res.Code == CodeDone}})
	if delay := f.Waitlist().Turn(c.Acquire, &res); delay != 0 {
		return at.Add(delay)
	}
	return 0
}

// expect checks the notices since the last call.
func (f *fsmTest) expect(want Notice) {
	f.t.Helper()
	f.Waitlist().Tell(0)
	slices.Sort(f.notices.Wanted)
	if !slices.Equal(f.notices.Again, want.Again) || !slices.Equal(f.notices.Wanted, want.Wanted) {
		f.t.Errorf("got %+v, want %+v", f.notices, want)
	}
	f.notices = Notice{}
}

func (f *fsmTest) restore(snapshot []byte) {
	f.t.Helper()
	if err := f.Restore(bytes.NewReader(snapshot)); err != nil {
		f.t.Fatal(err)
	}
}

// The holders of slots learn that others wait, and a released slot goes to the oldest waiter.
func TestSlotHoldersAreNotified(t *testing.T) {
	f := newFSMTest(t, slotsLimit(2), 4)
	f.request(1, 1, 1)
	f.request(2, 2, 1)
	f.expect(Notice{})
	f.request(3, 3, 1)
	f.request(4, 4, 1)
	f.expect(Notice{Wanted: []lease.SessionID{1, 2}})
	f.commit(5, Command{Return: &Return{Session: 1, Returns: []lease.Return{{Lease: 1, Amount: 1}}}})
	f.expect(Notice{Again: []lease.SessionID{3}})
	f.request(6, 3, 1)
	f.expect(Notice{Wanted: []lease.SessionID{3}}) // since 4 still waits
}

// A snapshot may include returns that this replica never applies, and replaces its digests.
func TestRestoreUpdatesUnreplicatedState(t *testing.T) {
	f := newFSMTest(t, hourly(10), 2)
	unused, index := snapshotOf(t, f.state), f.state.index
	f.request(1, 1, 10)
	if turn := f.request(2, 2, 1); turn != 0 {
		t.Errorf("got a turn at %v, but a window serves all its waiters at once", turn)
	}
	f.expect(Notice{})
	f.restore(unused)
	f.expect(Notice{Again: []lease.SessionID{2}})
	if got, _ := f.DigestAt(index); got != f.state.Digest() || f.RecentIndex(index+1) != index {
		t.Errorf("got digest %q, and the latest index %d", got, f.RecentIndex(index+1))
	}
}

// Each session that a bucket has denied gets its own turn, and is served if it retries then. All
// sessions were once given the same time, and competed for each credit.
func TestTurns(t *testing.T) {
	const last, refill = 6, 100 * time.Millisecond
	f := newFSMTest(t, budget.Limit{Metric: "m", Kind: budget.KindBucket, Amount: 10,
		Per: time.Second, Burst: 10}, last)
	if f.request(sec(1), 1, 10) != 0 {
		t.Fatal("a full bucket denies")
	}
	var turns [last + 1]budget.Instant
	for id := lease.SessionID(2); id <= last; id++ {
		turns[id] = f.request(sec(1), id, 1)
		if gap := turns[id].Sub(turns[id-1]); id > 2 && (gap < refill || gap > refill*102/100) {
			t.Errorf("session %d has its turn %v after the previous one, want %v", id, gap, refill)
		}
	}
	if again := f.request(turns[2].Add(-refill/2), 2, 1); again != turns[2] {
		t.Errorf("an early retry moved the turn from %v to %v", turns[2], again)
	}
	for id := lease.SessionID(2); id <= last; id++ {
		if f.request(turns[id], id, 1); len(f.state.sessions[id].Leases) == 0 {
			t.Errorf("session %d was denied at its turn, %v", id, turns[id])
		}
	}
	if again := f.request(turns[last], 2, 1); again < turns[last].Add(refill) {
		t.Errorf("the next turn is at %v, less than one refill after %v", again, turns[last])
	}
}

func TestWatchReportsEveryChange(t *testing.T) {
	f := newFSMTest(t, hourly(10), 0)
	w, err := f.Watch([]string{"b", "a", "b"})
	if err != nil {
		t.Fatal(err)
	}
	type revisions = map[string]uint64
	expect := func(want revisions) {
		t.Helper()
		got, changed := revisions{}, len(w.Changed()) > 0
		if changed {
			<-w.Changed()
		}
		for _, r := range w.Take() {
			got[r.Budget] = r.Revision
		}
		if changed != (len(want) > 0) || !maps.Equal(got, want) {
			t.Errorf("got %v, changed %t; want %v", got, changed, want)
		}
	}
	set := func(amount budget.Credits, d time.Duration) Command {
		return Command{SetLimit: &SetLimit{Budget: "b", Metric: "m", Amount: amount, For: d}}
	}
	expect(revisions{"a": 0, "b": 1}) // all budgets count as changed at first
	expect(nil)
	f.commit(1, put("a", hourly(10)), put("c", hourly(10)))
	expect(revisions{"a": 2})
	f.commit(2, put("a", hourly(10)), sessionOn("b", ""))
	expect(nil) // the definition is the same
	f.commit(3, set(5, time.Second))
	f.commit(4, set(6, time.Second), set(7, time.Second))
	expect(revisions{"b": 6}) // only the last of three changes
	f.commit(sec(2))
	expect(revisions{"b": 7}) // the override has expired
	f.commit(sec(3), Command{DeleteBudget: &DeleteBudget{Name: "a"}})
	expect(revisions{"a": 0})
	f.restore(snapshotOf(t, f.state))
	expect(revisions{"a": 0, "b": 7}) // the snapshot may hide changes of any budget
	w.Close()
	f.commit(sec(4), set(3, 0))
	expect(nil)
}
