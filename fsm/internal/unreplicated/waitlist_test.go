package unreplicated

import (
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// waitTest is a wait list with one client, and an account that starts without credits.
type waitTest struct {
	t *testing.T
	fakeState
	list   *Waitlist
	client *Listener
	retry  []lease.SessionID // the sessions that were notified
}

func newWaitTest(t *testing.T) *waitTest {
	w := &waitTest{t: t}
	w.list = NewWaitlist(&w.fakeState)
	w.client = w.list.Listen(func(n Notice) { w.retry = append(w.retry, n.Again...) })
	return w
}

func (w *waitTest) lead() { w.list.SetClock(func() (budget.Instant, uint64) { return 1, 1 }) }

// deny records the leader's denial of a request that waits.
func (w *waitTest) deny(id lease.SessionID, seq uint64) {
	r := &lease.Request{Session: id, Seq: seq, Wait: time.Minute,
		Asks: []lease.Ask{{Need: 1, Want: 1, TTL: 1}}}
	w.list.Record(r, &lease.Answer{Outcome: lease.Denied, Denial: &lease.Denial{}}, true)
}

func (w *waitTest) free(n budget.Credits) {
	w.left += n
	w.list.Freed([]AccountID{onlyAccount.ID})
}

// dispatch checks which sessions were notified since the last call.
func (w *waitTest) dispatch(want ...lease.SessionID) {
	w.t.Helper()
	if w.list.Dispatch(0); !slices.Equal(w.retry, want) {
		w.t.Fatalf("sessions %v were notified, want %v", w.retry, want)
	}
	w.retry = nil
}

// Credits may be returned between a denial and its delivery. The notice must not overtake it.
func TestNoticesFollowTheDenial(t *testing.T) {
	w := newWaitTest(t)
	w.lead()
	w.deny(2, 1)
	w.free(1)
	w.dispatch()
	w.client.Answered([]Reply{{Session: 2, Seq: 1, Denied: true}})
	w.dispatch(2)
}

// A follower notifies its clients of returned credits. It does not know the leader's waiters, so it
// must not notify a session again and again of credits that are reserved for them.
func TestFollowersNotifyOfReturns(t *testing.T) {
	w := newWaitTest(t)
	w.client.Answered([]Reply{{Session: 2, Seq: 1, Denied: true, Need: 8},
		{Session: 3, Seq: 1, Denied: true, Need: 2}, {Session: 4, Seq: 1, Denied: true, NoWait: true},
		{Session: 5, Seq: 1, Denied: true, Need: 2}})
	w.dispatch()
	w.free(3)
	w.dispatch(4, 3) // 4 only drops its denial, 2 needs too much, and too little remains for 5
	w.client.Answered([]Reply{{Session: 3, Seq: 2, Denied: true, Need: 2}})
	w.dispatch(5)
	w.client.Answered([]Reply{{Session: 5, Seq: 2, Served: true}})
	w.dispatch()
	w.free(1)
	w.dispatch(3)
}

// A follower used to dismiss such a session with a notice, so it was denied and notified in a loop.
func TestFollowersDoNotQueueWhatPartsBlock(t *testing.T) {
	w := newWaitTest(t)
	w.parts = onlyAccount.Limit.Capacity()
	w.client.Answered([]Reply{{Session: 2, Seq: 1, Denied: true, Need: 1}})
	w.dispatch()
}

func TestClosedClientsLeaveNothingBehind(t *testing.T) {
	w := newWaitTest(t)
	w.client.Answered([]Reply{{Session: 2, Seq: 1, Denied: true}, {Session: 3, Seq: 1, Denied: true}})
	w.client.Close()
	w.client.Answered([]Reply{{Session: 4, Seq: 1, Denied: true}})
	if l := w.list; len(l.queues)+len(l.timers)+len(l.waiters) > 0 || l.Waiting() {
		t.Errorf("%d queues and %d waiters are left", len(l.queues), len(l.waiters))
	}
}

func TestWaitersAreBounded(t *testing.T) {
	w := newWaitTest(t)
	replies := make([]Reply, MaxWaiting+10)
	for i := range replies {
		replies[i] = Reply{Session: lease.SessionID(i + 1), Seq: 1, Denied: true}
	}
	if w.client.Answered(replies); len(w.list.waiters) != MaxWaiting {
		t.Errorf("got %d waiters, want %d", len(w.list.waiters), MaxWaiting)
	}
}

func TestFormerHoldersAreForgotten(t *testing.T) {
	w := newWaitTest(t)
	for id := range lease.SessionID(4 * minSweep) {
		w.holding = map[lease.SessionID]bool{id + 1: true}
		w.client.Answered([]Reply{{Session: id + 1, Seq: 1, Served: true}})
		if n := w.list.slotHolders.count.Load(); n < 1 || n > minSweep+1 {
			t.Fatalf("got %d holders, want 1..%d", n, minSweep+1)
		}
	}
}
