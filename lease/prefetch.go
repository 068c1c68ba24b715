package lease

import (
	"cmp"
	"math"
	"time"

	"github.com/leased-io/leased/budget"
)

// This file decides how many credits a holder leases ahead of its callers. A prefetched credit
// saves a round trip, but no other process can use it. So the default is none, and there are three
// reasons for more:
//
//   - forecast: the holder's own callers will soon spend them, and the account can afford that.
//   - standby: non-blocking callers keep coming, and they cannot wait for a round trip.
//   - spare: the account has so much that other processes will not miss them.

const (
	// worthOffers is for how many callers the holder's share must suffice to lease a forecast.
	worthOffers = 2
	// forecastOffers is for how many callers MaxAhead must suffice to lease anything for them.
	forecastOffers = 16
	// sparseOffers is for how many rare non-blocking callers credits are leased at once.
	sparseOffers = 4
	// safetyParts: until a fixed window ends, the forecast for non-blocking callers covers at least a
	// safetyParts-th of the horizon. The mean demand for the rest of the window often falls short.
	safetyParts = 16
	// leastShares: the coordinator leases a leastShares-th of a limit ahead, however little is left.
	leastShares = 64
	// spareShares: all holders together keep at most a spareShares-th of a limit as spare credits.
	spareShares = 4
	// negligibleShares: a negligibleShares-th of a limit, over all holders, is not worth a request.
	negligibleShares = 128

	// A burst of blocking callers may move to another process at any time, and strand what was leased
	// ahead. So it leases ahead only from a limit with room for burstMinOffers callers, and not from
	// the last half or the last burstExactOffers callers' credits, whichever is less. A key also does
	// not lease ahead from the last spareShares-th, which the leader could not recall in time.
	burstMinOffers   = 64
	burstExactOffers = 1024
	// Several holders together lease at most a burstShares-th of a limit ahead of blocking callers,
	// or minBurstCap credits each: smaller leases cost too many requests.
	burstShares, minBurstCap = 8, 12

	// A holder without callers renews its spare credits for spareLeases leases, or for ever if each
	// lasts spareTTL, so that it causes next to no traffic.
	spareLeases = 8
	spareTTL    = 30 * time.Second
	// openingGrace is how long a new holder keeps its first credit even if credits are scarce, for a
	// program that opens a limiter in order to call it at once.
	openingGrace = 100 * time.Millisecond

	// A holder expects further non-blocking callers for one period after the last one, within
	// IdleAfter..maxStandby, or for gapsToIdle of their usual gaps up to standbyLeases periods.
	maxStandby    = time.Minute
	standbyLeases = 256
	// The period is extended by one retryMargin-th, for a denied caller that retries when told to.
	retryMargin = 16
)

// ahead returns how many credits the limit should have beyond those that callers wait for.
func (p *leasePolicy) ahead(v limitView, rtt time.Duration) budget.Credits {
	if v.blocked() {
		return 0
	}
	if p.yields(v) {
		return p.standbyAfterRecall(v, rtt)
	}
	if v.paced() {
		return p.pacedAhead(v, rtt)
	}
	n := max(p.forecast(v, rtt), p.standby(v, rtt), p.spare(v), p.burstReserve(v))
	return min(v.ceiling(), n, p.maxAhead(v))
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
func (p *leasePolicy) maxAhead(v limitView) budget.Credits {
	n, unit := v.maxAhead(), max(1, p.demand.unit)
	switch {
	case p.unkeyed:
		return budget.MaxAmount
	case p.expectsNonBlocking(v) || p.inGrace(v):
		return max(n, unit)
	case n/forecastOffers < unit:
		return 0
	}
	return n
}

// lowWater returns the low-water mark: with fewer live credits the holder asks for more, before
// callers miss them. It is at most ahead.
func (p *leasePolicy) lowWater(v limitView, rtt time.Duration) budget.Credits {
	if v.blocked() || v.strict() {
		return 0
	}
	if p.yields(v) {
		return p.standbyAfterRecall(v, rtt)
	}
	if v.paced() {
		return p.pacedAhead(v, rtt)
	}
	n := p.standby(v, rtt)
	forecast, share := p.forecast(v, rtt), v.share()
	n = max(n, min(forecast, share)/4)
	if 8*rtt > v.maxTTL() && forecast <= share && v.isHalfUnused() {
		// The forecast covers half a lease, and a quarter of that runs out within the round trip.
		n = max(n, min(forecast, p.demand.expected(2*rtt)))
	}
	if p.inGrace(v) || p.renewsSpare(v) {
		n = max(n, p.spare(v))
	}
	return min(v.ceiling(), max(n, p.reserveLowWater(v)), (p.maxAhead(v)+1)/2)
}

// refillPays reports whether the rest of the window is long enough for credits to arrive and to
// find a caller. Returning them takes returnLead.
func (p *leasePolicy) refillPays(v limitView, rtt, returnLead time.Duration) bool {
	left, gap := v.windowLeft(), max(p.demand.gap, elapsed(p.demand.last, v.now.Mono))
	if p.bursts.largest() > busyOffers*p.demand.unit { // a whole burst may come at any time
		gap = 0
	} else if p.burstReserve(v) > 0 {
		gap = min(gap, time.Second)
	}
	return left == 0 || left >= max(2*rtt, gap/16) && (!v.keepsCharge() || left > 2*returnLead)
}

// surplus returns how many of the live credits to give back, which may be negative. What was leased
// ahead stays while callers come, so that a dip in demand costs no request: keepsAhead says so.
func (p *leasePolicy) surplus(
	v limitView, live budget.Credits, rtt time.Duration,
) (extra budget.Credits, keepsAhead bool) {
	extra = live - max(p.ahead(v, rtt), p.idleSlots(v))
	// A lease goes back whole, so trimming spare credits would leave none for a round trip.
	if extra > 0 && p.expectsNonBlocking(v) && p.spare(v) > p.demand.unit && live <= p.plenty(v) {
		extra = 0
	}
	stocked := p.stocked && !v.denied() && (!p.recalled || !p.inBurst(v))
	active := !p.idle(v) || extra <= p.demand.unit && p.expectsNonBlocking(v)
	if v.concurrent() || !active || !stocked && !p.expectsNonBlocking(v) {
		return extra, false
	}
	if extra = min(extra, v.refunded()); extra < p.demand.unit {
		extra = 0
	}
	return extra, true
}

// forecast returns how many credits the holder's callers will spend soon, or 0 if leasing them
// ahead does not pay.
func (p *leasePolicy) forecast(v limitView, rtt time.Duration) budget.Credits {
	switch d := &p.demand; {
	case v.strict() || v.concurrent() || p.idle(v):
		return 0
	case p.inBurst(v):
		return p.burstForecast(v, rtt)
	case v.peakHolders() > 1 && !p.expectsNonBlocking(v) && p.busy(v) &&
		v.share() >= worthOffers*d.mean():
		// Steady traffic may need more of a short limit than a burst gets.
		most := max(minBurstCap, v.bound()/burstShares/v.peakHolders(), v.accrues(time.Minute))
		return min(d.expected(p.lookahead(v, rtt)), most)
	case !v.timed() && p.expectsNonBlocking(v): // in a fixed window, holding a credit costs nothing
		return max(d.expected(max(p.lookahead(v, rtt), d.horizon/safetyParts)), p.sparseForecast(v))
	case p.busy(v) && v.share() >= worthOffers*d.mean():
		return d.expected(p.lookahead(v, rtt))
	case p.expectsNonBlocking(v) && v.isHalfUnused():
		return p.sparseForecast(v)
	}
	return 0
}

// burstForecast is forecast for a burst of blocking callers.
func (p *leasePolicy) burstForecast(v limitView, rtt time.Duration) budget.Credits {
	d, unleased, quarter := &p.demand, v.unleased(), v.bound()/spareShares
	if p.recalled || v.bound()/burstMinOffers < d.mean() || p.ofKey && unleased <= quarter ||
		unleased/burstExactOffers < d.mean() && !v.isHalfUnused() ||
		!p.busy(v) || v.share() < worthOffers*d.mean() {
		return 0
	}
	n := d.expected(p.lookahead(v, rtt))
	if holders := v.peakHolders(); holders > 1 {
		n = min(n, max(minBurstCap, v.bound()/burstShares/holders))
	}
	if unleased > quarter { // see isRecallable
		n = min(n, aboveRecall(unleased+v.live(), quarter)/v.holders())
	}
	return n
}

// aboveRecall returns the largest lease out of left (unleased plus held credits) that keeps over a
// quarter of the limit unleased. A larger one would be recalled and leased again in a busy loop.
func aboveRecall(left, quarter budget.Credits) budget.Credits {
	return max(0, left-quarter-1)
}

// pacedAhead is ahead for a paced limit: the credits for the callers of the next round trips.
func (p *leasePolicy) pacedAhead(v limitView, rtt time.Duration) budget.Credits {
	n := max(p.standby(v, rtt), min(max(p.spare(v), p.burstReserve(v)), v.burst()))
	d, horizon := &p.demand, 2*rtt+pacingSlack
	gap := max(1, d.gap, v.refillTime(d.unit)) // callers are admitted no faster than the rate
	if !v.strict() && v.spent() > d.unit && max(gap, elapsed(d.last, v.now.Mono)) <= horizon {
		expected := mulDiv(uint64(d.unit), uint64(horizon+gap), uint64(gap))
		n = max(n, budget.Credits(min(expected, uint64(v.bound()))))
	}
	return min(n, v.bound())
}

// inBurst reports whether blocking callers have come for too short a time to count as steady.
func (p *leasePolicy) inBurst(v limitView) bool {
	return !v.concurrent() && !p.expectsNonBlocking(v) &&
		elapsed(p.activeSince, v.now.Mono) < min(v.period()/4, maxStandby)
}

// isRecallable reports whether the leader should recall what is leased ahead now, once the account
// runs low.
func (p *leasePolicy) isRecallable(v limitView, ahead budget.Credits) bool {
	return p.renewsSpare(v) && p.spare(v) > 0 || p.burstReserve(v) > 0 ||
		ahead > 0 && p.inBurst(v) && v.unleased() > v.bound()/spareShares
}

// sparseForecast returns the credits for a few callers that are expected before a lease ends. It
// matters where they are too rare for the demand of a horizon to show them.
func (p *leasePolicy) sparseForecast(v limitView) budget.Credits {
	if p.demand.gap == 0 {
		return 0
	}
	callers := cmp.Or(v.windowLeft(), v.maxTTL())/p.demand.gap + 1
	return p.demand.unit * budget.Credits(min(callers, sparseOffers))
}

// standby returns how many credits non-blocking callers need at hand: for the next one, and for
// those that are likely to come before the replacement arrives.
func (p *leasePolicy) standby(v limitView, rtt time.Duration) budget.Credits {
	if !p.expectsNonBlocking(v) {
		return 0
	}
	unit := max(1, p.demand.unit)
	if v.strict() || p.idle(v) || p.demand.gap == 0 || p.demand.gap > 32*rtt {
		return unit
	}
	return unit + p.demand.expected(2*rtt)
}

// expectsNonBlocking reports whether further non-blocking callers are expected.
func (p *leasePolicy) expectsNonBlocking(v limitView) bool {
	return p.inStandby(v, v.now.Mono)
}

// inStandby reports whether non-blocking callers are expected at a monotonic reading.
func (p *leasePolicy) inStandby(v limitView, at int64) bool {
	// The standby lasts at least IdleAfter, so the first comparison is only a shortcut.
	return p.sawNonBlocking && (at < p.lastNonBlocking+int64(IdleAfter) || at < p.standbyEnds(v))
}

// standbyEnds returns until when non-blocking callers are expected, as a Reading.Mono.
func (p *leasePolicy) standbyEnds(v limitView) int64 {
	least := min(max(v.maxTTL()+v.maxTTL()/retryMargin, IdleAfter), maxStandby+maxStandby/retryMargin)
	if v.concurrent() { // an idle slot is always missed by others
		least = IdleAfter
	}
	usual := gapsToIdle * p.demand.gap
	if usual/standbyLeases > v.maxTTL() {
		usual = standbyLeases * v.maxTTL()
	}
	return after(p.lastNonBlocking, max(least, usual))
}

// spare returns how many credits the limit keeps for a burst of callers that it cannot predict.
func (p *leasePolicy) spare(v limitView) budget.Credits {
	switch {
	case v.strict() || v.concurrent() || v.blocked() || v.reserves() ||
		elapsed(p.demand.last, v.now.Mono) >= p.readyFor:
		return 0
	case p.inGrace(v):
		return 1
	case v.denied():
		return 0
	}
	allowed := budget.Credits(0)
	if p.renewsSpare(v) {
		allowed = p.plenty(v)
	} else if p.opened {
		allowed = v.negligible()
	}
	unit := max(1, p.demand.unit)
	if allowed < unit {
		return 0
	}
	return min(max(unit, p.bursts.largest()), allowed)
}

func (p *leasePolicy) inGrace(v limitView) bool { return p.unused && v.now.Mono < p.graceEnds }

// renewsSpare reports whether spare credits are worth requests of their own: the next caller may be
// a non-blocking one. Otherwise they only come with credits that are needed.
func (p *leasePolicy) renewsSpare(v limitView) bool {
	return (p.unused || p.inStandby(v, p.demand.last)) && v.now.Mono < p.spareEnds(v)
}

// spareEnds returns until when a limit without callers renews spare credits, as a Reading.Mono.
func (p *leasePolicy) spareEnds(v limitView) int64 {
	if v.maxTTL() >= spareTTL {
		return math.MaxInt64
	}
	leases := time.Duration(spareLeases)
	if n := v.peakHolders(); v.maxTTL()/idleGap >= time.Duration(n) && v.bound()/n >= 2*spareShares {
		leases = max(leases, time.Duration(p.idleRenewals))
	}
	return after(p.demand.last, leases*v.maxTTL())
}

// plenty returns how many spare credits the holder may keep. The leader recalls them when a quarter
// of the limit is left, before they are missed.
func (p *leasePolicy) plenty(v limitView) budget.Credits {
	if p.recalled && !v.hasReset() || !v.isHalfUnused() {
		return 0
	}
	quarter := v.bound() / spareShares
	return min(quarter/v.holders(), aboveRecall(v.unleased()+v.live(), quarter))
}

// idleSlots returns how many released slots a busy limit keeps for its next callers. Others must
// always find a free slot without waiting for a recall.
func (p *leasePolicy) idleSlots(v limitView) budget.Credits {
	if !v.concurrent() || v.strict() || !p.busy(v) {
		return 0
	}
	if v.holders() == 1 {
		return max(0, v.unleased()+v.live()-(v.bound()+spareShares-1)/spareShares)
	}
	if n := p.plenty(v); n >= worthOffers*p.demand.mean() {
		return n
	}
	return 0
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
