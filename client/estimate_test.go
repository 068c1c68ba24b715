package client

import (
	"math"
	"math/rand/v2"
	"testing"
)

// modelMost is what a model makes at most: what callers reserve that do not know better.
const modelMost = 4096

// TestEstimatesOfSkewedCosts: the costs are log-normal, like the lengths of code completions. Most
// are a few tokens, and a few are a hundred times as large.
func TestEstimatesOfSkewedCosts(t *testing.T) {
	const calls, median, sigma = 10_000, 13, 1.2
	rng := rand.New(rand.NewPCG(1, 2))
	var e Estimator
	var reserved, used, short, beyond int64
	for range calls {
		n := min(modelMost, 1+int64(median*math.Exp(sigma*rng.NormFloat64())))
		r := e.Estimate(modelMost)
		reserved += r
		used += n
		if n > r {
			short++
			beyond += n - r
		}
		e.Learn(n)
	}
	t.Logf("%d calls used %d tokens: the most would be %d, reserved were %d; %d calls (%.1f %%) used "+
		"more, by %d tokens (%.1f %%)", calls, used, calls*modelMost, reserved, short,
		100*float64(short)/float64(calls), beyond, 100*float64(beyond)/float64(used))
	if reserved > calls*modelMost/10 {
		t.Errorf("reserved %d, want less than a tenth of the most", reserved)
	}
	if short > calls/6 {
		t.Errorf("%d of %d calls used more than was reserved, want about a tenth", short, calls)
	}
}

func TestEstimatorFollowsItsCalls(t *testing.T) {
	var e Estimator
	if got := e.Estimate(4096); got != 4096 {
		t.Errorf("an estimate of nothing is %d, want the most", got)
	}
	for range 1000 {
		e.Learn(100)
	}
	if got := e.Estimate(4096); got < 100 || got > 112 {
		t.Errorf("estimated %d after calls of 100", got)
	}
	if got := e.Estimate(50); got != 50 {
		t.Errorf("estimated %d for a call of 50 at most", got)
	}
	for range 4000 {
		e.Learn(1000)
	}
	if got := e.Estimate(4096); got < 1000 || got > 1125 {
		t.Errorf("estimated %d after many calls of 1000", got)
	}
	careless := Estimator{Risk: 0.1}
	for i := range int64(1000) {
		careless.Learn(i)
	}
	if got := careless.Estimate(4096); got > 150 {
		t.Errorf("estimated %d where a debt does a tenth of the harm", got)
	}
	for _, n := range []int64{-1, 0, 1 << 62} { // absurd costs
		e.Learn(n)
	}
}

func TestBucketsOfCosts(t *testing.T) {
	for n := range int64(100_000) {
		most := largestIn(bucketOf(n))
		if most < n || most > n+n/estimateParts || bucketOf(most+1) != bucketOf(n)+1 {
			t.Fatalf("%d is in a bucket up to %d", n, most)
		}
	}
}
