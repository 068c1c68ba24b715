package lease

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

func TestARecallReturnsOneLimitAndIsAnswered(t *testing.T) {
	r := newRig(t, perMinute(1000, 1000)...)
	r.holds(time.Minute, 100, 100)
	r.h.Holdings()
	r.admits(Admitted, 1, 1)
	r.h.NotifyRecalled(r.now, 1)
	r.asks()
	if got := r.h.Holdings(); len(got) != 2 || got[0].Unspent == 0 || got[1].Unspent != 0 {
		t.Errorf("got %+v, want unspent credits of the first limit only", got)
	}
	r.answers(time.Millisecond, Answer{Outcome: Granted})
	r.asksNothing()

	if !r.h.NotifyHoldingsLost(r.now, 10*time.Millisecond) {
		t.Fatal("the holder has nothing to report")
	}
	r.asksNothing()
	r.tick(10 * time.Millisecond)
	if req := r.asks(); len(req.Returns) > 0 || r.h.Holdings() == nil {
		t.Errorf("got %+v, want only a report", req)
	}
}

// The reserve's lease may end before a reservation is refunded, so reservations do not draw on it.
func TestAFirstReservationReturnsABucketsReserve(t *testing.T) {
	r := newRig(t, limitOf(budget.KindBucket, 1000, 10*time.Second))
	r.holdsTimed(0, 5*time.Second, 100)
	r.h.states[0].policy.idleRenewals = spareLeases
	r.admits(Admitted, 10)
	if v := r.h.Reserve(r.now, Cost{60}, &Reservation{}, Blocking); v != Pending {
		t.Errorf("got %v, want Pending", v)
	}
	if req := r.asks(); len(req.Returns) != 1 || req.Returns[0].Amount != 90 ||
		len(req.Spent) != 1 || req.Spent[0].Amount != 10 {
		t.Errorf("got %+v, want a return of 90 and a report of 10", req)
	}
}

// The denial of a standby prefetch covers the next non-blocking caller, which needs no request.
func TestADeniedStandbyPrefetchDeniesTheNextCaller(t *testing.T) {
	r := newRig(t, perMinute(1000)...)
	r.holds(time.Minute, 1)
	r.admits(Admitted, 1)
	if a := r.asks().Asks[0]; a.Need != 0 || !a.Standby {
		t.Fatalf("got %+v, want a standby prefetch", a)
	}
	r.answers(time.Millisecond,
		Answer{Outcome: Denied, Denial: &Denial{RetryAfter: 30 * time.Second, Unspent: true}})
	r.admits(Refused, 1)
	r.asksNothing()
}

// The denial of a debt covers no caller if others have unspent credits, so a caller asks once more.
func TestACallerBehindADebtRecallsOnce(t *testing.T) {
	r := newRig(t, perMinute(1000)...)
	denial := Answer{Outcome: Denied, Denial: &Denial{RetryAfter: 30 * time.Second, Unspent: true}}
	r.h.Record(r.now, Cost{5})
	if a := r.asks().Asks[0]; a.Need != 0 || a.Standby {
		t.Fatalf("without a caller: got %+v, want an ask that recalls nothing", a)
	}
	r.answers(time.Millisecond, denial)
	r.asksNothing()
	r.admits(Pending, 1)
	if a := r.asks().Asks[0]; a.Need != 1 || a.Due != 5 || !a.Standby {
		t.Fatalf("got %+v, want a standby ask that needs 1 of 5", a)
	}
	r.answers(time.Millisecond, denial)
	r.admits(Refused, 1)
	r.asksNothing()
}

func TestAStandbyPrefetchLeasesWhatItRecalled(t *testing.T) {
	r := newRig(t, perMinute(1000)...)
	r.holds(time.Minute, 1)
	r.admits(Admitted, 1)
	r.asks()
	r.answers(time.Millisecond, Answer{Outcome: Denied,
		Denial: &Denial{RetryAfter: time.Second, Unspent: true, Recalling: true, Shortened: true}})
	r.tick(time.Second)
	if req := r.asks(); len(req.Asks) != 1 {
		t.Errorf("got %+v, want another prefetch", req)
	}
}

// The leader recalls nothing for a short wait, which says nothing about a much larger cost.
func TestAShortDenialDoesNotCoverALongWait(t *testing.T) {
	type fleet struct {
		holders int
		leased  bool // otherwise the only holder is another one
	}
	wants := map[fleet]Verdict{{1, true}: Refused, {1, false}: Pending, {2, true}: Pending}
	for f, want := range wants {
		r := newRig(t, limitOf(budget.KindBucket, 100, 50*time.Second))
		r.h.states[0].leased = f.leased
		r.admits(Pending, 1)
		r.asks()
		r.answers(time.Millisecond, Answer{Outcome: Denied, Balances: []Balance{{Holders: f.holders}},
			Denial: &Denial{RetryAfter: time.Second / 2, Refilled: time.Second / 2}})
		r.admits(Refused, 1)
		if r.admits(want, 50); want == Pending && r.asks().Asks[0].Need != 50 {
			t.Error("the holder does not ask for the larger cost")
		}
	}
}

func TestAlternatingCostsUseTheCachedDenial(t *testing.T) {
	r := newRig(t, limitOf(budget.KindBucket, 100, 50*time.Second))
	for _, n := range []budget.Credits{1, 10, 1} {
		wait := time.Duration(n) * time.Second / 2
		r.admits(Pending, n)
		r.asks()
		r.answers(time.Millisecond, Answer{Outcome: Denied, Balances: []Balance{{Holders: 2}},
			Denial: &Denial{RetryAfter: wait, Refilled: wait}})
	}
	r.admits(Refused, 10)
	r.admits(Refused, 1)
}

// A request that has recalled one limit may need the others too.
func TestARecallStopsThePrefetchOfEveryLimit(t *testing.T) {
	r := newRig(t, perMinute(1000, 1000)...)
	r.holds(time.Minute, 1, 1)
	r.admits(Admitted, 1, 1)
	r.h.NotifyRecalled(r.now, 0)
	if req := r.asks(); len(req.Asks) > 0 {
		t.Errorf("got the asks %+v, want none", req.Asks)
	}
	if r.h.Holdings() == nil {
		t.Error("a holder without credits does not respond to the recall")
	}
}

// A denied prefetch retries at its turn in the leader's queue. A caller that only waits for a
// decision must not wait for that turn.
func TestADeciderDoesNotWaitForThePrefetchTurn(t *testing.T) {
	for name, c := range map[string]struct {
		kind   budget.Kind
		denial Denial
		pause  time.Duration
	}{
		"recall": {budget.KindWindow,
			Denial{RetryAfter: time.Second, Unspent: true, Recalling: true, Shortened: true}, 0},
		"expired sliding denial": {budget.KindSliding, Denial{RetryAfter: time.Second}, 2 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, limitOf(c.kind, 1000, time.Minute))
			r.holds(time.Minute, 1)
			r.admits(Admitted, 1)
			r.asks()
			r.answers(time.Millisecond, Answer{Outcome: Denied, Denial: &c.denial, Turn: 30 * time.Second})
			r.tick(c.pause)
			r.h.SetBacklog(Cost{1})
			r.h.SetWaiters(Waiters{Due: Cost{1}, Since: r.now.Mono})
			r.waiting(Pending, 1)
			if req := r.asks(); len(req.Asks) != 1 || req.Asks[0].Need != 1 {
				t.Errorf("got %+v, want a request for the caller's credit", req)
			}
		})
	}
}

// queuesFor sends a request for a waiting caller, after a non-blocking one has spent all credits.
// The holder therefore keeps credits that the waiting caller leaves.
func (r *rig) queuesFor(n budget.Credits) {
	r.holds(time.Minute, n)
	r.admits(Admitted, n)
	r.h.SetBacklog(Cost{n})
	r.waiting(Pending, n)
	r.asks()
	r.h.Holdings()
}

// The leader counts a grant for queued callers as spent, so it needs a report if they give up.
func TestCreditsOfADepartedCallerAreReported(t *testing.T) {
	for _, granted := range []budget.Credits{3, 50} {
		for _, leavesInFlight := range []bool{false, true} {
			r := newRig(t, perMinute(1000)...)
			if r.queuesFor(3); leavesInFlight {
				r.h.SetBacklog(nil)
			}
			r.answers(time.Millisecond, r.grants(time.Minute, granted))
			r.h.SetBacklog(nil)
			if !r.h.holdingsAreDue(r.now) {
				t.Fatalf("grant of %d, in flight %v: no report is due", granted, leavesInFlight)
			}
			req, got := r.asks(), r.h.Holdings()
			if len(req.Returns) > 0 || len(got) != 1 || got[0].Unspent != granted || got[0].Queued != 0 {
				t.Fatalf("got %+v and %+v, want %d unspent credits and no return", req, got, granted)
			}
			if r.answers(time.Millisecond, Answer{Outcome: Granted}); r.h.holdingsAreDue(r.now) {
				t.Error("a second report is due")
			}
		}
	}
}

func TestNeedlessReportsAreNotSent(t *testing.T) {
	for name, resolve := range map[string]func(*rig){
		"the caller still waits": func(r *rig) {
			r.answers(time.Millisecond, r.grants(time.Minute, 50))
		},
		"the caller was served": func(r *rig) {
			r.answers(time.Millisecond, r.grants(time.Minute, 50))
			r.waiting(Admitted, 3)
			r.h.SetBacklog(nil)
		},
		"the caller got a small refund": func(r *rig) {
			r.answers(time.Millisecond, r.grants(time.Minute, 50))
			r.h.SetBacklog(nil)
			r.h.Settle(r.now, r.reserves(Admitted, 3), Cost{1})
		},
		"the lease ends before a recall": func(r *rig) {
			r.h.SetBacklog(nil)
			r.answers(20*time.Millisecond, r.grants(22*time.Millisecond, 3))
			r.live(3)
		},
		"a larger cost was denied": func(r *rig) {
			r.answers(time.Millisecond, r.grants(time.Minute, 50))
			r.h.SetBacklog(Cost{60})
			r.waiting(Pending, 60)
			r.asks()
			r.answers(time.Millisecond, Answer{Outcome: Denied, Denial: &Denial{RetryAfter: time.Minute}})
			r.h.SetBacklog(nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, perMinute(1000)...)
			r.queuesFor(3)
			if resolve(r); r.h.holdingsAreDue(r.now) {
				t.Error("a report is due")
			}
		})
	}
}
