package lease

import (
	"math"
	"math/bits"
	"time"

	"github.com/leased-io/leased/budget"
)

// Reading is one look at a process's clocks, in nanoseconds. Only the difference of two readings of
// the same process means anything.
type Reading struct {
	// Mono is the monotonic clock. Its rate is within 1 +- rho of real time, but it stops while the
	// machine is suspended.
	Mono int64
	// Wall is the wall clock, which may jump either way. It is read only to notice a suspend (R6).
	Wall int64
}

// before reports whether both clocks show less than end. What ends there is over as soon as one of
// them says so: a suspend stops the monotonic clock, and the wall clock may be set back (R6).
func (r Reading) before(end Reading) bool { return r.Mono < end.Mono && r.Wall < end.Wall }

// until returns the time from r to end, the shorter one of what the two clocks say. It is positive
// exactly if r is before end. Where a jump of the wall clock would overflow, it saturates.
func (r Reading) until(end Reading) time.Duration {
	return min(elapsed(r.Mono, end.Mono), elapsed(r.Wall, end.Wall))
}

// plus returns the reading d after r on each clock, saturated. d is not negative.
func (r Reading) plus(d time.Duration) Reading {
	return Reading{Mono: after(r.Mono, d), Wall: after(r.Wall, d)}
}

// minSuspend is the shortest suspend that a holder detects. A wall clock that is slewed gains as
// much between two readings only if they are over half an hour apart.
const minSuspend = time.Second

// followsSuspend reports whether the wall clock has advanced more than the monotonic clock since an
// earlier reading. A forward step of the wall clock looks the same.
func (r Reading) followsSuspend(earlier Reading) bool {
	return r.Wall > after(earlier.Wall, elapsed(earlier.Mono, after(r.Mono, minSuspend)))
}

// elapsed returns to - from on one clock, saturated.
func elapsed(from, to int64) time.Duration {
	d := to - from
	if (from^to)&(d^to) < 0 { // the signs show an overflow, in the direction of to
		return time.Duration(math.MaxInt64 ^ to>>63)
	}
	return time.Duration(d)
}

// after returns the reading d after t on one clock, saturated. d is not negative.
func after(t int64, d time.Duration) int64 {
	if t > math.MaxInt64-int64(d) {
		return math.MaxInt64
	}
	return t + int64(d)
}

// DefaultMaxClockDriftPPM is the default of rho: how far the rate of any clock used for elapsed
// time may stray from real time, in parts per million. NTP slewing counts as drift.
const DefaultMaxClockDriftPPM = 5000

// MaxMaxClockDriftPPM is the largest drift that may be configured: 20 %.
const MaxMaxClockDriftPPM = 200_000

// Life returns how much of a lease's ttl the holder may use on its own clock (R6). With rho being
// driftPPM parts per million, that is floor(ttl * (1-rho) / (1+rho)): a holder whose clock is the
// slowest allowed stops before a cluster clock that is the fastest allowed reaches the window's
// end.
//
// A ttl of zero or less gives zero. So does a drift outside 0..1,000,000, since nothing is safe
// with a clock that may stand still.
func Life(ttl time.Duration, driftPPM int64) time.Duration {
	if ttl <= 0 || driftPPM < 0 || driftPPM > 1_000_000 {
		return 0
	}
	hi, lo := bits.Mul64(uint64(ttl), uint64(1_000_000-driftPPM))
	q, _ := bits.Div64(hi, lo, uint64(1_000_000+driftPPM))
	return time.Duration(q)
}

// stretch is the inverse of Life: it returns a ttl whose life is longer than d, at most twice
// budget.MaxPer.
func stretch(d time.Duration, driftPPM int64) time.Duration {
	const most = 2 * budget.MaxPer
	if driftPPM < 0 || driftPPM >= 1_000_000 {
		return most
	}
	ttl := mulDiv(uint64(max(0, d))+1, uint64(1_000_000+driftPPM), uint64(1_000_000-driftPPM))
	return time.Duration(min(ttl, uint64(most)-1) + 1)
}
