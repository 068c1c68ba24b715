package lease

import (
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/trace"
)

// reserves makes a reservation that must come to a verdict.
func (r *rig) reserves(want Verdict, cost ...budget.Credits) *Reservation {
	r.Helper()
	taken := new(Reservation)
	if got := r.h.Reserve(r.now, cost, taken, NonBlocking); got != want {
		r.Fatalf("Reserve(%v) = %v, want %v", cost, got, want)
	}
	return taken
}

func (r *rig) owes(want ...budget.Credits) {
	r.Helper()
	if got := r.h.Owed(); !slices.Equal(got, want) {
		r.Fatalf("%v is owed, want %v", got, want)
	}
}

// TestSettling: what a reservation has not used is there for others at once, in all of its leases
// and once.
func TestSettling(t *testing.T) {
	r := newRig(t, perMinute(1000, 1000)...)
	r.holds(time.Minute, 30, 5)
	r.holds(time.Minute, 40, 5)
	taken := r.reserves(Admitted, 70, 2) // of two leases, which have nothing left
	r.live(0, 8)
	r.h.Settle(r.now, taken, Cost{20, 2})
	r.live(50, 8)
	if back := r.took(trace.KindRefund); len(back) == 0 {
		t.Error("the trace does not tell what came back")
	}
	r.h.Settle(r.now, taken, Cost{0, 0})
	r.live(50, 8)
	r.admits(Admitted, 50, 0)
	r.owes()
}

// TestSettlingLate: a credit goes back to the window that it was taken from, or to none.
func TestSettlingLate(t *testing.T) {
	r := newRig(t, perMinute(1000)...)
	r.holds(time.Minute, 30)
	whole, part := r.reserves(Admitted, 20), r.reserves(Admitted, 10)
	r.tick(2 * time.Minute)
	r.window++
	r.holds(time.Minute, 5)
	r.h.Settle(r.now, whole, Cost{0})
	r.live(5)
	r.h.Settle(r.now, part, Cost{13}) // what is more was used all the same
	r.live(2)
	r.owes()
}

// TestDebt: what was used and never leased is repaid before anybody is admitted, also after the
// limit has changed, and is never more than the whole limit.
func TestDebt(t *testing.T) {
	r := newRig(t, perMinute(100)...)
	r.holds(time.Minute, 30)
	taken := r.reserves(Admitted, 30)
	r.h.Settle(r.now, taken, Cost{50})
	r.owes(20)
	r.admits(Pending, 1)
	if ask := r.asks().Asks[0]; ask.Want < 20 {
		t.Errorf("%+v is asked, want what is owed at least", ask)
	}
	r.answers(0, r.grants(time.Minute, 25))
	r.owes()
	r.live(5)
	if !r.h.Record(r.now, Cost{1000}) || r.h.Record(r.now, Cost{-1}) || r.h.Record(r.now, Cost{1, 1}) {
		t.Error("what was used is recorded if it makes sense")
	}
	r.owes(100)
	r.admits(Pending, 1)
	r.asks()
	hourly := perMinute(60)
	hourly[0].Per = time.Hour
	r.answers(0, Answer{Outcome: Changed, Revision: 4, Limits: hourly})
	r.owes(60)
	r.h.Settle(r.now, r.reserves(Admitted, 0), Cost{5}) // a cost of nothing may be settled with debt
	r.owes(60)
}

// TestReserving: callers that wait reserve in their turn, and the rest of what is told of a holder.
func TestReserving(t *testing.T) {
	r := newRig(t, perMinute(100)...)
	taken := new(Reservation)
	if v := r.h.Reserve(r.now, Cost{40}, taken, Head); v != Pending {
		t.Fatalf("got %v without credits", v)
	}
	r.h.SetBacklog(Cost{40})
	r.asks()
	r.answers(time.Second, Answer{Outcome: Denied,
		Denial: &Denial{Limit: 0, Left: 3, RetryAfter: 30 * time.Second}})
	if wait := r.h.Denial(r.now).RetryAfter; wait < 29*time.Second || wait > 31*time.Second {
		t.Errorf("the queue is to wait %v, want the time until the limit opens", wait)
	}
	r.waiting(Refused, 40)
	r.tick(31 * time.Second)
	r.asks()
	r.answers(0, r.grants(time.Minute, 60))
	if v := r.h.Reserve(r.now, Cost{40}, taken, Head); v != Admitted {
		t.Fatalf("got %v with credits", v)
	}
	r.h.SetBacklog(nil)
	if r.h.HasBacklog() || len(r.h.Levels()) != 0 || r.h.Rules().Mode != "" {
		t.Error("want no backlog, and a budget without levels or rules")
	}
	r.live(20)
	r.h.Settle(r.now, taken, Cost{0})
	r.live(60)
	r.tick(RefundWithin)
	if back := r.asks().Returns; len(back) == 0 {
		t.Error("credits that nobody wants here are not returned")
	}
}

// TestRefundsEndNoLease: a lease that came while refunds had brought others back ended one of
// these, and a credit was lost with it.
func TestRefundsEndNoLease(t *testing.T) {
	r := newRig(t, perMinute(10_000)...)
	const leases = MaxLeasesPerLimit + 4
	var all []*Reservation
	for range leases {
		r.holds(time.Minute, 5)
		all = append(all, r.reserves(Admitted, 5))
	}
	r.admits(Pending, 7)
	r.asks()
	for _, taken := range all {
		r.h.Settle(r.now, taken, Cost{0})
	}
	r.answers(0, r.grants(time.Minute, 7))
	r.live(5*leases + 7)
}

// TestRefundsGoToTheLastLease: one that had a credit left was taken from and given back to by each
// reservation, until its window ended.
func TestRefundsGoToTheLastLease(t *testing.T) {
	r := newRig(t, perMinute(1000)...)
	r.holds(time.Minute, 1)
	r.holds(time.Minute, 40)
	r.h.Settle(r.now, r.reserves(Admitted, 2), Cost{1})
	r.live(40)
	if l := &r.h.states[0]; len(l.leases) != 1 || len(l.pledged) != 0 {
		t.Errorf("%d leases are live and %d pledged, want the last one alone",
			len(l.leases), len(l.pledged))
	}
}

// TestRefundsReturnTogether: each settlement had a request of its own made.
func TestRefundsReturnTogether(t *testing.T) {
	r := newRig(t, perMinute(1000)...)
	r.holds(time.Minute, 100)
	for range 3 {
		r.h.Settle(r.now, r.reserves(Admitted, 20), Cost{0})
		if request, due := r.h.Poll(r.now); due {
			t.Fatalf("%+v is due so soon after the last answer", request)
		}
	}
	wait, _ := r.h.WakeAfter(r.now)
	if wait > refundEvery {
		t.Errorf("the next request may be due in %v, want at most %v", wait, refundEvery)
	}
	r.tick(wait)
	if back := r.asks().Returns; len(back) != 1 {
		t.Errorf("%+v is returned, want what is not used", back)
	}
}
