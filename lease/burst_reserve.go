package lease

import (
	"time"

	"github.com/leased-io/leased/budget"
)

// This file sizes the burst reserve: the spare credits for a burst of non-blocking callers that the
// holder has not seen before. A crash loses them, so long limits get less. ADR 0034 has the bounds.

const (
	// All holders together reserve a reserveShares-th of a limit. Of a long limit, a new holder
	// reserves only a youngShares-th, and then an ageShares-th of what accrues while it runs.
	reserveShares, youngShares, ageShares = 64, 4096, 16
	// Until an unusedShares-th of the limit is used, a new holder may reserve smallBurst credits or a
	// freshShares-th. So a crash loop soon stops wasting that much.
	unusedShares, smallBurst, freshShares = 16, 32, 256
	// minReserve is the floor of a reserve while it is at most a freshShares-th of what is left.
	minReserve = 16
	// Where non-blocking callers are likely, a small limit reserves up to largeBurst credits.
	largeBurst = 128
	// idleGap is the least time between two renewals of an account's idle holders: see spareEnds.
	idleGap = 250 * time.Millisecond
)

// burstReserve returns the size of the burst reserve, which is 0 unless credits are plentiful.
func (p *leasePolicy) burstReserve(v limitView) budget.Credits {
	if p.idleRenewals == 0 || !v.mayReserve() || p.recalled && !v.isFull() ||
		v.now.Mono >= p.spareEnds(v) {
		return 0
	}
	bound, left, short := v.bound(), v.unleased()+v.live(), v.maxTTL() < spareTTL
	if v.isFull() || left > bound {
		left = bound
	}
	age := max(0, elapsed(p.graceEnds, v.now.Mono))
	if left < bound/2 || short && !p.unused && !p.sawNonBlocking && age/spareLeases > v.maxTTL() {
		return 0
	}
	n := max(bound/youngShares, v.accrues(time.Second+age/ageShares))
	if left >= bound-bound/unusedShares {
		n = max(n, smallBurst, bound/freshShares)
	}
	holders, most := v.peakHolders(), bound/spareShares
	n = min(n, bound/reserveShares) / holders
	// The holders include closed sessions, so the usage also bounds what the others can hold.
	held := holders * minReserve
	if !v.isFull() {
		held = min(held, bound-left)
	}
	if left/freshShares >= minReserve && held <= bound/burstShares {
		n = max(n, minReserve)
	}
	if holders == 1 && v.burst() > 0 { // a token bucket soon refills what a crash loses
		most = bound
	}
	if p.sawNonBlocking || holders == 1 && (short || p.unused && !p.inGrace(v)) {
		n = max(n, min(most, largeBurst, v.accrues(time.Minute))/max(1, holders*holders/2))
	}
	// The leader recalls spare credits when less than a quarter of the limit is left.
	n = min(n, left-(bound+spareShares-1)/spareShares)
	if n < 2 || n < 2*p.demand.mean() && !p.idle(v) { // after a pause, the next cost is unknown
		return 0
	}
	return n
}

// reserveLowWater returns the low-water mark of the burst reserve. While callers come it is a
// quarter, as for the forecast, so that the reserve adds no requests.
func (p *leasePolicy) reserveLowWater(v limitView) budget.Credits {
	n := p.burstReserve(v)
	if n > 0 && p.idle(v) {
		return n - n/4
	}
	return n / 4
}
