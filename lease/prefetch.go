package lease

import (
	"time"

	"github.com/leased-io/leased/budget"
)

// This file decides how many credits a holder leases ahead of its callers. A prefetched credit
// saves a round trip, but no other process can use it before a recall. So the holder keeps only the
// largest of three amounts:
//
//   - forecast: its own callers will soon spend them, and the account can afford that.
//   - standby: non-blocking callers keep coming, and they cannot wait for a round trip.
//   - burst reserve: the account has so much that other processes will not miss them.

const (
	// forecastOffers is for how many callers the holder's share must suffice to lease a forecast.
	forecastOffers = 4
	// All holders together lease at most a forecastShares-th of a limit ahead of blocking callers, who
	// may move to another process at any time.
	forecastShares = 8
	// Blocking callers of a key with room for fewer than smallKeyOffers requests get no forecast from
	// its last half, so that a burst of the whole limit needs no recall.
	smallKeyOffers = 4096
	// maxAheadOffers is for how many blocking callers MaxAhead must suffice to lease any credit ahead.
	maxAheadOffers = 16

	// A holder expects further non-blocking callers for one period after the last one, within
	// IdleAfter..maxStandby, or for gapsToIdle of their usual gaps up to standbyLeases periods.
	maxStandby    = time.Minute
	standbyLeases = 256
	// The period is extended by one retryMargin-th, for a denied caller that retries when told to.
	retryMargin = 16
)

// ahead returns how many credits the limit should have beyond those that callers wait for.
func (l *limitState) ahead(now Reading, rtt time.Duration) budget.Credits {
	switch {
	case l.limit.Blocked:
		return 0
	case l.yields(now):
		return l.standbyAfterRecall(now, rtt)
	case l.paced:
		return l.pacedAhead(now, rtt)
	}
	n := max(l.forecast(now, rtt), l.standby(now, rtt), l.usualBurst(now), l.burstReserve(now))
	return min(n, l.ceiling, l.maxAhead(now))
}

// lowWater returns the low-water mark: with fewer live credits the holder asks for more, before
// callers miss them. It is at most ahead.
func (l *limitState) lowWater(now Reading, rtt time.Duration) budget.Credits {
	switch {
	case l.limit.Blocked || l.strict:
		return 0
	case l.yields(now) || l.paced:
		return l.ahead(now, rtt)
	}
	forecast := min(l.forecast(now, rtt), l.share(now))
	// A refill of the forecast must arrive in time, also if a quarter lasts less than a round trip.
	refillAt := max(forecast/4, min(forecast, l.policy.demand.expected(2*rtt)))
	n := max(refillAt, l.standby(now, rtt), l.usualBurst(now), l.reserveLowWater(now))
	most := l.maxAhead(now) // the mark is half of that, but not less than one request
	return min(n, l.ceiling, most, max((most+1)/2, l.policy.demand.unit))
}

// forecast returns how many credits the holder's callers will spend soon, or 0 if leasing them
// ahead does not pay.
func (l *limitState) forecast(now Reading, rtt time.Duration) budget.Credits {
	d := &l.policy.demand
	if l.strict || l.concurrent || !l.busy(now) || l.share(now)/forecastOffers < d.mean() {
		return 0
	}
	n := d.expected(l.lookahead(now, rtt))
	switch {
	case l.expectsNonBlocking(now.Mono):
		return n
	case !l.policy.unkeyed && l.bound()/smallKeyOffers < d.mean() && !l.isHalfUnused(now):
		return 0
	}
	return min(n, max(l.bound()/forecastShares/l.holders(), forecastOffers*d.mean()))
}

// standby returns how many credits non-blocking callers need at hand: for the next one, and for
// those that are likely to come before the replacement arrives.
func (l *limitState) standby(now Reading, rtt time.Duration) budget.Credits {
	if !l.expectsNonBlocking(now.Mono) {
		return 0
	}
	d := &l.policy.demand
	unit := max(1, d.unit)
	if l.strict || l.idle(now) || d.gap == 0 || d.gap > 32*rtt {
		return unit
	}
	return unit + d.expected(2*rtt)
}

// standbyEnds returns until when non-blocking callers are expected, as a Reading.Mono.
func (l *limitState) standbyEnds() int64 {
	least := min(max(l.maxTTL+l.maxTTL/retryMargin, IdleAfter), maxStandby+maxStandby/retryMargin)
	if l.concurrent { // an idle slot is always missed by others
		least = IdleAfter
	}
	usual := gapsToIdle * l.policy.demand.gap
	if usual/standbyLeases > l.maxTTL {
		usual = standbyLeases * l.maxTTL
	}
	return after(l.policy.lastNonBlocking, max(least, usual))
}

// MaxAhead returns how many credits of a key's limit a holder may lease ahead. A killed process
// leaves them charged, so they are at most 0.1 % of a limit of an hour or longer.
func MaxAhead(l budget.Limit) budget.Credits {
	if l.Per < time.Hour || l.Concurrent() {
		return budget.MaxAmount
	}
	return l.Amount / 1000
}

// maxAhead is MaxAhead for the holder's account. A limit that is too small for a forecast keeps the
// credits of one non-blocking caller.
func (l *limitState) maxAhead(now Reading) budget.Credits {
	n, unit := MaxAhead(l.limit), max(1, l.policy.demand.unit)
	switch {
	case l.policy.unkeyed:
		return budget.MaxAmount
	case l.expectsNonBlocking(now.Mono) || l.policy.inGrace(now):
		return max(n, unit)
	case n/maxAheadOffers < unit:
		return 0
	}
	return n
}

// refillPays reports whether the rest of the window is long enough for credits to arrive and to
// find a caller. Returning them takes returnLead.
func (l *limitState) refillPays(now Reading, rtt, returnLead time.Duration) bool {
	d := &l.policy.demand
	left, gap := l.windowLeft(now), max(d.gap, elapsed(d.last, now.Mono))
	if l.policy.bursts.largest() > busyOffers*d.unit { // a whole burst may come at any time
		gap = 0
	} else if l.burstReserve(now) > 0 {
		gap = min(gap, time.Second)
	}
	return left == 0 || left >= max(2*rtt, gap/16) && (!l.keepsCharge || left > 2*returnLead)
}

// excess returns how many of the live credits to give back, which may be negative. What was leased
// ahead stays while callers come, so that a dip in demand costs no request: keepsAhead says so.
func (l *limitState) excess(
	now Reading, live budget.Credits, rtt time.Duration,
) (extra budget.Credits, keepsAhead bool) {
	unit, nonBlocking := l.policy.demand.unit, l.expectsNonBlocking(now.Mono)
	extra = live - max(l.ahead(now, rtt), l.idleSlots(now))
	// A lease goes back whole, so trimming the reserve would leave none for a round trip.
	if extra > 0 && nonBlocking && l.usualBurst(now) > unit && live <= l.maxSpare(now) {
		extra = 0
	}
	prefetched := l.policy.stocked && !l.denial.stands(now)
	active := !l.idle(now) || extra <= unit && nonBlocking
	if l.concurrent || !active || !prefetched && !nonBlocking {
		return extra, false
	}
	if extra = min(extra, l.refunded); extra < unit {
		extra = 0
	}
	return extra, true
}
