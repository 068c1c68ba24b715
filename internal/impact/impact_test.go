package impact

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/test/testseed"
)

func bucket(a Amount) budget.Limit {
	return budget.Budget{Limits: []budget.Limit{{Metric: "tokens", Kind: budget.KindBucket,
		Amount: a.Amount, Burst: a.Burst, Per: time.Minute}}}.Canonical().Limits[0]
}

// admitsAll charges each request's N at its Until to an account of a token bucket, which starts to
// refill it after a delay.
func admitsAll(l budget.Limit, requests []budget.Out, delay budget.Instant) bool {
	a := l.NewAccount(nil, 0)
	for _, r := range requests {
		if a = l.Advance(a, nil, 0, r.Until); !a.ChargeUntil(l, 0, r.N, r.Until+delay) {
			return false
		}
	}
	return true
}

// TestBucketDemandMatchesAnAccount: the amount is enough even if every refill starts as late as it
// can, in a new bucket or an edited one. Less is not, if refills start another tick later.
func TestBucketDemandMatchesAnAccount(t *testing.T) {
	for seed := range testseed.Range(t, 1000) {
		rng := rand.New(rand.NewPCG(seed, 0))
		l := bucket(Amount{100, 5 + budget.Credits(rng.IntN(300))})
		var (
			d        Demand
			requests []budget.Out
			now      budget.Instant
		)
		maxCost := int64(1) << rng.IntN(1+rng.IntN(40))
		gapBits := 20 + rng.IntN(14)
		for range 1 + rng.IntN(100) {
			now += budget.Instant(rng.Int64N(3) * rng.Int64N(1<<(gapBits+rng.IntN(8))))
			cost := 1 + budget.Credits(rng.Int64N(maxCost))
			requests = append(requests, budget.Out{Until: now, N: cost})
			d.Add(&l, now, 0, cost)
		}
		admits := func(amount budget.Credits, later budget.Instant) bool {
			resized := bucket(Smallest(l, amount))
			step := max(l.RoundExpiry(1), resized.RoundExpiry(1))
			unconfirmed := min(maxUnconfirmed, max(0, resized.RefillTime(resized.Burst/UnconfirmedPart)-1))
			return admitsAll(resized, requests, step.Add(ConfirmDelay+unconfirmed)+later)
		}
		// The margin for unconfirmed charges also applies to intervals that are too short to need it.
		lower := d.Peak - 1
		if l.ScaledBurst(d.Peak) >= UnconfirmedPart {
			lower -= 1 + 2*d.Peak/UnconfirmedPart
		}
		if !admits(d.Peak, 0) || lower > 0 && admits(lower, refillDelay(&l)/delayTicks+2*delayTicks) {
			t.Fatalf("seed %d: %d is not the smallest amount of %+v", seed, d.Peak, l)
		}
	}
}

// TestDemandOfEvenTraffic needs an amount whose burst is rounded up to 1, so it fills more slowly.
func TestDemandOfEvenTraffic(t *testing.T) {
	l := bucket(Amount{100, 1})
	var d Demand
	for i := range budget.Instant(3) { // an amount of 2 refills in 30.15 s, up to 29 ms late
		d.Add(&l, i*budget.Instant(30160*time.Millisecond), 0, 1)
	}
	if d.Peak != 3 {
		t.Errorf("got %d, want 3", d.Peak)
	}
}

func TestDemandOfAcceleratingTrafficIsBounded(t *testing.T) {
	l := bucket(Amount{100, 100})
	var (
		d        Demand
		requests []budget.Out
		longest  int
	)
	for i := range 5 * maxHull {
		r := budget.Out{Until: budget.Instant(i) * (refillDelay(&l)/delayTicks + 1),
			N: budget.Credits(1 + i)}
		d.Add(&l, r.Until, 0, r.N)
		requests, longest = append(requests, r), max(longest, len(d.Charges.List))
	}
	enough := admitsAll(bucket(Smallest(l, d.Peak)), requests, refillDelay(&l))
	if longest < maxHull || longest > maxHull+delayTicks+1 || !enough {
		t.Errorf("got %d points, want %d; the peak is enough: %t", longest, maxHull, enough)
	}
}

func TestDemandBeyondEveryAmount(t *testing.T) {
	for _, l := range []budget.Limit{
		bucket(Amount{1, 1}), {Metric: "tokens", Kind: budget.KindWindow, Amount: 1, Per: time.Hour},
	} {
		var d Demand
		for range 5000 {
			d.Add(&l, 1, 2, budget.MaxAmount)
		}
		if got := Smallest(l, d.Peak); got != (Amount{}) {
			t.Errorf("%s: got %+v, want no amount", l.Kind, got)
		}
	}
}

func TestTimelineKeepsEachRequestInItsInterval(t *testing.T) {
	for _, gap := range []time.Duration{0, 700 * time.Millisecond, time.Minute, 100 * time.Hour} {
		var tl Timeline
		start := time.Date(2026, 3, 2, 9, 7, 13, 0, time.UTC)
		for i := range time.Duration(2000) {
			tl.Add(start.Add(i*gap), Counts{2, 1})
		}
		want := make([]Counts, MaxPoints)
		for i := range time.Duration(2000) {
			want[(start.Add(i*gap).Unix()-tl.Start.Unix())/tl.StepSeconds].Add(Counts{2, 1})
		}
		for i, got := range append(tl.Points, make([]Counts, MaxPoints-len(tl.Points))...) {
			if got != want[i] {
				t.Fatalf("gap %s, point %d: got %v, want %v", gap, i, got, want[i])
			}
		}
	}
}
