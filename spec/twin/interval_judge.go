package twin

import (
	"math"
	"slices"
)

// slidingJudge adds up what was surely admitted within per, for each such interval that ends with
// an admission (SlidingLease!AnyInterval). Both ends are in it.
type slidingJudge struct {
	per    int64
	within []windowEntry // by first
	sum    int64
	// coalesced is the length of within after it was last coalesced.
	coalesced int
}

// windowEntry is what a slidingJudge keeps of a spend.
type windowEntry struct{ first, n, bound int64 }

// take returns the sum of the interval that ends with s, and the largest amount in force.
func (j *slidingJudge) take(s *spend) (admitted, bound int64) {
	i := len(j.within)
	for i > 0 && j.within[i-1].first > s.first {
		i--
	}
	j.within = slices.Insert(j.within, i, windowEntry{s.first, s.n, s.bound})
	j.sum += s.n
	for len(j.within) > 0 && j.within[0].first < s.last-j.per {
		j.sum, j.within = j.sum-j.within[0].n, j.within[1:]
	}
	bound = s.bound
	if j.sum > bound { // of a limit that was lowered, perhaps
		bound = max(bound, slidingBound(j.within))
	}
	return j.sum, bound
}

// bucketJudge is the monitor z of BucketLease!AnyInterval: the least bucket, of the limit's rate,
// that would have let through what was admitted. Where an admission is only known to lie between
// two instants it counts in intervals with both.
type bucketJudge struct {
	rates  *rates
	boosts []boost
	per    int64
	slack  int64

	any         bool
	start, last int64 // the interval that is fullest
	// over is what was admitted in it, less what it may be, in credits times per.
	over wide
}

// take returns the burst that is needed, and the one that there is.
func (j *bucketJudge) take(s *spend) (admitted, bound int64) {
	n := product(s.n, j.per)
	last := s.last
	if j.any {
		last = max(j.last, s.last)
	}
	start, over := s.first, n.minus(j.bucketRefill(s.first, last)).minus(j.burst(s.first))
	if j.any {
		with := j.over.minus(j.bucketRefill(j.last, last)).plus(n)
		from := j.start
		if s.first < from {
			with = with.minus(j.bucketRefill(s.first, from)).
				plus(j.burst(from)).minus(j.burst(s.first))
			from = s.first
		}
		if over.less(with) {
			start, over = from, with
		}
	}
	j.any, j.start, j.last, j.over = true, start, last, over
	bound = j.bucketBurst(start)
	// Two recorders' readings may be slack apart, and the interval that much longer.
	need := over.plus(j.burst(start)).minus(j.bucketRefill(last, last+j.slack))
	least := min(1, s.n) // no admission passes an empty bucket
	if need.hi < 0 {
		return least, bound
	}
	return max(least, need.ceil(j.per)), bound
}

func (j *bucketJudge) burst(at int64) wide { return product(j.bucketBurst(at), j.per) }

// rates are what a bucket's amount and burst were on the time axis, oldest first. Where it is not
// known which of two was in force, the larger counts.
type rates []rate

type rate struct{ from, amount, burst int64 }

// maxRates bounds what is remembered; of more the oldest two become one.
const maxRates = 64

// set gives the bucket another amount and burst. The change was made between two readings.
func (s *rates) set(amount, burst, from, to int64) {
	if len(*s) == 0 {
		*s = rates{{math.MinInt64, amount, burst}}
		return
	}
	i := len(*s) - 1
	for (*s)[i].from > from {
		i--
	}
	*s = slices.Insert(*s, i+1, rate{from, (*s)[i].amount, (*s)[i].burst})
	for i++; i < len(*s); i++ {
		l := &(*s)[i]
		l.amount, l.burst = max(l.amount, amount), max(l.burst, burst)
	}
	*s = append(*s, rate{max(to, (*s)[i-1].from), amount, burst})
	for len(*s) > maxRates {
		first, next := (*s)[0], &(*s)[1]
		next.from = math.MinInt64
		next.amount, next.burst = max(first.amount, next.amount), max(first.burst, next.burst)
		*s = (*s)[1:]
	}
}

// last returns the one in force now.
func (s rates) last() rate { return s[len(s)-1] }

// at returns the one in force at an instant.
func (s rates) at(t int64) rate {
	i := len(s) - 1
	for s[i].from > t {
		i--
	}
	return s[i]
}

// refilled returns what may be refilled from a to b, in credits times the period.
func (s rates) refilled(a, b int64) (sum wide) {
	for i := len(s) - 1; i >= 0 && a < b; i-- {
		if from := max(a, s[i].from); from < b {
			sum = sum.plus(product(b-from, s[i].amount))
			b = from
		}
	}
	return sum
}
