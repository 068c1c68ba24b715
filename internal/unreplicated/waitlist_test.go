package unreplicated

import (
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/core/budget"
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
	w.limit.Kind, w.sessions = budget.KindWindow, map[lease.SessionID]Session{}
	w.list = NewWaitlist(&w.fakeState)
	w.client = w.list.Listen(func(n Notice) { w.retry = append(w.retry, n.Again...) })
	return w
}

// decide grants or denies n credits to a session.
func (w *waitTest) decide(id lease.SessionID, n budget.Credits) []Reply {
	w.now++
	w.sessions[id] = Session{Seq: w.sessions[id].Seq + 1, DecidedAt: w.now}
	served := n <= w.available
	if served {
		w.available -= n
	}
	return []Reply{{Session: id, Seq: w.sessions[id].Seq, Denied: !served, Served: served, Need: n}}
}

// request decides a request and reports the response to the listener.
func (w *waitTest) request(id lease.SessionID, n budget.Credits) {
	w.client.Answered(w.decide(id, n))
}

func (w *waitTest) free(n budget.Credits) {
	w.now++
	w.available += n
	w.list.Freed(w.now, []AccountID{onlyAccount})
}

// dispatch checks which sessions are notified at a time.
func (w *waitTest) dispatch(now time.Duration, want ...lease.SessionID) (delay time.Duration) {
	w.t.Helper()
	w.retry = nil
	delay = w.list.Dispatch(now)
	if !slices.Equal(w.retry, want) {
		w.t.Fatalf("at %v, sessions %v were notified, want %v", now, w.retry, want)
	}
	return delay
}

// The oldest waiters are notified first, and only as many as the credits can serve. A session that
// is denied again keeps its position, and is not notified twice of the same credits.
func TestWaitersAreNotifiedInOrder(t *testing.T) {
	w := newWaitTest(t)
	w.request(2, 8)
	w.request(3, 2)
	w.request(4, 1)
	w.request(5, 2)
	if delay := w.dispatch(0); delay != 0 {
		t.Errorf("got a delay of %v before any credits were returned, want 0", delay)
	}
	w.free(4)
	w.dispatch(0, 3, 4) // 2 needs too much, and too little remains for 5
	w.request(4, 1)
	w.request(3, 4) // it needs more now, and 3 are available
	w.dispatch(time.Millisecond, 5)
	w.request(5, 2)
	w.dispatch(time.Millisecond)
	w.free(6)
	w.dispatch(2*time.Millisecond, 3)
}

// Credits may be returned between a denial and the call of Answered.
func TestReturnBeforeTheDenialIsReported(t *testing.T) {
	w := newWaitTest(t)
	denied := w.decide(2, 1)
	w.free(10)
	w.dispatch(0)
	w.client.Answered(denied)
	w.dispatch(0, 2)
	w.request(2, 10)
	w.request(3, 1) // denied after the last return
	w.dispatch(0)
	denied = w.decide(3, 1)
	w.shared = true // the credits may be withheld for other tenants
	w.free(10)
	w.client.Answered(denied)
	w.dispatch(0)
	w.free(1)
	w.dispatch(0, 3)
}

// Sessions that do not retry delay the others only briefly, however many they are.
func TestUnresponsiveWaitersAreSkipped(t *testing.T) {
	const last = 301
	w := newWaitTest(t)
	for id := range lease.SessionID(last) {
		w.request(id+1, 10)
	}
	w.free(10)
	now := time.Duration(0)
	for !slices.Contains(w.retry, last) {
		delay := w.list.Dispatch(now)
		if delay == 0 || now > 500*time.Millisecond {
			t.Fatalf("after %v, %d sessions were notified, but not the last one", now, len(w.retry))
		}
		now += delay
	}
	w.request(last, 10)
	if w.dispatch(now+retryTimeout) != 0 || len(w.list.queues) > 0 {
		t.Errorf("%d queues are left", len(w.list.queues))
	}
}

func TestEndedSessionsAndClientsLeaveTheQueue(t *testing.T) {
	w := newWaitTest(t)
	w.request(2, 1)
	w.request(3, 1)
	delete(w.sessions, 2)
	w.free(10)
	w.dispatch(0, 3)
	w.client.Close()
	if l := w.list; len(l.queues)+len(l.pending)+len(l.listeners)+l.waiters > 0 {
		t.Errorf("the wait list is not empty: %+v", l)
	}
	w.free(10)
	w.dispatch(0)
}
