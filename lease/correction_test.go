package lease

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// The cluster counts an exact grant as spent. If its caller has left, the holder says so at once.
func TestAbandonedGrantIsReported(t *testing.T) {
	r := newRig(t, perMinute(100)...)
	r.h.SetLives([]uint64{5})
	if v := r.h.Offer(r.now, Cost{30}, Head); v != Pending {
		t.Fatalf("got %v, want pending", v)
	}
	r.h.SetBacklog(Cost{30})
	if ask := r.asks().Asks[0]; ask.Need != 30 || ask.HeldBelow != 1 {
		t.Fatalf("got %+v, want a need of 30 that counts as spent", ask)
	}
	r.h.SetBacklog(nil)
	r.answers(time.Millisecond, r.grants(time.Minute, 30))
	req, unspent := r.asks(), budget.Credits(0)
	for _, ret := range req.Returns {
		unspent += ret.Amount
	}
	if len(req.Corrections) != 1 || unspent+req.Corrections[0].Held != 30 {
		t.Errorf("got %+v, want 30 credits to be returned or reported as held", req)
	}
}
