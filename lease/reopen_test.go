package lease

import (
	"testing"
	"time"
)

func TestAReopenedHolderKeepsItsDebt(t *testing.T) {
	limits := perMinute(100)
	r := newRig(t, limits...)
	r.holds(time.Minute, 30)
	r.h.Settle(r.now, r.reserves(Admitted, 30), Cost{50})
	r.h.Close(r.now)
	r.h.Reopen()
	r.admits(Lost, 1)
	r.h.Reset(r.now, 2, 3, limits, 0)
	r.owes(20)
	r.admits(Pending, 1)
}
