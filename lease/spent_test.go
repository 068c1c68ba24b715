package lease

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/test/testseed"
)

var (
	slidingMinute = limitOf(budget.KindSliding, 1000, time.Minute)
	bucketMinute  = limitOf(budget.KindBucket, 1000, time.Minute)
)

// holdsTimed makes the holder miss, and grants it a timed lease of n credits after rtt.
func (r *rig) holdsTimed(rtt, ttl time.Duration, n budget.Credits) {
	r.Helper()
	r.waiting(Pending, r.h.states[0].live+1)
	r.asks()
	a := r.grants(ttl, n)
	a.Grants[0].Timed = true
	r.answers(rtt, a)
	r.h.SetBacklog(nil)
}

// A report is true by the rule for the life of a lease (R5 to R7): a lease that was shorter by
// Early would have been live when the credit was spent, by both clocks. It is also precise.
func TestSpentIsReportedByTheHoldersClocks(t *testing.T) {
	for seed := range testseed.Range(t, 200) {
		rnd := rand.New(rand.NewPCG(seed, 2))
		r := newRig(t, slidingMinute)
		r.h.driftPPM = drifts[rnd.IntN(len(drifts))]
		sent, ttl := r.now, 10*time.Second+time.Duration(rnd.Int64N(int64(50*time.Second)))
		r.holdsTimed(time.Duration(rnd.Int64N(int64(time.Second))), ttl, 100)
		r.tick(time.Duration(rnd.Int64N(int64(2 * time.Second))))
		r.now.Wall += rnd.Int64N(2) * rnd.Int64N(int64(2*time.Second)) // a suspend
		r.admits(Admitted, 7)
		spentAt := r.now
		r.tick(time.Second)
		r.admits(Pending, 100)
		got := r.asks().Spent
		if len(got) != 1 || got[0].Amount != 7 || got[0].Lease != 1 {
			t.Fatalf("seed %d: got %+v, want one report of 7", seed, got)
		}
		live := func(early time.Duration) bool {
			return spentAt.before(sent.plus(Life(ttl-early, r.h.driftPPM)))
		}
		if early := got[0].Early; !live(early) || live(early+time.Minute/ticksPerTTL+10) {
			t.Errorf("seed %d: %v early of %v is not the last tick in time", seed, early, ttl)
		}
		r.answers(0, Answer{Outcome: Stale})
		if again := r.asks().Spent; len(again) > 0 {
			t.Errorf("seed %d: got %+v again", seed, again)
		}
	}
}

// Credits were once reported for the tick in which the holder had last read its clock, although
// callers with later readings had spent them from a token pool in the next one.
func TestPoolsEndWithTheTick(t *testing.T) {
	r := newRig(t, slidingMinute)
	r.holdsTimed(0, time.Minute, 100)
	p := r.h.CheckOut(r.now, time.Minute, 1)
	const tick = time.Minute / ticksPerTTL
	first := stretch(0, DefaultMaxClockDriftPPM) + tick/firstTickParts + 1
	end := Life(first, DefaultMaxClockDriftPPM)
	if !took(p.Take(r.now.plus(end-1), 0, 1)) || took(p.Take(r.now.plus(end), 0, 1)) {
		t.Errorf("the pool does not end %v after the send", end)
	}
	r.tick(end)
	r.admits(Admitted, 1)
	r.admits(Pending, 100)
	got := r.asks().Spent
	if len(got) != 2 || got[0].Early != time.Minute-first || got[1].Early != time.Minute-tick {
		t.Errorf("got %+v, want one credit in each of the first two ticks", got)
	}
}

// Close dropped the unsent reports, so a sliding window counted their credits from the close.
func TestTakeSpent(t *testing.T) {
	for limit, want := range map[*budget.Limit]budget.Credits{&slidingMinute: 7, &bucketMinute: 0} {
		r := newRig(t, *limit)
		r.holdsTimed(0, 30*time.Second, 100)
		r.admits(Admitted, 7)
		r.tick(time.Second)
		var got budget.Credits
		for _, s := range r.h.TakeSpent(r.now) {
			if got += s.Amount; s.Early < 29*time.Second {
				t.Errorf("%s: got %+v, want the time of the admission", limit.Kind, s)
			}
		}
		if again := r.h.TakeSpent(r.now); got != want || len(again) > 0 {
			t.Errorf("%s: got %d credits and then %+v, want %d once", limit.Kind, got, again, want)
		}
	}
}

// After a long outage the coordinator had dropped a lease before its late return arrived, so the
// usage history counted the unspent credits.
func TestLateReturnOfAForgottenLeaseIsACorrection(t *testing.T) {
	for _, outage := range []time.Duration{time.Minute, 2 * time.Minute} {
		r := newRig(t, slidingMinute)
		r.h.SetLives([]uint64{5})
		r.holdsTimed(0, 30*time.Second, 100)
		r.admits(Admitted, 7)
		r.tick(outage)
		req := r.asks()
		returns, corrections := []Return{{Lease: 1, Window: r.window, Amount: 93}}, []Correction(nil)
		if outage > time.Minute {
			returns, corrections = nil, []Correction{{Life: 5, Amount: -93}}
		}
		req.Corrections = slices.DeleteFunc(req.Corrections,
			func(c Correction) bool { return c.Amount == 0 })
		if !slices.Equal(req.Returns, returns) || !slices.Equal(req.Corrections, corrections) {
			t.Errorf("after %v: got %+v and %+v", outage, req.Returns, req.Corrections)
		}
	}
}

// Only the leases that no longer count become corrections, in a request and at Close.
func TestLeasesThatStillCountAreReturned(t *testing.T) {
	for _, closes := range []bool{false, true} {
		r := newRig(t, slidingMinute)
		r.h.SetLives([]uint64{5})
		r.holdsTimed(0, 10*time.Second, 100)
		r.holdsTimed(0, 50*time.Second, 30)
		r.tick(90 * time.Second)
		var got Request
		if closes {
			got.Returns, got.Corrections = r.h.Close(r.now), r.h.TakeCorrections()
		} else {
			got = r.asks()
			got.Corrections = slices.DeleteFunc(got.Corrections,
				func(c Correction) bool { return c.Amount == 0 })
		}
		if !slices.Equal(got.Returns, []Return{{Lease: 2, Window: r.window, Amount: 30}}) ||
			!slices.Equal(got.Corrections, []Correction{{Life: 5, Amount: -100}}) {
			t.Errorf("closes %t: got %+v and %+v", closes, got.Returns, got.Corrections)
		}
	}
}

// The refill that a full bucket discards once hid the next spends from Remaining.
func TestRemainingCountsSpendsFromAFullBucket(t *testing.T) {
	r := newRig(t, bucketMinute)
	r.waiting(Pending, 1)
	r.asks()
	a := r.grants(50*time.Second, 100)
	a.Grants[0].Timed, a.Balances = true, []Balance{{Left: 900, Holders: 1}}
	r.answers(0, a)
	r.h.SetBacklog(nil)
	r.tick(10 * time.Second)
	for _, step := range []struct {
		pause      time.Duration
		cost, want budget.Credits
	}{{0, 30, 970}, {0, 30, 940}, {600 * time.Millisecond, 1, 949}, {10 * time.Second, 5, 995}} {
		r.tick(step.pause)
		r.admits(Admitted, step.cost)
		if got := r.h.QuotaOf(r.now, 0).Remaining; got != step.want {
			t.Errorf("%+v: got %d remaining", step, got)
		}
	}
}

// Timed leases have their own ends, so one of a later window leaves the others.
func TestTimedLeasesOutliveTheirWindow(t *testing.T) {
	r := newRig(t, slidingMinute)
	r.holdsTimed(0, 30*time.Second, 4)
	r.tick(20 * time.Second)
	r.window += 3
	r.holdsTimed(0, time.Hour, 5) // no longer than the period
	r.live(9)
	r.tick(10 * time.Second)
	r.live(5)
	r.tick(50 * time.Second)
	r.live(0)
}

// A sliding window takes back a lease that expired in transit, and the next lease is longer.
func TestLeaseExpiredInTransit(t *testing.T) {
	r := newRig(t, limitOf(budget.KindSliding, 10, time.Second))
	r.h.SetRTT(RTT{Smoothed: time.Millisecond})
	r.waiting(Pending, 1)
	r.serves(r.asks(), 80*time.Millisecond, Balance{Left: 9})
	r.waiting(Pending, 1)
	r.tick(minWake)
	req := r.asks()
	if len(req.Returns) != 1 || req.Returns[0].Amount != 1 {
		t.Errorf("got %+v, want the credit back", req)
	}
	r.serves(req, 80*time.Millisecond, Balance{Left: 9})
	r.waiting(Admitted, 1)
}

// Unused credits go back just before their lease ends, since a bucket takes nothing back later.
func TestLeftoversGoBack(t *testing.T) {
	for _, limit := range []budget.Limit{slidingMinute, bucketMinute} {
		r := newRig(t, limit)
		const ttl = 100 * time.Millisecond
		r.holdsTimed(0, ttl, 50)
		r.h.Offer(r.now, Cost{2}, Blocking)
		r.tick(Life(ttl, DefaultMaxClockDriftPPM) - leastLead - 1)
		r.asksNothing()
		r.tick(1)
		if req := r.asks(); len(req.Asks) > 0 || len(req.Returns) != 1 || req.Returns[0].Amount != 48 {
			t.Errorf("%s: got %+v, want 48 credits back", limit.Kind, req)
		}
	}
}

// A long lease that is used up is reported although the holder needs nothing more: at once to a
// bucket, which does not refill before, and within half a period to a sliding window.
func TestUsedUpLeaseIsReported(t *testing.T) {
	for limit, within := range map[budget.Limit]time.Duration{
		slidingMinute: 30*time.Second + 1, bucketMinute: 1,
	} {
		r := newRig(t, limit)
		r.holdsTimed(0, time.Minute, 50)
		r.h.Offer(r.now, Cost{50}, Blocking)
		sent := r.idles(within, Balance{Left: 950})
		if len(sent) != 1 || len(sent[0].Spent) != 1 || sent[0].Spent[0].Amount != 50 {
			t.Errorf("%s: got %+v, want one report of 50", limit.Kind, sent)
		}
	}
}

// What a reservation did not use of a sliding limit goes back also when its lease is over, as long
// as that counts. What it used was spent when it was reserved.
func TestSettledAfterTheLease(t *testing.T) {
	r := newRig(t, slidingMinute)
	const ttl = 6 * time.Second
	r.holdsTimed(0, ttl, 100)
	early, late := r.reserves(Admitted, 60), r.reserves(Admitted, 40)
	r.tick(ttl)
	r.h.Settle(r.now, early, Cost{20})
	r.live(0)
	req := r.asks()
	first := stretch(0, DefaultMaxClockDriftPPM) + time.Minute/ticksPerTTL/firstTickParts + 1
	want := Spent{Lease: 1, Amount: 20, Early: ttl - first}
	if !slices.Equal(req.Returns, []Return{{Lease: 1, Amount: 40, Keep: 40}}) ||
		!slices.Equal(req.Spent, []Spent{want}) {
		t.Errorf("got %+v, want 40 back at once, and %+v", req, want)
	}
	r.answers(0, Answer{Outcome: Stale})
	r.tick(slidingMinute.Memory())
	r.h.Settle(r.now, late, Cost{0})
	if req, _ := r.h.Poll(r.now); len(req.Returns) > 0 {
		t.Errorf("got %+v, want nothing back of what counts no more", req)
	}
}
