package lease

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

var spentKinds = []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket}

// openedRig is a rig whose holder has prefetched as a limiter does when it is opened.
func openedRig(t *testing.T, limit budget.Limit, b Balance) *rig {
	t.Helper()
	r := newRig(t)
	r.h = NewHolder(Config{Session: 7, Limits: []budget.Limit{limit},
		DriftPPM: DefaultMaxClockDriftPPM, ReadyFor: budget.MaxPer})
	if !r.h.Prefetch(r.now) {
		t.Fatal("nothing is prefetched")
	}
	r.serves(r.asks(), time.Millisecond, b)
	r.live(1)
	return r
}

// An occasional blocking caller costs one request for exactly its cost, on a short lease.
func TestBlockingCallersGetTheirCost(t *testing.T) {
	for _, kind := range spentKinds {
		r := newRig(t, limitOf(kind, 100, time.Minute))
		r.h.SetRTT(RTT{Smoothed: 30 * time.Millisecond})
		for range 10 {
			b := Balance{Left: 90, Holders: 20}
			req, _ := r.decides(3, 30*time.Millisecond, b)
			if a := req.Asks[0]; a.Need != 3 || a.Want != 3 || a.TTL > time.Second {
				t.Fatalf("%s: got %+v, want 3 credits for at most a second", kind, a)
			}
			if sent := r.idles(10*time.Second, b); len(sent) > 0 {
				t.Fatalf("%s: got %+v without callers", kind, sent)
			}
		}
	}
}

// A busy holder leases ahead while its share of the account covers several callers, and not below.
func TestForecastNeedsAShare(t *testing.T) {
	for _, kind := range spentKinds {
		for left, ahead := range map[budget.Credits]bool{900: true, 70: false} {
			r, requests := newRig(t, limitOf(kind, 1000, time.Minute)), 0
			for range 100 {
				if _, asked := r.decides(1, time.Millisecond, Balance{Left: left, Holders: 20}); asked {
					requests++
				}
				r.tick(100 * time.Millisecond)
			}
			if ahead && requests > 20 || !ahead && requests != 100 {
				t.Errorf("%s with %d left: %d requests for 100 callers", kind, left, requests)
			}
		}
	}
}

// A killed process leaves its credits charged, so a key leases little of a long limit ahead.
func TestKeyLeasesLittleOfALongLimit(t *testing.T) {
	for _, kind := range spentKinds {
		for amount, want := range map[budget.Credits]budget.Credits{10_000: 0, 100_000: 100} {
			r, most := newRig(t, limitOf(kind, amount, time.Hour)), budget.Credits(0)
			for range 1000 {
				r.decides(1, time.Millisecond, Balance{Left: amount, Holders: 1})
				most = max(most, r.h.Status(r.now).Limits[0].Live)
			}
			if most > want || most < want/2 {
				t.Errorf("%s of %d: leases %d credits ahead, want %d", kind, amount, most, want)
			}
		}
	}
}

// A key whose bound is one request asked for nothing while it held over half of that request.
func TestKeyKeepsOneWholeRequestOnStandby(t *testing.T) {
	r := newRig(t, limitOf(budget.KindWindow, 1000, time.Hour))
	r.admits(Pending, 10)
	r.asks()
	r.answers(time.Millisecond, r.grants(time.Hour, 17))
	r.admits(Admitted, 10)
	r.wantAsks(Ask{Want: 3})
}

// Non-blocking callers that come seldom are admitted from the second one on. The holder stops
// prefetching when they stay away.
func TestStandbyServesSeldomCallers(t *testing.T) {
	for _, kind := range []budget.Kind{budget.KindSliding, budget.KindBucket} {
		r, b := newRig(t, limitOf(kind, 10, time.Second)), Balance{Left: 5, Holders: 3}
		r.admits(Pending, 1)
		for range 20 {
			r.idles(600*time.Millisecond, b)
			r.admits(Admitted, 1)
		}
		r.idles(5*time.Second, b)
		r.live(0)
		if sent := r.idles(time.Minute, b); len(sent) > 0 {
			t.Errorf("%s: got %+v from an idle holder", kind, sent)
		}
	}
}

// The first credit stays only where the account has plenty for all, until the leader recalls it.
func TestSpareCreditNeedsPlenty(t *testing.T) {
	for _, kind := range spentKinds {
		limit, crowded := limitOf(kind, 100, time.Minute), Balance{Left: 60, Holders: 40}
		r := openedRig(t, limit, crowded)
		if sent := r.idles(3*time.Minute, crowded); len(sent) != 1 || len(sent[0].Returns) != 1 {
			t.Errorf("%s: got %+v in a crowd, want one return", kind, sent)
		}

		plenty := Balance{Left: 97, Holders: 3}
		r = openedRig(t, limit, plenty)
		r.idles(2*time.Second, plenty) // the first lease is short
		if sent := r.idles(150*time.Second, plenty); len(sent) != 2 {
			t.Errorf("%s: got %+v, want one request for a spare credit in each period", kind, sent)
		}
		r.live(1)
		r.h.NotifyRecalled(r.now, 0)
		r.idles(time.Minute, Balance{Left: 20, Holders: 3})
		r.live(0)
	}
}

// A non-blocking caller that was denied for a whole period, and retries when told to, is admitted.
func TestRetryAfterAPeriodFindsACredit(t *testing.T) {
	r, b := newRig(t, limitOf(budget.KindWindow, 3, time.Minute)), Balance{Left: 2, Holders: 1}
	r.admits(Pending, 1)
	r.asks()
	r.answers(time.Millisecond, Answer{Outcome: Denied, Denial: &Denial{RetryAfter: time.Minute}})
	r.idles(time.Minute+time.Second, b)
	r.admits(Admitted, 1)
}

// A recall concerns the present window. In the next one, the holder has a spare credit again.
func TestRecallEndsWithTheWindow(t *testing.T) {
	plenty := Balance{Left: 97, Holders: 1, Reset: time.Minute}
	r := openedRig(t, limitOf(budget.KindWindow, 100, time.Minute), plenty)
	r.blocks(Admitted, 1)
	r.admits(Pending, 1)
	r.asks()
	r.answers(time.Millisecond, Answer{Outcome: Denied, Denial: &Denial{RetryAfter: 2 * time.Minute},
		Balances: []Balance{{Holders: 1, Reset: 2 * time.Minute}}})
	r.h.NotifyRecalled(r.now, 0)
	r.idles(2*time.Minute+time.Second, plenty)
	r.admits(Admitted, 1)
}

// Renewing a spare credit of a short period for ever would be constant traffic.
func TestIdleHolderFallsSilent(t *testing.T) {
	b := Balance{Left: 999, Holders: 1}
	r := openedRig(t, limitOf(budget.KindBucket, 1000, time.Second), b)
	if sent := r.idles(3*time.Minute, b); len(sent) > spareLeases+1 {
		t.Errorf("%d requests without a caller", len(sent))
	}
}

// What was granted for a caller that has given up goes back at once, and so does a released slot.
func TestSurplusGoesBackAtOnce(t *testing.T) {
	r := newRig(t, perMinute(100)...)
	r.h.SetBacklog(Cost{5})
	r.waiting(Pending, 5)
	req := r.asks()
	r.h.SetBacklog(nil)
	r.serves(req, time.Millisecond, Balance{Left: 95})
	if back := r.asks().Returns; len(back) != 1 || back[0].Amount != 5 {
		t.Errorf("got %+v, want the 5 credits back", back)
	}

	r = newRig(t, slotsOf(10)...)
	r.decides(1, time.Millisecond, Balance{Left: 5, Holders: 20})
	r.h.Release(r.now, r.h.Losses(), r.h.Uses(Cost{1}))
	if back := r.asks().Returns; len(back) != 1 {
		t.Errorf("got %+v, want the slot back", back)
	}
}

func TestQuota(t *testing.T) {
	r := newRig(t, perMinute(100, 1000)...)
	r.waiting(Pending, 1, 1)
	r.asks()
	a := r.grants(time.Minute, 10, 100)
	a.Balances = []Balance{{Left: 70, Reset: 40 * time.Second}, {Left: 100, Reset: 40 * time.Second}}
	r.answers(0, a)
	r.waiting(Admitted, 1, 1)
	reset := r.now.Mono + int64(40*time.Second)
	if got := r.h.Quota(r.now, Cost{1, 0}); got != (Quota{0, 79, reset}) {
		t.Errorf("got %+v, want 79 of the limit that the cost draws on", got)
	}
	r.waiting(Admitted, 1, 20)
	p := r.h.CheckOut(r.now, time.Second, 1)
	if left, ok := p.TakeCost(r.now, 0, Cost{1, 20}); !ok || left != 159 || p.Quota().Limit != 1 {
		t.Errorf("got %d, %t of %+v, want 159 of the tighter limit", left, ok, p.Quota())
	}
	r.tick(time.Minute)
	if got := r.h.QuotaOf(r.now, 0); got != (Quota{0, 100, 0}) {
		t.Errorf("got %+v, want the whole limit in the next window", got)
	}
}

// A recall can overtake the response that grants the spare credit, whose balance is then stale.
func TestRecallThatOvertakesTheGrant(t *testing.T) {
	r := newRig(t, perMinute(100)...)
	r.h = NewHolder(Config{Session: 7, Limits: perMinute(100), ReadyFor: time.Hour})
	r.h.Prefetch(r.now)
	req := r.asks()
	r.h.NotifyRecalled(r.now, 0)
	r.serves(req, 0, Balance{Left: 99, Holders: 1})
	r.tick(openingGrace)
	if got := r.asks(); len(got.Returns) != 1 || len(got.Asks) > 0 {
		t.Errorf("got %+v, want the return of the spare credit", got)
	}
}

// An idle holder keeps a burst reserve that depends on the limit, its use and the other holders.
func TestBurstReserve(t *testing.T) {
	const day = 24 * time.Hour
	for _, c := range []struct {
		limit   budget.Limit
		balance Balance
		want    budget.Credits
	}{
		{limitOf(budget.KindWindow, 64_000, time.Minute), Balance{Left: 60_000, Holders: 1}, 1000},
		{limitOf(budget.KindSliding, 64_000, time.Minute), Balance{Left: 60_000, Holders: 10}, 100},
		{limitOf(budget.KindWindow, 64_000, time.Minute), Balance{Left: 30_000, Holders: 1}, 0},
		{limitOf(budget.KindWindow, 100, time.Minute), Balance{Left: 90, Holders: 1}, 25},
		{limitOf(budget.KindWindow, 100, time.Minute), Balance{Left: 90, Holders: 5}, 0},
		{limitOf(budget.KindBucket, 100, time.Minute), Balance{Left: 99, Holders: 1}, 75},
		{limitOf(budget.KindWindow, 4096, 30*day), Balance{Left: 4000, Holders: 1}, 32},
		{limitOf(budget.KindWindow, 40_960, 30*day), Balance{Left: 30_000, Holders: 1}, 16},
	} {
		r := newRig(t)
		r.h = NewHolder(Config{Session: 7, Limits: []budget.Limit{c.limit}, IdleRenewals: 100,
			DriftPPM: DefaultMaxClockDriftPPM, ReadyFor: budget.MaxPer, Unkeyed: true})
		r.h.Prefetch(r.now)
		r.serves(r.asks(), time.Millisecond, c.balance)
		r.tick(openingGrace)
		l := &r.h.states[0]
		if got := l.burstReserve(r.now); got != c.want {
			t.Errorf("%+v: got a reserve of %d", c, got)
		}
		r.idles(30*time.Second, c.balance)
		if got := r.h.Status(r.now).Limits[0].Live; got < c.want-c.want/4 {
			t.Errorf("%+v: %d credits are live", c, got)
		}
	}
}

// The leader knows of a burst reserve and can recall it. The holder leases it again after a pause.
func TestBurstReserveIsRecallable(t *testing.T) {
	r, b := newRig(t), Balance{Left: 63_000, Holders: 1}
	r.h = NewHolder(Config{Session: 7, Limits: perMinute(64_000), IdleRenewals: 100,
		DriftPPM: DefaultMaxClockDriftPPM, ReadyFor: budget.MaxPer})
	r.h.Prefetch(r.now)
	for unspent := range budget.Credits(2) { // the first credit, and then the rest of the reserve
		req := r.asks()
		if got := r.h.Holdings(); len(got) != 1 || got[0].Unspent != unspent {
			t.Fatalf("got the holdings %+v, want %d unspent", got, unspent)
		}
		r.serves(req, time.Millisecond, b)
	}
	r.live(1000)
	if !r.h.NotifyHoldingsLost(r.now, 0) {
		t.Error("a new leader does not learn of the reserve")
	}
	r.h.NotifyRecalled(r.now, 0)
	r.idles(recallHold/2, b)
	r.live(0)
	r.idles(recallHold, b)
	r.live(1000)
}
