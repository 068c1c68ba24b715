package client

import (
	"math/bits"
	"sync"
)

const (
	// estimateMemory is after how many calls those before count half.
	estimateMemory = 512
	// estimateParts is how many parts each doubling has: an estimate is at most an eighth too large.
	estimateParts = 8
	// estimateLeast is how many calls it takes to learn anything: with fewer, the most is reserved.
	estimateLeast = 16
)

// Estimator learns how much to reserve for one kind of request from the actual costs. Reserving the
// maximum cost makes other callers wait for credits that go unused. Reserving too little causes
// debt, and can abort work that was already paid for. An Estimator balances the two by reserving
// the quantile at which the expected cost of one more credit equals its expected benefit.
//
// The budget's guarantee does not depend on the estimate: usage beyond a reservation becomes debt.
// The zero value is ready for use, and safe for concurrent use.
type Estimator struct {
	// Risk is the cost of under-reserving one credit relative to over-reserving one. 0 means
	// DefaultRisk.
	Risk float64

	mu    sync.Mutex
	calls uint32
	// counts has how many calls cost so much, by bucketOf, and sum is all of them. Both decay.
	counts [64 * estimateParts]uint32
	sum    uint64
}

// Learn records the actual cost of a request.
func (e *Estimator) Learn(actual int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	// Counts have a fixed point of a thousand, so that halving them loses next to nothing.
	e.counts[bucketOf(actual)] += 1000
	e.sum += 1000
	e.calls++
	if e.calls%estimateMemory != 0 {
		return
	}
	e.sum = 0
	for i := range e.counts {
		e.counts[i] /= 2
		e.sum += uint64(e.counts[i])
	}
}

// Estimate returns how much to reserve for a request whose maximum cost is most.
func (e *Estimator) Estimate(most int64) int64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.calls < estimateLeast {
		return most
	}
	risk := e.Risk
	if !(risk > 0) {
		risk = DefaultRisk
	}
	enough := float64(e.sum) * risk / (1 + risk)
	seen := uint64(0)
	for i, n := range e.counts {
		if seen += uint64(n); n > 0 && float64(seen) >= enough {
			return min(most, largestIn(i))
		}
	}
	return most
}

// bucketOf returns the bucket of a cost: as many for each doubling, and one for each cost below
// estimateParts.
func bucketOf(cost int64) int {
	n := uint64(max(0, cost))
	if n < estimateParts {
		return int(n)
	}
	double := bits.Len64(n) - bits.Len64(estimateParts) // how often it was doubled
	return double*estimateParts + int(n>>double)
}

// largestIn returns the largest cost of a bucket.
func largestIn(bucket int) int64 {
	if bucket < 2*estimateParts {
		return int64(bucket)
	}
	double := bucket/estimateParts - 1
	return int64(uint64(bucket%estimateParts+estimateParts+1)<<double - 1)
}
