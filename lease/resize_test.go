package lease

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

func TestAResizedLimitKeepsItsUsage(t *testing.T) {
	for amount, live := range map[budget.Credits]budget.Credits{150: 30, 50: 0, 20: 0} {
		r := newRig(t, perMinute(100)...)
		r.holds(time.Minute, 60)
		r.admits(Admitted, 30)
		r.h.states[0].balance = lastBalance{known: true, left: 40}
		r.h.setLimits(perMinute(amount), nil)
		r.live(live)
		if got := r.h.QuotaOf(r.now, 0).Remaining; got != max(0, amount-30) {
			t.Errorf("got %d of %d remaining after 30 were spent", got, amount)
		}
		if live > 0 {
			continue
		}
		if got := r.asks().Returns; len(got) != 1 || got[0].Amount != 30 {
			t.Errorf("got the returns %+v, want what was leased under the higher limit", got)
		}
	}
}

func TestLoweringAndRaisingALimitFreesNothing(t *testing.T) {
	for _, responds := range []bool{false, true} {
		r := newRig(t, perMinute(100)...)
		exhausted := Answer{Balances: []Balance{{Reset: time.Minute}}}
		r.h.acceptBalances(r.now, r.now, exhausted)
		r.h.setLimits(perMinute(10), nil)
		if responds {
			r.h.acceptBalances(r.now, r.now, exhausted)
		}
		r.h.setLimits(perMinute(100), nil)
		if got := r.h.QuotaOf(r.now, 0).Remaining; got != 0 {
			t.Errorf("got %d remaining of an exhausted limit (response in between: %t)", got, responds)
		}
	}
}
