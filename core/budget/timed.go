package budget

import (
	"slices"
	"time"
)

// A timed lease has its own expiry instead of ending with its window. Sliding windows and token
// buckets grant them. Its credits are in Account.Timed, not in Account.Used: a sliding window
// counts them until Memory after the expiry, and a bucket cannot refill them before the expiry
// (Charges.v, BucketLease.tla).

// expirySteps is the number of distinct expiries within the longest lease of a sliding window or a
// new bucket. It bounds the charges of an account, and lengthens a lease by at most 0.1 % of that.
const expirySteps = 1024

// MaxTimedWindows bounds how many windows after that of its grant a timed lease ends.
const MaxTimedWindows = max(MaxSlots, mostSpans) + 2

// Timed reports whether the limit grants timed leases.
func (l Limit) Timed() bool { return l.Kind.row().timed }

// MaxTTL returns the longest lease that a holder can request: the period of a sliding window, the
// fill time of a bucket, and the Span of the other kinds.
func (l Limit) MaxTTL() time.Duration { return l.Kind.row().maxTTL(l) }

// MaxRoundTrip returns the round-trip time above which the limit cannot work: a lease must outlast
// the request that gets it and the one that renews it.
func (l Limit) MaxRoundTrip() time.Duration { return l.MaxTTL() / 2 }

// LongestTimedLease returns an upper bound on the duration of a timed lease of such a limit,
// whatever span its windows have. It is 0 if the limit grants none.
func (l Limit) LongestTimedLease() time.Duration {
	if !l.Timed() {
		return 0
	}
	return l.MaxTTL() + l.MaxTTL()*usualSpans/leastSpans/expirySteps
}

// Expiry returns the end of a timed lease that is granted at t for a positive ttl. The limit must
// grant timed leases.
func (l Limit) Expiry(t Instant, ttl time.Duration) Instant {
	return l.RoundExpiry(t.Add(min(ttl, l.MaxTTL())))
}

// RoundExpiry returns the first instant from t on at which a timed charge may end. The step stays
// the same when the limit's amount or burst changes.
func (l Limit) RoundExpiry(t Instant) Instant {
	step := Instant(l.Per / expirySteps)
	if l.Refills() {
		step = Instant(l.Lease * usualSpans / expirySteps)
	}
	return (t + step - 1) / step * step
}

// CountsAfterExpiry returns how long a timed charge stays in its account after its lease expires.
// Unspent credits can be returned until then.
func (l Limit) CountsAfterExpiry() time.Duration {
	if l.Refills() {
		return 0
	}
	return l.Memory()
}

// ChargeUntil is Charge for a timed lease that expires at until.
func (a *Account) ChargeUntil(l Limit, before, n Credits, until Instant) bool {
	if n < 1 || n > a.Left(l, before) {
		return false
	}
	charge(&l, a, n)
	a.Timed.Add(until, n)
	a.Peak = max(a.Peak, l.Capacity())
	return true
}

// ReturnTimed is Return for a timed lease that expires at until. It does nothing if fewer than n
// credits are charged until then. A bucket must be advanced to the present.
func (a *Account) ReturnTimed(l Limit, until Instant, n Credits) bool {
	if !a.Timed.Remove(until, n) {
		return false
	}
	if l.Refills() { // the burst may have been lowered since the grant
		a.Tokens = max(a.Tokens, min(a.Tokens+n, l.capacity()-a.Charged()))
	}
	return true
}

// Charged returns the credits of window leases and timed leases together.
func (a *Account) Charged() Credits { return a.Used + a.Timed.Sum }

// Charges is a set of charges by expiry. The zero value is empty. A copy shares the list, and of
// the methods that change a set only Expire may be called on a copy.
type Charges struct {
	// Sum is the sum of List.
	Sum Credits `cbor:"1,keyasint"`
	// List has one positive charge for each expiry, earliest first. It is nil if there are none.
	List []Out `cbor:"2,keyasint"`
}

// Add adds n credits that expire at until. N must be positive.
func (c *Charges) Add(until Instant, n Credits) {
	c.Sum += n
	if i, found := c.search(until); found {
		c.List[i].N += n
	} else if i == len(c.List) {
		c.List = append(c.List, Out{until, n})
	} else {
		c.List = slices.Insert(c.List, i, Out{until, n})
	}
}

// Remove removes n credits that expire at until, and reports whether there were that many.
func (c *Charges) Remove(until Instant, n Credits) bool {
	i, found := c.search(until)
	if !found || n < 1 || n > c.List[i].N {
		return false
	}
	c.Sum -= n
	if c.List[i].N -= n; c.List[i].N == 0 {
		c.List = slices.Delete(c.List, i, i+1)
	}
	if len(c.List) == 0 {
		c.List = nil
	}
	return true
}

// Move changes the expiry of n credits, and reports whether there were that many.
func (c *Charges) Move(from, to Instant, n Credits) bool {
	list := c.List
	if !c.Remove(from, n) {
		return false
	}
	if c.List == nil {
		c.List = list[:0] // saves an allocation
	}
	c.Add(to, n)
	return true
}

// Expire removes the charges that expire at t or earlier, and returns their sum.
func (c *Charges) Expire(t Instant) (n Credits) {
	for len(c.List) > 0 && c.List[0].Until <= t {
		n, c.List = n+c.List[0].N, c.List[1:]
	}
	if len(c.List) == 0 {
		c.List = nil
	}
	c.Sum -= n
	return n
}

// At returns the credits that expire exactly at until.
func (c Charges) At(until Instant) Credits {
	if i, found := c.search(until); found {
		return c.List[i].N
	}
	return 0
}

// After returns the credits that expire later than t. It adds up the shorter part of the list.
func (c Charges) After(t Instant) (n Credits) {
	i, _ := c.search(t + 1)
	if i < len(c.List)/2 {
		c.Expire(t)
		return c.Sum
	}
	for _, o := range c.List[i:] {
		n += o.N
	}
	return n
}

// Last returns the latest expiry, or 0 if there are no charges.
func (c Charges) Last() Instant {
	if len(c.List) == 0 {
		return 0
	}
	return c.List[len(c.List)-1].Until
}

// Clone returns a copy that shares no memory with c.
func (c Charges) Clone() Charges { return Charges{c.Sum, slices.Clone(c.List)} }

// search is a binary search. Unlike slices.BinarySearchFunc, it makes no call for each step.
func (c Charges) search(until Instant) (i int, found bool) {
	for end := len(c.List); i < end; {
		if mid := (i + end) >> 1; c.List[mid].Until < until {
			i = mid + 1
		} else {
			end = mid
		}
	}
	return i, i < len(c.List) && c.List[i].Until == until
}
