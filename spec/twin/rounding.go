package twin

import (
	"math/bits"

	"github.com/leased-io/leased/trace"
)

// The nodes round the expiries of a large account's timed charges up, to bound its size. A charge
// that ends later is safe. The checker verifies that the grids are fine and nest, and then expects
// denials and retry times to be exact for the rounded charges.

// roundsCharges is the cluster version that does so.
const roundsCharges = 9

// A grid is at most this part of a sliding limit's period, or of a bucket's window.
const periodGrids, windowGrids = 32, 2

// rounding moves the expiries before until up to a multiple of grid, and at most to until.
type rounding struct{ until, grid int64 }

func (r rounding) apply(t int64) int64 {
	if t >= r.until || t <= 0 {
		return t
	}
	return min(r.until, (t+r.grid-1)/r.grid*r.grid)
}

// nests reports whether two grids differ by a power of two, as all grids of a limit do. Otherwise
// each rounding could postpone the same charge by another cell. The zero rounding nests with all.
func (r rounding) nests(next rounding) bool {
	oddPart := func(grid int64) int64 { return grid >> bits.TrailingZeros64(uint64(grid)) }
	return r.grid == 0 || oddPart(r.grid) == oddPart(next.grid)
}

// accountCharges are the charges of one account, which the log may round.
type accountCharges struct {
	expiries
	// rounding applies to the charges of timed leases. It ends when there are none.
	rounding rounding
}

// round rounds all charges, and those of timed leases that are added later.
func (x *accountCharges) round(r rounding) {
	exact := x.list
	*x = accountCharges{rounding: r}
	for _, c := range exact {
		x.addTimed(c.at, c.n)
	}
}

// addTimed is add for a charge of a timed lease.
func (x *accountCharges) addTimed(at, n int64) { x.add(x.rounding.apply(at), n) }

// addOut charges n credits of a lease that ends at an instant, or returns them if n is negative.
func (b *bucket) addOut(ends, n int64, timed bool) {
	if !timed {
		b.untimed = expiry{ends, b.untimedOut() + n}
		b.out.add(ends, n)
		return
	}
	if b.out.sum == b.untimedOut() {
		b.out.rounding = rounding{}
	}
	b.out.addTimed(ends, n)
}

// untimedOut returns the credits of the window leases that have not ended.
func (b *bucket) untimedOut() int64 {
	if b.untimed.at <= b.at {
		return 0
	}
	return b.untimed.n
}

// isRounding reports whether an event rounds charges, or postpones a credit with them.
func isRounding(e *trace.Event) bool {
	return e.Kind == trace.KindRound || e.Kind == trace.KindCredit && e.Lapse > e.Until
}

// roundCharges is the event that rounds the timed charges of an account.
func (m *model) roundCharges(e *trace.Event) *Violation {
	l := m.limits[e.Limit]
	if l == nil || m.longestTimed(l) == 0 || m.version < roundsCharges {
		return refuse("Round", "Limit", "limit %d is not in force, or does not round charges", e.Limit)
	}
	if v := m.rolled(l); v != nil {
		return v
	}
	if v := l.kind.present(m, e.Key); v != nil {
		return v
	}
	if !l.round(e) {
		return refuse("Round", "Grid", "the charges of key %q until %d are rounded to %d ns; that is "+
			"too coarse for limit %d, does not nest with their previous grid, or is after the limit's "+
			"longest lease", e.Key, e.Until, e.Span, l.serial)
	}
	return nil
}

// round rounds the timed charges of an account, unless the event is out of range.
func (l *limit) round(e *trace.Event) bool {
	r := rounding{e.Until, e.Span}
	// The charges of a batch follow its rounding in the trace.
	if r.grid < 1 || r.until > max(l.lastExpiry, l.m.T+l.m.longestTimed(l)) {
		return false
	}
	switch k := l.kind.(type) {
	case *slidingLimit:
		if r.grid > l.per/periodGrids || !k.timedOf(e.Key).rounding.nests(r) {
			return false
		}
		k.timedOf(e.Key).round(r)
	case *bucketLimit:
		b := k.bucket(e.Key)
		if r.grid > l.span/windowGrids || !b.out.rounding.nests(r) {
			return false
		}
		untimed := b.untimedOut()
		b.out.add(b.untimed.at, -untimed)
		b.out.round(r)
		b.out.add(b.untimed.at, untimed)
	default:
		return false
	}
	return true
}

// roundedEnd returns when a timed charge of key stops counting that would do so at t if it were not
// rounded.
func (l *limit) roundedEnd(key string, t int64) int64 {
	switch k := l.kind.(type) {
	case *slidingLimit:
		return k.timedOf(key).rounding.apply(t-k.memory(0)) + k.memory(0)
	case *bucketLimit:
		return k.bucket(key).out.rounding.apply(t)
	}
	return t
}
