package impact

import (
	"math/bits"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
)

const (
	// unattainable is the Peak of a demand that no valid amount covers.
	unattainable = budget.MaxAmount + 1
	// maxHull bounds the points that the demand on a token bucket keeps. Only traffic that speeds up
	// with every request needs more. Its Peak then still denies nothing, but may not be the smallest.
	maxHull = 1024
	// maxTotal keeps the running total of a token bucket within 64 bits.
	maxTotal = 1 << 62
	// delayTicks is the number of ticks into which a refill delay is divided. The requests of one tick
	// share a point.
	delayTicks = 8
	// stepsPerFill is the fill time of a new token bucket in steps of budget.Limit.RoundExpiry.
	stepsPerFill = 1024
	// leasesPerFill is the fill time of a paced token bucket in lifetimes of a limiter's lease.
	leasesPerFill = 8
)

// A token bucket refills a direct charge only after the client has confirmed it.
const (
	// ConfirmDelay is how long a client waits for another request that can carry a confirmation.
	ConfirmDelay = time.Millisecond
	// UnconfirmedPart is the part of a burst for which the cluster asks for no confirmation.
	UnconfirmedPart = 100
	// maxUnconfirmed is the lifetime of such a charge.
	maxUnconfirmed = 250 * time.Millisecond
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
// period, or until end if that is later. A token bucket and a first-hit limit ignore end.
func (d *Demand) Add(l *budget.Limit, t, end budget.Instant, cost budget.Credits) {
	switch {
	case !d.accepts(cost):
		return
	case l.Kind == budget.KindBucket:
		d.addToBucket(l, t, cost, refillDelay(l),
			func(amount budget.Credits) budget.Credits { return l.ScaledBurst(amount) })
		return
	case l.Kind == budget.KindSliding:
		end = max(end, l.RoundExpiry(t+1).Add(l.Memory()))
	case l.FirstHit:
		end = l.FirstHitEnd(&budget.Account{At: d.Charges.Last()}, t)
	}
	list := d.Charges.List
	if d.Charges.Expire(t); d.Charges.List == nil {
		d.Charges.List = list[:0] // saves an allocation
	}
	d.Charges.Add(end, cost)
	d.Peak = min(max(d.Peak, d.Charges.Sum), unattainable)
}

// AddToCapacity is Add for the account of a paced token bucket that several limiters share. Add
// finds the amount whose burst is enough, and AddToCapacity the one whose capacity is.
func (d *Demand) AddToCapacity(l *budget.Limit, t budget.Instant, cost budget.Credits) {
	if !d.accepts(cost) {
		return
	}
	// A paced bucket refills a credit when its lease ends. A capacity is rounded up, so that of
	// another amount can have twice the step.
	delay := (2 * l.RoundExpiry(1)).Add(l.MaxTTL() / leasesPerFill)
	d.addToBucket(l, t, cost, delay, func(amount budget.Credits) budget.Credits {
		return l.With(budget.LimitAmount{Amount: amount, Burst: l.ScaledBurst(amount)}).Capacity()
	})
}

// accepts reports whether a cost must be recorded. One that no amount covers ends the search.
func (d *Demand) accepts(cost budget.Credits) bool {
	if cost > budget.MaxAmount {
		d.Peak = unattainable
	}
	return cost > 0 && d.Peak != unattainable
}

// refillDelay returns the longest time before a cluster starts to refill a confirmed charge. It
// starts at the next RoundExpiry, which depends on when the cluster was started.
func refillDelay(l *budget.Limit) budget.Instant {
	step := l.RoundExpiry(1)
	if spare := l.Capacity() - l.Burst; spare > 0 { // a paced account bridges the delay
		return max(0, step-budget.Instant(l.RefillTime(spare)))
	}
	return step.Add(ConfirmDelay)
}

// addToBucket is Add for a token bucket, whose size scales with its amount, as it does in a plan.
//
// A bucket denies nothing if no interval costs more than its size plus the refill. Charges.Sum is
// the running total of the costs. Each request is a point: the time at which its refill starts, and
// the total before it. The worst interval starts at the first pending point, whose refill has not
// started, or on the lower convex hull of the earlier ones, where it starts later the larger the
// amount is. Peak only grows, so the points before it can be dropped.
func (d *Demand) addToBucket(
	l *budget.Limit, t budget.Instant, cost budget.Credits, delay budget.Instant,
	size func(amount budget.Credits) budget.Credits,
) {
	points, pending := d.addPoint(t, delay)
	if d.Charges.Sum += cost; d.Charges.Sum > maxTotal {
		d.Peak = unattainable
	}
	period, first := uint64(l.RefillPeriod()), 0
	refills := func(amount, n budget.Credits, elapsed budget.Instant) bool {
		return n <= 0 ||
			elapsed > 0 && productAtMost(uint64(n), period, uint64(amount), uint64(elapsed))
	}
	covers := func(amount budget.Credits) bool {
		if amount <= 0 || amount >= unattainable {
			return amount > 0
		}
		burst := size(amount)
		if fits := d.Charges.Sum-points[pending].N <= burst; !fits || pending == 0 {
			return fits
		}
		excess, elapsed := d.Charges.Sum-points[first].N-burst, t-points[first].Until
		if !productAtMost(uint64(l.Amount), 1, uint64(l.Burst), uint64(amount)) {
			// The burst is rounded up to 1, which lengthens the fill time and with it the delay.
			step := budget.Instant(period / uint64(amount) / stepsPerFill)
			elapsed -= max(0, step.Add(ConfirmDelay)+1-delay)
		}
		// Unconfirmed charges are bounded both in their sum and in their lifetime.
		late := elapsed - budget.Instant(maxUnconfirmed)
		return refills(amount, excess+burst/UnconfirmedPart, elapsed) ||
			late >= 0 && refills(amount, excess, late)
	}
	for {
		for first+1 < pending && refills(d.Peak,
			points[first+1].N-points[first].N, points[first+1].Until-points[first].Until) {
			first++
		}
		if covers(d.Peak) {
			break
		}
		d.Peak = searchAbove(d.Peak, covers)
	}
	d.Charges.List = points[:copy(points, points[first:])]
}

// addPoint returns Charges.List with the point of a request at t. The points before the index
// pending are the hull.
func (d *Demand) addPoint(t, delay budget.Instant) (points []budget.Out, pending int) {
	tick := delay/delayTicks + 1
	lead := (delayTicks + 1) * tick
	list, last := d.Charges.List, d.Charges.Last()
	next := len(list) // the first point that was pending at the previous request
	for next > 0 && list[next-1].Until > min(t, last-lead) {
		next--
	}
	hull := list[:next]
	for ; next < len(list) && list[next].Until <= t; next++ {
		hull = appendToHull(hull, list[next])
	}
	points, pending = slices.Delete(list, len(hull), next), len(hull)
	if until := t/tick*tick + lead; until > last {
		points = append(points, budget.Out{Until: until, N: d.Charges.Sum})
	}
	return points, pending
}

// appendToHull adds a point to the right end of a lower convex hull.
func appendToHull(hull []budget.Out, p budget.Out) []budget.Out {
	n := len(hull)
	if n >= maxHull { // moving the last point to a later time can only overestimate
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
