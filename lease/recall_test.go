package lease

import (
	"testing"
	"time"

	"github.com/leased-io/leased/core/budget"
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
	r.holds(time.Second, 100)
	r.h.states[0].policy.idleRenewals = spareLeases
	if v := r.h.ReserveBlocking(r.now, Cost{60}, &Reservation{}); v != Pending {
		t.Errorf("got %v, want Pending", v)
	}
	if req := r.asks(); len(req.Returns) != 1 || req.Returns[0].Amount != 100 {
		t.Errorf("got %+v, want a return of 100", req)
	}
}
