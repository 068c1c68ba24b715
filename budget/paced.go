package budget

import (
	"fmt"
	"math/bits"
	"slices"
	"strconv"
)

// A leased credit occupies its token bucket for at least a round trip, so a bucket that fills in
// less than minFill could not reach its rate. Such a bucket is paced: the cluster leases from the
// smallest bucket that takes minFill to fill, and each limiter enforces the burst itself. See
// docs/reference/budget-file.md for the bounds.

// Paced reports whether l is a token bucket whose burst refills in less than 160 ms.
func (l Limit) Paced() bool { return l.capacity() > l.Burst }

// Capacity returns the most credits that an account can have: Bound, or more if l is Paced.
func (l Limit) Capacity() Credits {
	if l.Burst == 0 {
		return l.Amount
	}
	return l.capacity()
}

// capacity is Capacity for a token bucket, and 0 for the other kinds.
func (l *Limit) capacity() Credits {
	if l.Burst <= 0 || l.Amount <= 0 || l.Per <= 0 {
		return l.Burst
	}
	// This is fill() >= minFill without a division, since it runs for every decision.
	pace := l.pace()
	hi, lo := bits.Mul64(uint64(l.Burst), uint64(pace))
	minHi, minLo := bits.Mul64(uint64(l.Amount), uint64(minFill-1))
	if hi > minHi || hi == minHi && lo > minLo {
		return l.Burst
	}
	return min(scale(l.Amount, int64(minFill-1), int64(pace))+1, MaxAmount)
}

// ReadyAtCapacity is ReadyAt for a token bucket that holds only capacity credits.
func (l Limit) ReadyAtCapacity(a Account, capacity, need Credits, end Instant) Instant {
	l.Burst = capacity
	// Once the bucket has room for need, later expiries do not speed up the refill.
	for need > l.Burst-a.Charged() && len(a.Timed.List) > 0 && a.Timed.First().Until < end {
		a.refill(&l, max(a.At, a.Timed.First().Until))
		a.Timed.Expire(a.At)
	}
	return min(end, a.refilledAt(&l, need))
}

// Paced reports whether a limit of b is paced, for all keys or under a plan.
func (b Budget) Paced() bool {
	b = b.Canonical()
	for _, p := range b.Plans {
		for _, a := range p.Limits {
			if i, problem := a.find(b.Limits); problem == nil && a.paces(b.Limits[i]) {
				return true
			}
		}
	}
	return slices.ContainsFunc(b.Limits, Limit.Paced)
}

// paces reports whether a, as it was set, has a burst of its own that makes the limit l paced.
func (a LimitAmount) paces(l Limit) bool {
	if a.Per > 0 {
		l.Per = a.Per
	}
	return a.Amount > 0 && l.With(a).Paced()
}

// FillError returns the error for a token bucket that fills too slowly or, before cluster version
// 8, is paced. Digests cover its text.
func (l Limit) FillError() *FieldError {
	return &FieldError{Field: "burst", Value: strconv.FormatInt(int64(l.Burst), 10),
		Allowed: fmt.Sprintf("what %d per %s refill in %s..%s",
			l.Amount, FormatPer(l.Per), FormatPer(minFill), FormatPer(MaxPer))}
}
