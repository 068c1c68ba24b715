package lease

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// newPacedRig returns a holder with plenty of credits of a bucket that admits one a millisecond.
func newPacedRig(t *testing.T, burst budget.Credits) *rig {
	t.Helper()
	r := newRig(t, budget.Limit{Metric: "a", Kind: budget.KindBucket, Amount: 1000,
		Per: time.Second, Burst: burst}.Adopt(budget.Limit{}))
	end := Reading{Mono: after(r.now.Mono, time.Second), Wall: after(r.now.Wall, time.Second)}
	r.h.states[0].insert(r.now, heldLease{id: 1, left: 100, timed: true, end: end})
	return r
}

func TestPacerEnforcesTheBurst(t *testing.T) {
	r := newPacedRig(t, 3)
	for i, want := range []Verdict{Admitted, Admitted, Admitted, Refused} {
		if got := r.h.Admit(r.now, Cost{1}); got != want {
			t.Fatalf("request %d: got %v, want %v", i, got, want)
		}
	}
	if r.h.CheckOut(r.now, time.Millisecond, 1) != nil {
		t.Error("a token pool bypasses the pacer")
	}
	if got := r.h.Admit(r.now, Cost{4}); got != Oversized {
		t.Errorf("a cost above the burst: got %v", got)
	}
	r.tick(r.h.Denial(r.now).RetryAfter - 1)
	early := r.h.Admit(r.now, Cost{1})
	r.tick(1)
	if due := r.h.Admit(r.now, Cost{1}); early != Refused || due != Admitted {
		t.Errorf("got %v just before the retry time, and %v at it", early, due)
	}
}

func TestPacerLosesNoCreditToRounding(t *testing.T) {
	for amount := budget.Credits(1000); amount < 1100; amount++ {
		l := budget.Limit{Metric: "a", Kind: budget.KindBucket, Amount: amount, Per: time.Second,
			Burst: 5}.Adopt(budget.Limit{})
		var p pacer
		for n := budget.Credits(1); n <= l.Burst; n++ {
			p.take(&l, 1, 1)
			p.refund(&l, 1)
			if delay := p.delay(&l, 1, 1); delay > 0 {
				t.Fatalf("%d per second: request %d must wait %v", amount, n, delay)
			}
			p.take(&l, 1, 1)
			if got := p.available(&l, 1, 0); got != l.Burst-n {
				t.Fatalf("%d per second: %d of %d are left after request %d", amount, got, l.Burst, n)
			}
		}
	}
}

func TestPacerMakesUpForALateTimer(t *testing.T) {
	for late, want := range map[time.Duration]int{0: 1, 2100 * time.Microsecond: 3,
		50 * time.Millisecond: 5} {
		r := newPacedRig(t, 1)
		r.h.SetWaiters(Waiters{Since: r.now.Mono, Until: after(r.now.Mono, time.Hour)})
		serve := func() (n int) {
			for r.h.Offer(r.now, Cost{1}, Head) == Admitted {
				n++
			}
			return n
		}
		serve()
		r.tick(r.h.PacingDelay(r.now) + late)
		if got := serve(); got != want {
			t.Errorf("%v late: got %d admissions, want %d", late, got, want)
		}
	}
}

// A bucket of one credit was leased for 2 ms, so each slower response cost a second of refill.
func TestSoleCreditOutlastsASlowResponse(t *testing.T) {
	r := newRig(t, budget.Limit{Metric: "a", Kind: budget.KindBucket, Amount: 60,
		Per: time.Minute, Burst: 1}.Adopt(budget.Limit{}))
	r.h.SetRTT(RTT{Smoothed: time.Millisecond})
	r.waiting(Pending, 1)
	if req, due := r.h.Poll(r.now); !due || req.Asks[0].TTL < 50*time.Millisecond {
		t.Errorf("got %+v, want a lease of 50ms", req)
	}
}
