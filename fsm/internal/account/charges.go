package account

import (
	"math/bits"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
)

// Charge is N credits that cannot be spent from End on. It counts as if all were spent just before.
type Charge struct {
	End Instant
	N   Credits
}

// maxCharge caps a merged charge, so that no sum overflows. It exhausts any limit, even after all
// returns and credits that can still arrive.
const maxCharge = 4 * budget.MaxAmount

// Charges is a list of positive charges with ascending ends, and their sum.
type Charges struct {
	List []Charge
	Sum  Credits
}

func (c Charges) emptied() Charges { return Charges{List: c.List[:0]} }

// search returns the index of the first charge that ends after t.
func (c *Charges) search(t Instant) int {
	lo, hi := 0, len(c.List)
	for lo < hi {
		if mid := (lo + hi) / 2; c.List[mid].End <= t {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo
}

// After returns the sum of the charges that end after t.
func (c *Charges) After(t Instant) Credits {
	n := c.Sum
	for i := 0; i < len(c.List) && c.List[i].End <= t; i++ {
		n -= c.List[i].N
	}
	return n
}

// firstEnd returns the end of the first charge, or Never.
func (c *Charges) firstEnd() Instant {
	if len(c.List) == 0 {
		return Never
	}
	return c.List[0].End
}

// lastEnd returns the end of the last charge, or 0.
func (c *Charges) lastEnd() Instant {
	if len(c.List) == 0 {
		return 0
	}
	return c.List[len(c.List)-1].End
}

// pop removes the first charge in constant time, and returns it.
func (c *Charges) pop() Charge {
	first := c.List[0]
	c.List, c.Sum = c.List[1:], c.Sum-first.N
	return first
}

// expire removes the charges that have ended by t.
func (c *Charges) expire(t Instant) {
	if c.firstEnd() <= t {
		c.Sum = c.After(t)
		c.List = slices.Delete(c.List, 0, c.search(t))
	}
}

func (c *Charges) add(x Charge) {
	i := len(c.List)
	if i > 0 && c.List[i-1].End >= x.End {
		i = c.search(x.End - 1)
	}
	if i == len(c.List) || c.List[i].End != x.End {
		c.List = slices.Insert(c.List, i, Charge{End: x.End})
	}
	c.grow(i, x.N)
}

func (c *Charges) grow(i int, n Credits) {
	n = min(n, maxCharge-c.List[i].N)
	c.List[i].N += n
	c.Sum += n
}

// take removes up to n credits from the earliest charges that end at t or later, and returns how
// many. A lease's charge may have been merged into a later one. Taking the earliest credits that
// can be its own keeps the invariant, whichever they really are.
func (c *Charges) take(t Instant, n Credits) (taken Credits) {
	from := c.search(t - 1)
	to := from
	for to < len(c.List) && taken < n {
		part := min(n-taken, c.List[to].N)
		c.List[to].N -= part
		taken += part
		if c.List[to].N == 0 {
			to++
		}
	}
	c.List, c.Sum = slices.Delete(c.List, from, to), c.Sum-taken
	return taken
}

// cancel removes up to n credits from the latest charges that end after t, and returns how many.
func (c *Charges) cancel(t Instant, n Credits) (cancelled Credits) {
	for i := len(c.List) - 1; i >= 0 && c.List[i].End > t && cancelled < n; i-- {
		cancelled += c.take(c.List[i].End, min(n-cancelled, c.List[i].N))
	}
	return cancelled
}

// spacing says how far apart merged charges should be. The zero value spaces them evenly. Otherwise
// their distance grows with their age, from minAge on, so that recent ones stay exact.
type spacing struct {
	now    Instant
	minAge time.Duration
	// cell, unless it is 0, is the width of a fixed grid whose lines no merge crosses. Otherwise
	// charges that are added out of order would push the same credits later again and again.
	cell Instant
}

func (s spacing) mayMerge(a, b Charge) bool { return s.cell == 0 || a.End/s.cell == b.End/s.cell }

func (s spacing) age(c Charge) uint64 { return uint64(max(s.now.Sub(c.End), s.minAge, 1)) }

// merge leaves at most the given number of charges that end after from, and by to. It repeatedly
// adds a charge to the next one, where the result covers the shortest time. It spares the first
// charge, which would otherwise be postponed whenever it is about to end.
func (c *Charges) merge(from, to Instant, most int, s spacing) {
	if len(c.List) <= most {
		return
	}
	lo, hi := c.search(from), c.search(to)
	if excess := hi - lo - maxSliding - maxOpen; excess > 0 { // slots that became another kind
		c.fold(lo, lo+excess)
		hi -= excess
	}
	for ; hi-lo > most; hi-- {
		best, bestSpan, bestAge := lo, uint64(1), uint64(0)
		for i := lo + 1; i < hi-1; i++ {
			span, age := uint64(c.List[i+1].End-c.List[i-1].End), s.age(c.List[i+1])
			if productLess(span, bestAge, bestSpan, age) && s.mayMerge(c.List[i], c.List[i+1]) {
				best, bestSpan, bestAge = i, span, age
			}
		}
		c.fold(best, best+1)
	}
}

// fold adds the charges with the indexes i..j-1 to charge j.
func (c *Charges) fold(i, j int) {
	for _, x := range c.List[i:j] {
		c.Sum -= x.N
		c.grow(j, x.N)
	}
	c.List = slices.Delete(c.List, i, j)
}

// productLess reports whether a*b < c*d, without overflow.
func productLess(a, b, c, d uint64) bool {
	hi1, lo1 := bits.Mul64(a, b)
	hi2, lo2 := bits.Mul64(c, d)
	return hi1 < hi2 || hi1 == hi2 && lo1 < lo2
}
