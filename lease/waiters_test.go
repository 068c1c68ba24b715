package lease

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// queues makes a caller wait for n credits for a minute, and has the leader queue it.
func (r *rig) queues(n budget.Credits, retryAfter, turn time.Duration) Request {
	r.Helper()
	r.h.SetBacklog(Cost{n})
	r.h.SetWaiters(Waiters{Since: r.now.Mono - 1000, Until: r.now.Mono + int64(time.Minute)})
	r.h.Offer(r.now, Cost{n}, Head)
	req := r.asks()
	r.answers(0, Answer{Outcome: Denied, Turn: turn, Denial: &Denial{RetryAfter: retryAfter}})
	r.waiting(Refused, n)
	return req
}

// A queued holder does not poll: it asks again at its turn, however soon the limit has credits.
func TestWaiterAsksAtItsTurn(t *testing.T) {
	r := newRig(t, slidingMinute)
	if req := r.queues(5, time.Second, 30*time.Second); req.Wait != time.Minute || req.Waited != 1000 {
		t.Errorf("got %+v, want the caller's deadline and age", req)
	}
	r.tick(30*time.Second - 1)
	r.waiting(Refused, 5)
	r.asksNothing()
	r.tick(1)
	r.wantAsks(Ask{Need: 5, Want: 5})
}

// The leader reserves credits for a waiter, so it must learn when that gives up or needs less.
func TestQueueLearnsOfChanges(t *testing.T) {
	r := newRig(t, slidingMinute)
	r.queues(5, 10*time.Second, 0)
	if req := r.queues(2, 10*time.Second, 0); req.Asks[0].Need != 2 {
		t.Errorf("got %+v, want the new head's need", req)
	}
	r.h.SetBacklog(nil)
	if req := r.asks(); req.Wait != 0 || len(req.Asks) > 0 {
		t.Errorf("got %+v, want an empty request", req)
	}
	r.answers(0, Answer{Outcome: Granted})
	r.asksNothing()
}

// A cached denial refuses a blocking caller only until a request would arrive with the credits, and
// never keeps a waiter out of the leader's queue.
func TestCachedDenialEndsARoundTripEarly(t *testing.T) {
	r := newRig(t, limitOf(budget.KindBucket, 100, time.Minute))
	const rtt = 160 * time.Millisecond
	r.h.SetBacklog(Cost{1})
	r.h.SetWaiters(Waiters{Due: Cost{1}, Since: r.now.Mono})
	r.waiting(Pending, 1)
	r.asks()
	r.answers(rtt, Answer{Outcome: Denied, Denial: &Denial{RetryAfter: time.Second / 2}})
	r.waiting(Refused, 1)
	r.h.SetBacklog(nil)
	r.tick(time.Second/2 - rtt)
	if !r.h.Refuses(r.now, Cost{1}) {
		t.Error("the denial is not cached")
	}
	r.tick(rtt / 8)
	if r.h.Refuses(r.now, Cost{1}) || !r.h.Denies(r.now, Cost{1}) {
		t.Error("a caller whose request would arrive in time is refused without one")
	}
	r.asksNothing()
	r.queues(1, time.Second, 0)
}

// A sliding window counts a credit for a round trip longer than an exact counter does. So a decider
// that it denies by less than that retries, but only once.
func TestImminentDenialIsRetriedOnce(t *testing.T) {
	const rtt = 160 * time.Millisecond
	for retryAfter, first := range map[time.Duration]Verdict{2 * rtt: Pending, 4 * rtt: Refused} {
		r := newRig(t, slidingMinute)
		denied := Answer{Outcome: Denied, Denial: &Denial{RetryAfter: retryAfter}}
		r.h.SetBacklog(Cost{1})
		r.h.SetWaiters(Waiters{Due: Cost{1}, Since: r.now.Mono})
		r.waiting(Pending, 1)
		r.asks()
		r.answers(rtt, denied)
		r.waiting(first, 1)
		if first == Refused {
			continue
		}
		r.asksNothing()
		r.tick(rtt + rtt/8)
		r.asks()
		r.answers(rtt, denied)
		r.waiting(Refused, 1)
	}
}

// Under overload the oldest waiter is about to give up. It must leave the leader's queue while a
// grant could still reach it, or the credits are lost.
func TestWaiterLeavesTheQueueBeforeItsDeadline(t *testing.T) {
	const rtt = 40 * time.Millisecond
	r := newRig(t, perMinute(100)...)
	r.h.SetRTT(RTT{Smoothed: rtt})
	r.h.SetBacklog(Cost{1})
	r.h.SetWaiters(Waiters{Since: r.now.Mono, Until: r.now.Mono + int64(time.Second)})
	r.waiting(Pending, 1)
	if got := r.asks().Wait; got <= 0 || got > time.Second-2*rtt {
		t.Errorf("Wait = %v, want at most the caller's second less two round trips", got)
	}
}
