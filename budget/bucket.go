package budget

import (
	"cmp"
	"fmt"
	"math"
	"math/bits"
	"slices"
	"time"
)

// bucketKind is a token bucket that holds Burst credits and is refilled with Amount per Per. A
// grant moves credits from Account.Tokens to Account.Used, where they stay until the end of the
// window: from then on they count as spent, and are refilled. Tokens and Used together never exceed
// the burst, so a bucket is not refilled for credits that somebody may still spend. Hence any
// interval t admits at most Burst + Amount*t/Per. The credits of a timed lease are in Account.Timed
// instead, and stay there until that lease expires.
//
// A window is a small part of the time in which the bucket fills, so that what is spent soon comes
// back. A changed bucket keeps the windows that it has as long as it fills in 4 to 64 of them.
type bucketKind struct{ windowKind }

var bucketRow = kindRow{refills: true, timed: true, kindRules: bucketKind{}}

const (
	// usualSpans is the number of windows in which a new bucket fills. A changed bucket keeps its
	// windows if it fills in leastSpans to mostSpans of them.
	usualSpans = 16
	leastSpans = 4
	mostSpans  = 64
	// minFill is the shortest time in which an empty bucket fills: see Limit.Paced.
	minFill = usualSpans * MinPer
)

// Pace is the refill rate and Capacity that a token bucket had until its limit was changed. Amount
// is negative if the parts of a regional budget take more than the whole rate, and Burst if the
// charges of replaced limits take more than the whole bucket.
type Pace struct {
	Until  Instant `cbor:"1,keyasint"`
	Amount Credits `cbor:"2,keyasint"`
	Burst  Credits `cbor:"3,keyasint"`
	// Largest is Burst, or the largest of them if several paces were merged into this one. It is 0 if
	// the change at Until does not Resize the accounts.
	Largest Credits `cbor:"4,keyasint,omitempty"`
	// Slows says that the change at Until calls Account.ScheduleSlowdown, and Merged that several
	// paces were merged into this one. Both are false before cluster version 10.
	Slows  bool `cbor:"5,keyasint,omitempty"`
	Merged bool `cbor:"6,keyasint,omitempty"`
}

func (bucketKind) complete(l Limit) Limit {
	l.Burst = cmp.Or(l.Burst, l.Amount)
	if l.Lease == 0 && l.Amount > 0 && l.Burst > 0 && l.Per > 0 {
		l.Lease = l.fill() / usualSpans
	}
	return l
}

func (bucketKind) problem(l Limit) *FieldError {
	switch fill := l.fill(); {
	case fill < minFill || fill > MaxPer:
		return l.FillError()
	case l.Lease > fill/leastSpans || l.Lease < fill/mostSpans:
		return &FieldError{Field: "lease", Value: l.Lease.String(),
			Allowed: fmt.Sprintf("%s..%s, as parts of what fills the bucket",
				fill/mostSpans, fill/leastSpans)}
	}
	return nil
}

func (bucketKind) adopt(l, old Limit) Limit {
	fill := l.fill()
	l.Lease = fill / usualSpans
	if old.Kind == l.Kind && old.Lease <= fill/leastSpans && old.Lease >= fill/mostSpans {
		l.Lease = old.Lease
	}
	return l
}

func (bucketKind) span(l *Limit) time.Duration { return l.Lease }

// past: a bucket that nobody touched for so many windows is full, and need not be remembered.
func (bucketKind) past(l Limit) int { return int((l.fill()+l.Lease-1)/l.Lease) + 1 }

func (bucketKind) memory(l *Limit) time.Duration { return l.fill() }

func (bucketKind) longestLease(l Limit) time.Duration { return l.fill() / leastSpans }

func (bucketKind) maxTTL(l Limit) time.Duration { return l.fill() }

func (bucketKind) perWindow(l Limit) Credits {
	hi, lo := bits.Mul64(uint64(l.Amount), uint64(l.Lease))
	if pace := uint64(l.pace()); hi < pace {
		refilled, _ := bits.Div64(hi, lo, pace)
		return Credits(min(uint64(l.capacity()), refilled))
	}
	return l.capacity()
}

// newAccount: the bucket of a key that is not remembered was full before the limit's latest
// changes. Was has the rates and sizes before those, oldest first.
func (k bucketKind) newAccount(l *Limit, a *Account, was []Pace, t Instant) {
	if len(was) == 0 {
		a.Tokens, a.At = l.capacity(), t
		return
	}
	a.Tokens, a.At = max(0, was[0].Burst), min(was[0].Until, t)
	k.advance(l, a, was, 0, t)
}

// advance refills the bucket up to t (BucketLease!Refill). It stops at each instant on the way at
// which the refill changes: where the limit was changed, and where leased credits expire, which is
// at the end of the account's window and of each timed lease. It costs a few divisions for each
// stop, whatever the time that has passed. An earlier t changes nothing.
func (bucketKind) advance(l *Limit, a *Account, was []Pace, end, t Instant) {
	for a.At < t {
		to, pace := t, *l
		pace.Burst = l.capacity()
		for len(was) > 0 && was[0].Until <= a.At {
			was = was[1:]
		}
		if len(was) > 0 {
			to, pace.Amount, pace.Burst = min(to, was[0].Until), max(0, was[0].Amount), was[0].Burst
		}
		if a.At < end {
			to = min(to, end)
		}
		if len(a.Timed.List) > 0 {
			to = min(to, max(a.At, a.Timed.First().Until))
		}
		if a.Size != nil && a.Size.Rate > 0 {
			to = a.slowDown(to)
			a.refillWithExcess(&pace, was, to)
		} else {
			a.refill(&pace, to)
		}
		a.Timed.Expire(to)
		if to >= end {
			a.Used, a.Out = 0, nil
		}
	}
	if end <= t {
		a.Peak, a.Askers, a.PrevAskers = 0, 0, 0
	}
}

// refill lets the bucket run from a.At to t, while nothing but time changes it. Here and in
// refilledAt, the caller has set l.Burst to the capacity.
func (a *Account) refill(l *Limit, t Instant) {
	passed := uint64(t.Sub(a.At))
	a.At = t
	room := max(0, l.Burst-a.Charged())
	if a.Tokens < room {
		// Tokens are whole credits and Parts of one more. A credit has as many parts as a period has
		// nanoseconds, so that each nanosecond refills Amount parts.
		parts := uint64(l.pace())
		hi, lo := bits.Mul64(passed, uint64(l.Amount))
		lo, carry := bits.Add64(lo, a.Parts, 0)
		if hi += carry; hi < parts {
			credits, rest := bits.Div64(hi, lo, parts)
			if credits < uint64(room-a.Tokens) {
				a.Tokens, a.Parts = a.Tokens+Credits(credits), rest
				return
			}
		}
	}
	a.Tokens, a.Parts = room, 0
}

func (bucketKind) left(l *Limit, a *Account, before Credits) Credits {
	return min(a.Tokens, l.capacity()-before-a.Charged())
}

func (bucketKind) charge(a *Account, n Credits) { a.Tokens -= n }

func (bucketKind) refund(_ Limit, a Account, n Credits) Account {
	a.Tokens += n
	return a
}

func (bucketKind) readyAt(l Limit, a Account, need Credits, end Instant) Instant {
	return l.ReadyAtCapacity(a, l.capacity(), need, end)
}

// refilledAt returns when the bucket has n credits to grant, if nothing is granted or returned
// until then. That is now if it has them, and never if it has no room for as many.
func (a *Account) refilledAt(l *Limit, n Credits) Instant {
	switch {
	case n > l.Burst-a.Charged():
		return math.MaxInt64
	case n <= a.Tokens:
		return a.At
	}
	// This is the least time t with (Tokens*parts + Parts + t*Amount) / parts >= n.
	hi, lo := bits.Mul64(uint64(n-a.Tokens), uint64(l.pace()))
	lo, borrow := bits.Sub64(lo, a.Parts, 0)
	hi -= borrow
	lo, carry := bits.Add64(lo, uint64(l.Amount)-1, 0)
	if hi += carry; hi >= uint64(l.Amount) {
		return math.MaxInt64
	}
	wait, _ := bits.Div64(hi, lo, uint64(l.Amount))
	if wait > uint64(math.MaxInt64-a.At) {
		return math.MaxInt64
	}
	return a.At + Instant(wait)
}

// fullAtCharges bounds the work of FullAt, which runs for every request.
const fullAtCharges = 8

// FullAt returns when a bucket is full if nothing is granted or returned until then. The account
// must be advanced to the present, and its window ends at end. The result may be too early if the
// account has many timed charges, since only the latest are considered.
func (l Limit) FullAt(a Account, end Instant) Instant {
	l.Burst = l.capacity()
	// Credits that are leased until an instant or later are refilled only after it.
	full := refilledFrom(&l, a.At, max(0, l.Burst-a.Tokens), a.Parts)
	if a.Used > 0 {
		full = max(full, refilledFrom(&l, end, a.Used+a.Timed.After(end-1), 0))
	}
	later, list := Credits(0), a.Timed.List
	if len(list) < fullAtCharges && a.Timed.Packed != "" { // returns have removed the latest ones
		list = a.Timed.Unpacked()
	}
	for _, o := range slices.Backward(list[max(0, len(list)-fullAtCharges):]) {
		later += o.N
		n := later
		if o.Until <= end {
			n += a.Used
		}
		full = max(full, refilledFrom(&l, o.Until, n, 0))
	}
	return full
}

// refilledFrom returns when a bucket that has only parts of a credit at t has n, or is full.
func refilledFrom(l *Limit, t Instant, n Credits, parts uint64) Instant {
	empty := Account{At: t, Parts: parts}
	return empty.refilledAt(l, min(n, l.Burst))
}

// RefillTime returns how long a bucket takes to refill n credits.
func (l Limit) RefillTime(n Credits) time.Duration {
	return min(time.Duration(l.ReadyAt(Account{}, n, math.MaxInt64)), MaxPer)
}

// fill returns the time in which the limit's empty bucket fills, rounded up, and at most the
// largest duration.
func (l Limit) fill() time.Duration {
	hi, lo := bits.Mul64(uint64(l.capacity()), uint64(l.pace()))
	if hi >= uint64(l.Amount) {
		return math.MaxInt64
	}
	q, r := bits.Div64(hi, lo, uint64(l.Amount))
	if q >= math.MaxInt64 {
		return math.MaxInt64
	}
	if r > 0 {
		q++
	}
	return time.Duration(q)
}
