package lease

import (
	"math"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
)

// This file sizes the burst reserve: the spare credits for a burst of non-blocking callers. It
// covers the bursts that the holder has seen and, without keys, a larger one. A crash loses the
// reserve, so long limits get less. ADR 0034 has the bounds.

const (
	// spareShares: all holders together keep at most a spareShares-th of a limit for usual bursts.
	spareShares = 4
	// All holders together reserve a reserveShares-th of a limit. Of a long limit, a new holder
	// reserves only a youngShares-th, and then an ageShares-th of what accrues while it runs.
	reserveShares, youngShares, ageShares = 64, 4096, 16
	// Until an unusedShares-th of the limit is used, a new holder may reserve smallBurst credits or a
	// freshShares-th. So a crash loop soon stops wasting that much.
	unusedShares, smallBurst, freshShares = 16, 32, 256
	// minReserve is the floor of a reserve while it is at most a freshShares-th of what is left, and
	// all such reserves are at most a minReserveShares-th of the limit.
	minReserve, minReserveShares = 16, 8
	// Where non-blocking callers are likely, a small limit reserves up to largeBurst credits.
	largeBurst = 128

	// A holder without callers renews its spare credits for spareLeases leases, or for ever if each
	// lasts spareTTL, so that it causes next to no traffic.
	spareLeases = 8
	spareTTL    = 30 * time.Second
	// idleGap is the least time between two renewals of an account's idle holders: see spareEnds.
	idleGap = 250 * time.Millisecond
)

// mayKeepSpare reports whether the limit may hold credits that no caller is expected to spend.
func (l *limitState) mayKeepSpare(now Reading) bool {
	return !l.strict && !l.concurrent && !l.limit.Blocked && !l.reserves && now.Mono < l.spareEnds()
}

// spareEnds returns until when a limit without callers renews spare credits, as a Reading.Mono.
func (l *limitState) spareEnds() int64 {
	if l.maxTTL >= spareTTL {
		return math.MaxInt64
	}
	leases := time.Duration(spareLeases)
	if n := l.peakHolders(); l.maxTTL/idleGap >= time.Duration(n) && l.bound()/n >= 2*spareShares {
		leases = max(leases, time.Duration(l.policy.idleRenewals))
	}
	return after(l.policy.demand.last, leases*l.maxTTL)
}

// awaitsBurst reports whether the next caller may be a non-blocking one, however late it comes.
func (l *limitState) awaitsBurst(now Reading) bool {
	p := &l.policy
	return (p.unused || l.expectsNonBlocking(p.demand.last)) && l.mayKeepSpare(now) &&
		elapsed(p.demand.last, now.Mono) < p.readyFor
}

// usualBurst returns the reserve for a burst like the recent ones: at least one request, or 0.
func (l *limitState) usualBurst(now Reading) budget.Credits {
	p, unit := &l.policy, max(1, l.policy.demand.unit)
	switch {
	case p.inGrace(now) && !l.limit.Blocked:
		return 1
	case !l.awaitsBurst(now) || l.denial.stands(now) || l.maxSpare(now) < unit:
		return 0
	}
	return min(max(unit, p.bursts.largest()), l.maxSpare(now))
}

// maxSpare returns the holder's part of the spare credits that the account can afford.
func (l *limitState) maxSpare(now Reading) budget.Credits {
	if !l.isHalfUnused(now) {
		return 0
	}
	return l.bound() / spareShares / l.holders()
}

// burstReserve returns the reserve for an unforeseen burst, which is 0 unless credits are
// plentiful.
func (l *limitState) burstReserve(now Reading) budget.Credits {
	p := &l.policy
	if p.idleRenewals == 0 || !l.mayKeepSpare(now) || !l.balance.known || l.denial.stands(now) ||
		l.stock != nil || l.parts != nil || l.limit.Metric == money.Metric {
		return 0
	}
	bound, left, short := l.bound(), l.unleased(now)+l.live, l.maxTTL < spareTTL
	if l.balance.isFull(now) || left > bound {
		left = bound
	}
	age := max(0, elapsed(p.graceEnds, now.Mono))
	if left < bound/2 || short && !p.unused && !p.sawNonBlocking && age/spareLeases > l.maxTTL {
		return 0
	}
	n := max(bound/youngShares, l.accrues(time.Second+age/ageShares))
	if left >= bound-bound/unusedShares {
		n = max(n, smallBurst, bound/freshShares)
	}
	holders, most := l.peakHolders(), bound/spareShares
	n = min(n, bound/reserveShares) / holders
	// The holders include closed sessions, so the usage also bounds what the others can hold.
	held := holders * minReserve
	if !l.balance.isFull(now) {
		held = min(held, bound-left)
	}
	if left/freshShares >= minReserve && held <= bound/minReserveShares {
		n = max(n, minReserve)
	}
	if holders == 1 && l.limit.Burst > 0 { // a token bucket soon refills what a crash loses
		most = bound
	}
	if p.sawNonBlocking || holders == 1 && (short || p.unused && !p.inGrace(now)) {
		n = max(n, min(most, largeBurst, l.accrues(time.Minute))/max(1, holders*holders/2))
	}
	n = min(n, left-(bound+spareShares-1)/spareShares)  // a process that starts needs no recall
	if n < 2 || n < 2*p.demand.mean() && !l.idle(now) { // after a pause, the next cost is unknown
		return 0
	}
	return n
}

// hasSoleReserve reports whether the reserve is one that only a sole holder may have. The leader
// recalls it as soon as another process uses the account.
func (l *limitState) hasSoleReserve(now Reading) bool {
	return l.burstReserve(now) > l.bound()/spareShares
}

// reserveLowWater returns the low-water mark of the burst reserve. While callers come it is a
// quarter, as for the forecast, so that the reserve adds no requests.
func (l *limitState) reserveLowWater(now Reading) budget.Credits {
	n := l.burstReserve(now)
	if n > 0 && l.idle(now) {
		return n - n/4
	}
	return n / 4
}

// burstSpan is the time within which callers count as coming at once. burstWeight smooths the usual
// burst: a smaller one counts for one burstWeight-th.
const (
	burstSpan   = MinHorizon
	burstWeight = 8
)

// bursts estimates how many credits callers want at once.
type bursts struct {
	peak  budget.Credits // of the usual burst, without the latest one
	size  budget.Credits // of the latest burst, so far
	began int64          // Reading.Mono of its first offer
}

// record counts n credits that were offered at the monotonic reading now.
func (b *bursts) record(now int64, n budget.Credits) {
	if b.size > 0 && elapsed(b.began, now) >= burstSpan {
		b.peak = max(b.size, b.peak-(b.peak-b.size+burstWeight-1)/burstWeight)
		b.size = 0
	}
	if b.size == 0 {
		b.began = now
	}
	b.size = min(b.size+n, budget.MaxAmount)
}

func (b *bursts) largest() budget.Credits { return max(b.peak, b.size) }
