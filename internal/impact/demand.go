package impact

import (
	"math/bits"

	"github.com/leased-io/leased/core/budget"
)

const (
	// unattainable is the Peak of a demand that no valid amount covers.
	unattainable = budget.MaxAmount + 1
	// maxHull bounds the points that the demand on a token bucket keeps. Only traffic that speeds up
	// with every request needs more. Its Peak then still denies nothing, but may not be the smallest.
	maxHull = 1024
	// maxTotal keeps the running total of a token bucket within 64 bits.
	maxTotal = 1 << 62
)

// Demand finds, in one pass and with integers only, the smallest amount of one limit that would
// admit every request of one key. The zero value has seen no request.
type Demand struct {
	// Peak is that amount. Pass the largest Peak of a group of keys to Smallest.
	Peak budget.Credits `cbor:"1,keyasint,omitempty"`
	// Charges has the costs that still count, by the instant at which they stop counting. A token
	// bucket uses it differently: see addToBucket.
	Charges budget.Charges `cbor:"2,keyasint,omitzero"`
}

// Add records a request at t, whether or not it was admitted. Instants must not decrease, and l
// must be the same canonical limit in each call. End is the end of the window for a fixed window,
// and the end of the request for a concurrency limit. A sliding window counts the request for one
// period, or until end if that is later. A token bucket ignores end.
func (d *Demand) Add(l *budget.Limit, t, end budget.Instant, cost budget.Credits) {
	switch {
	case cost <= 0 || d.Peak == unattainable:
		return
	case cost > budget.MaxAmount:
		d.Peak = unattainable
		return
	case l.Kind == budget.KindBucket:
		d.addToBucket(l, t, cost)
		return
	case l.Kind == budget.KindSliding:
		end = max(end, l.RoundExpiry(t+1).Add(l.Memory()))
	}
	list := d.Charges.List
	if d.Charges.Expire(t); d.Charges.List == nil {
		d.Charges.List = list[:0] // saves an allocation
	}
	d.Charges.Add(end, cost)
	d.Peak = min(max(d.Peak, d.Charges.Sum), unattainable)
}

// addToBucket is Add for a token bucket, whose burst scales with its amount, as it does in a plan.
//
// A bucket denies nothing if no interval costs more than the burst plus the refill. Charges.Sum is
// the running total of the costs. Each request is a point: its time, and the total before it. The
// worst interval starts on the lower convex hull of those points, which is Charges.List, and it
// starts later the larger the amount is. Peak only grows, so earlier points can be dropped.
func (d *Demand) addToBucket(l *budget.Limit, t budget.Instant, cost budget.Credits) {
	hull := appendToHull(d.Charges.List, budget.Out{Until: t, N: d.Charges.Sum})
	if d.Charges.Sum += cost; d.Charges.Sum > maxTotal {
		d.Peak = unattainable
	}
	period, first := uint64(l.RefillPeriod()), 0
	refills := func(amount, n budget.Credits, elapsed budget.Instant) bool {
		return n <= 0 || productAtMost(uint64(n), period, uint64(amount), uint64(elapsed))
	}
	covers := func(amount budget.Credits) bool {
		return amount >= unattainable || amount > 0 &&
			refills(amount, d.Charges.Sum-hull[first].N-l.ScaledBurst(amount), t-hull[first].Until)
	}
	for {
		for first+1 < len(hull) &&
			refills(d.Peak, hull[first+1].N-hull[first].N, hull[first+1].Until-hull[first].Until) {
			first++
		}
		if covers(d.Peak) {
			break
		}
		d.Peak = searchAbove(d.Peak, covers)
	}
	d.Charges.List = hull[:copy(hull, hull[first:])]
}

// appendToHull adds a point to the right end of a lower convex hull.
func appendToHull(hull []budget.Out, p budget.Out) []budget.Out {
	n := len(hull)
	if n > 0 && hull[n-1].Until >= p.Until {
		return hull
	}
	if n == maxHull { // moving the last point to a later time can only overestimate
		n, p.N = n-1, hull[n-1].N
	}
	for ; n >= 2; n-- {
		a, b := hull[n-2], hull[n-1]
		if !productAtMost(uint64(p.N-b.N), uint64(b.Until-a.Until),
			uint64(b.N-a.N), uint64(p.Until-b.Until)) {
			break
		}
	}
	return append(hull[:n], p)
}

// searchAbove returns the smallest amount above low that satisfies a monotonic condition.
func searchAbove(low budget.Credits, ok func(budget.Credits) bool) budget.Credits {
	step := budget.Credits(1)
	for ; !ok(low + step); step *= 2 {
		low += step
	}
	for step /= 2; step > 0; step /= 2 {
		if !ok(low + step) {
			low += step
		}
	}
	return low + 1
}

// productAtMost reports whether a*b <= c*d.
func productAtMost(a, b, c, d uint64) bool {
	hi, lo := bits.Mul64(a, b)
	maxHi, maxLo := bits.Mul64(c, d)
	return hi < maxHi || hi == maxHi && lo <= maxLo
}

// Smallest converts the Peak of a demand on l to an amount for a budget file. The result is zero if
// there was no demand, or if no valid limit covers it.
func Smallest(l budget.Limit, peak budget.Credits) Amount {
	if peak < 1 || peak > budget.MaxAmount {
		return Amount{}
	}
	resized, err := l.Resized(l, peak, 0)
	if err != nil {
		return Amount{}
	}
	return Amount{Amount: resized.Amount, Burst: resized.Burst}
}
