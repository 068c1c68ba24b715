package lease

import (
	"testing"
	"time"
)

// keyRig is a rig for one key of many, on a budget of 100 a minute. Session 0 means none.
func keyRig(t *testing.T, session SessionID) *rig {
	t.Helper()
	r := newRig(t)
	r.h = NewHolder(Config{Session: session, Revision: 3, Limits: perMinute(100),
		DriftPPM: DefaultMaxClockDriftPPM, Detaches: true})
	return r
}

// A key is judged by its own amount, which its session tells.
func TestKeyLearnsItsLimits(t *testing.T) {
	r := keyRig(t, 0)
	r.waiting(Pending, 500)
	if req := r.asks(); req.Session != 0 || req.Asks[0].Need != 500 {
		t.Fatalf("got %+v, want a request for the whole cost without a session", req)
	}
	r.h.Reset(r.now, 9, 3, perMinute(1000), DefaultMaxClockDriftPPM)
	r.waiting(Pending, 500)
	r.asks()
	r.answers(time.Millisecond, r.grants(time.Minute, 500))
	r.waiting(Admitted, 500)
	r.admits(Oversized, 1001)

	if id, ok := r.h.Detach(r.now); !ok || id != 9 {
		t.Fatalf("Detach() = %d, %t, want session 9", id, ok)
	}
	r.admits(Oversized, 1001)
	r.tick(2 * KeepAlive)
	r.asksNothing()
	r.h.NotifyKeyChanged(r.now)
	r.asksNothing()
	r.admits(Pending, 1001)
}

func TestKeyKeepsItsSessionWhileItHolds(t *testing.T) {
	r := keyRig(t, 9)
	var taken Reservation
	r.h.Reserve(r.now, Cost{5}, &taken, Head)
	r.asks()
	r.answers(0, r.grants(time.Minute, 5))
	r.h.Reserve(r.now, Cost{5}, &taken, Head)
	if _, ok := r.h.Detach(r.now); ok {
		t.Fatal("it detaches with an open reservation")
	}
	r.h.Settle(r.now, &taken, Cost{2})
	if _, ok := r.h.Detach(r.now); ok {
		t.Fatal("it detaches with refunded credits")
	}
	if sent := r.idles(time.Second, Balance{Left: 98}); len(sent) != 1 || sent[0].Session != 9 {
		t.Fatalf("got %+v, want one return of the key's session", sent)
	}
	if _, ok := r.h.Detach(r.now); !ok {
		t.Error("it keeps a session although it holds nothing")
	}
}

// A key may detach and miss a notice, so it caches a denial briefly, and longer under a flood.
func TestKeyBacksOffUnderAFlood(t *testing.T) {
	r, requests := keyRig(t, 9), 0
	for left := 50 * time.Second; left > 0; left -= 10 * time.Millisecond {
		if r.h.Offer(r.now, Cost{1}, Blocking) == Pending {
			r.h.SetBacklog(Cost{1})
			r.h.SetWaiters(Waiters{Due: Cost{1}})
			r.waiting(Pending, 1)
			r.asks()
			r.answers(0, Answer{Outcome: Denied, Denial: &Denial{RetryAfter: left}})
			r.waiting(Refused, 1)
			r.h.SetBacklog(nil)
			requests++
		}
		r.tick(10 * time.Millisecond)
	}
	if requests < 8 || requests > 15 {
		t.Errorf("%d requests for 5,000 callers, want 8 to 15", requests)
	}
}
