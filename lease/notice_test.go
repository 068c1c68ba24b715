package lease

import (
	"testing"
	"time"
)

// refusal is a denial of the only limit, which opens after a minute.
var refusal = Answer{Outcome: Denied, Denial: &Denial{RetryAfter: time.Minute}}

// A denial is forgotten when the limit has credits again.
func TestCreditsAreBack(t *testing.T) {
	r := newRig(t, perMinute(100)...)
	r.admits(Pending, 5)
	r.waiting(Pending, 5)
	r.h.SetBacklog(Cost{5})
	r.asks()
	r.answers(0, refusal)
	r.waiting(Refused, 5)
	r.asksNothing()
	if !r.h.NotifyCredits(r.now) || r.h.NotifyCredits(r.now) {
		t.Error("the denial must be news once")
	}
	r.waiting(Pending, 5)
	if req := r.asks(); req.Asks[0].Need != 5 {
		t.Errorf("asks for %+v", req.Asks)
	}
	r.answers(0, r.grants(time.Minute, 5))
	r.waiting(Admitted, 5)
}

// A notice may come before the refusal that it is about, and is not lost.
func TestNoticeBeforeTheDenial(t *testing.T) {
	r := newRig(t, perMinute(100)...)
	r.waiting(Pending, 5)
	r.asks()
	if r.h.NotifyCredits(r.now) {
		t.Error("nothing was denied yet")
	}
	r.answers(0, refusal)
	r.waiting(Pending, 5)
	r.asks()
	r.answers(0, refusal)
	r.waiting(Refused, 5)
	r.asksNothing()
	if !r.h.NotifyMissed(r.now, time.Second) {
		t.Error("a limit that denied is not asked again soon")
	}
	r.asksNothing()
	r.tick(time.Second)
	r.asks()
}

// A holder whose slots others wait for gives back those that are idle, and after its turn each one
// that is released, though callers wait here.
func TestSlotsThatOthersWaitFor(t *testing.T) {
	r := newRig(t, slotsOf(5)...)
	uses := r.takes(2)
	losses := r.h.Losses()
	if !r.h.NotifyWanted(r.now) {
		t.Error("it has slots")
	}
	r.asksNothing()
	r.h.Release(r.now, losses, uses)
	r.waiting(Admitted, 2) // its turn is not over
	r.tick(SlotTurn)
	r.h.Release(r.now, losses, uses)
	r.h.SetBacklog(Cost{2})
	r.waiting(Pending, 2)
	req := r.asks()
	if len(req.Asks) > 0 || len(req.Returns) != 1 || req.Returns[0].Amount != 2 {
		t.Fatalf("got %+v, want both slots back", req)
	}
	r.answers(0, Answer{Outcome: Granted})
	r.waiting(Pending, 2)
	if req := r.asks(); req.Wait <= 0 {
		t.Errorf("got %+v, want it to wait in the leader's queue", req)
	}
}

// Moving a slot takes two round trips, so on a slow network a turn lasts longer.
func TestTurnGrowsWithTheRoundTrip(t *testing.T) {
	const rtt = 30 * time.Millisecond
	r := newRig(t, slotsOf(5)...)
	uses := r.takes(2)
	r.h.SetRTT(RTT{Smoothed: rtt})
	r.h.NotifyWanted(r.now)
	r.tick(turnRoundTrips*rtt - 1)
	r.h.Release(r.now, r.h.Losses(), uses)
	r.waiting(Admitted, 2)
	r.tick(1)
	r.h.Release(r.now, r.h.Losses(), uses)
	r.waiting(Pending, 2)
}

// A slot that was fetched for a non-blocking caller stays until the next one comes. Otherwise more
// processes than slots would pass them round, and never use one.
func TestFetchedSlotIsUsedOnce(t *testing.T) {
	r := newRig(t, slotsOf(5)...)
	r.admits(Pending, 1)
	r.serves(r.asks(), time.Millisecond, Balance{Holders: 20})
	r.h.NotifyWanted(r.now)
	if sent := r.idles(time.Second, Balance{Holders: 20}); len(sent) > 0 {
		t.Fatalf("got %+v before the next caller", sent)
	}
	r.admits(Admitted, 1)
	r.h.Release(r.now, r.h.Losses(), r.h.Uses(Cost{1}))
	if req := r.asks(); len(req.Returns) != 1 {
		t.Errorf("got %+v, want the used slot back", req)
	}
}
