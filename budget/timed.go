package budget

import "time"

// A timed lease has its own expiry instead of ending with its window. Sliding windows and token
// buckets grant them. Its credits are in Account.Timed, not in Account.Used: a sliding window
// counts them until Memory after the expiry, and a bucket cannot refill them before the expiry
// (Charges.v, BucketLease.tla). See first_hit.go for the timed leases of a fixed window.

// expirySteps is the number of distinct expiries within the longest lease of a sliding window or a
// new bucket. It lengthens a lease by at most 0.1 % of that.
const expirySteps = 1024

// MaxTimedWindows bounds how many windows after that of its grant a timed lease ends.
const MaxTimedWindows = max(MaxSlots, mostSpans) + 2

// Timed reports whether the limit grants timed leases.
func (l Limit) Timed() bool { return l.row().timed }

// MaxTTL returns the longest lease that a holder can request: the period of a sliding window, the
// fill time of a bucket, and the Span of the other kinds.
func (l Limit) MaxTTL() time.Duration { return l.row().maxTTL(l) }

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
	} else if l.FirstHit {
		step = min(step, Instant(maxFirstHitStep))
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
