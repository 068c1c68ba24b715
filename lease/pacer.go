package lease

import (
	"time"

	"github.com/leased-io/leased/budget"
)

// This file enforces the burst of a paced token bucket (budget.Limit.Paced) within one holder. An
// admission still needs leased credits, so the fleet's bound does not depend on it.

const (
	// maxPacingLag is how much of a late timer's delay the queued callers make up for. Without it,
	// each delay would lower the rate.
	maxPacingLag = 5 * time.Millisecond
	// pacingSlack is how long beyond two round trips a holder leases ahead of its pacer.
	pacingSlack = 10 * time.Millisecond
)

// pacer is a local token bucket, implemented with the generic cell rate algorithm (GCRA). Its times
// are those of Reading.Mono. The zero value is full.
type pacer struct {
	used   bool
	fullAt int64
	// batch counts the latest credits, at most a burst, whose refill time was rounded up as one sum.
	// Rounding each admission would deny the last one of a burst that arrives at one instant.
	batch budget.Credits
}

// delay returns the time from now until the bucket l has n credits. It is negative if the bucket
// has had them for some time.
func (p *pacer) delay(l *budget.Limit, now int64, n budget.Credits) time.Duration {
	if !p.used {
		return 0
	}
	return max(elapsed(now, p.fullAt), -budget.MaxPer) - l.RefillTime(max(0, l.Burst-n))
}

// take spends n credits at an instant at which delay is not positive.
func (p *pacer) take(l *budget.Limit, at int64, n budget.Credits) {
	var charged time.Duration
	if p.used && at < p.fullAt {
		if at = p.fullAt; p.batch+n <= l.Burst {
			charged, n = l.RefillTime(p.batch), p.batch+n
		}
	}
	p.used, p.batch, p.fullAt = true, n, after(at, l.RefillTime(n)-charged)
}

// refund reverses the latest take of n credits.
func (p *pacer) refund(l *budget.Limit, n budget.Credits) {
	p.batch = max(0, p.batch-n)
	p.fullAt -= int64(l.RefillTime(p.batch+n) - l.RefillTime(p.batch))
}

// available returns how many credits can be spent from now until the end of a horizon.
func (p *pacer) available(l *budget.Limit, now int64, horizon time.Duration) budget.Credits {
	fill := l.RefillTime(l.Burst)
	refilled := horizon + fill - max(0, p.delay(l, now, l.Burst))
	n := mulDiv(uint64(max(0, refilled)), uint64(l.Burst), uint64(max(1, fill)))
	if n < uint64(l.Burst) && p.delay(l, now, budget.Credits(n+1)) <= horizon {
		n++ // refill times are rounded up, so the quotient can fall just short
	}
	return budget.Credits(min(n, uint64(budget.MaxAmount)))
}

// pacing is the part of a Holder that only paced limits use.
type pacing struct {
	paced bool // some limit is
	// deniedByPacer says that the last refusal came from the pacer of the limit Holder.deniedBy.
	deniedByPacer bool
	// onTimer says that the queue has lacked no credits since its head last waited for a pacer.
	onTimer bool
	// lastPaced is the serial of the latest admission if that was a reservation, and otherwise 0.
	lastPaced uint64
}

// pacingDelay returns the longest pacer.delay for a cost, at least -maxPacingLag, and its limit.
func (h *Holder) pacingDelay(now Reading, cost Cost) (delay time.Duration, limit int) {
	delay = -maxPacingLag
	for i, n := range cost {
		if l := &h.states[i]; l.paced && n > 0 {
			if d := l.pacer.delay(&l.limit, now.Mono, n); d > delay {
				delay, limit = d, i
			}
		}
	}
	return delay, limit
}

// pace charges a cost to the pacers, and reports whether it did. It does not if the cost is early,
// or if the leases are short of it.
func (h *Holder) pace(now Reading, cost Cost, c Caller, short bool) bool {
	delay, _ := h.pacingDelay(now, cost)
	if short || delay > 0 {
		h.onTimer = !short && c == Head
		return false
	}
	at := now.Mono
	if c == Head && h.onTimer { // the admission counts from when it was due
		at = min(at, max(at+int64(delay), h.since))
	}
	for i, n := range cost {
		if l := &h.states[i]; l.paced && n > 0 {
			l.pacer.take(&l.limit, at, n)
			l.arrivals.take(&l.limit, h.arrival(at, c), n)
		}
	}
	if h.lastPaced = 0; h.reserving != nil {
		h.lastPaced = h.reserving.serial
	}
	return true
}

// RefundPacing gives the pacers back the cost of an open reservation whose work never starts. It
// does nothing after a later admission, which the next one must keep its distance from.
func (h *Holder) RefundPacing(r *Reservation) {
	if h.lastPaced == 0 || h.lastPaced != r.serial {
		return
	}
	h.lastPaced, h.onTimer = 0, false
	for i := range h.states {
		if l := &h.states[i]; l.paced {
			l.pacer.refund(&l.limit, r.reserved(i))
			l.arrivals.refund(&l.limit, r.reserved(i))
		}
	}
}

// PacersFull reports whether every pacer has its whole burst, as those of a new holder do.
func (h *Holder) PacersFull(now Reading) bool {
	for i := range h.states {
		if l := &h.states[i]; l.paced && l.pacer.delay(&l.limit, now.Mono, l.limit.Burst) > 0 {
			return false
		}
	}
	return true
}

// arrival returns when a caller that only waits for a decision has arrived, and otherwise now.
func (h *Holder) arrival(now int64, c Caller) int64 {
	if c == Head && h.until == 0 {
		return min(now, h.since)
	}
	return now
}

// pacerRefuses reports whether a cost is early. If so, it records the pacer as the cause, unless a
// cached denial of the limit denied, which is -1 for none, ends later.
func (h *Holder) pacerRefuses(now Reading, cost Cost, c Caller, denied int) bool {
	delay, i := h.pacingDelay(now, cost)
	if delay <= 0 || denied >= 0 && (h.states[denied].limit.Blocked ||
		h.states[denied].retryAt(cost[denied]) >= after(now.Mono, delay)) {
		return false
	}
	if l := &h.states[i]; c != NonBlocking &&
		l.arrivals.delay(&l.limit, h.arrival(now.Mono, c), cost[i]) <= 0 {
		return false // it is early only because a round trip delayed the caller before it
	}
	h.deniedBy, h.deniedCost, h.deniedByPacer = i, cost[i], true
	return true
}

// PacingDelay returns how long the head of the limiter's queue must wait for its turn on a paced
// limit, or 0. The limiter should offer it again then, even if a request is outstanding.
func (h *Holder) PacingDelay(now Reading) time.Duration {
	if !h.paced || !h.missedWaits {
		return 0
	}
	delay, _ := h.pacingDelay(now, h.missed)
	if h.onTimer { // its turn may have come since it was offered
		return max(1, delay)
	}
	return max(0, delay)
}

// pacingHorizon returns how long before its turn a credit is requested. A credit that is leased
// sooner keeps the bucket from refilling, and other holders from using it.
func (h *Holder) pacingHorizon() time.Duration { return 2*h.request.rtt.Smoothed + pacingSlack }

// maxHeld returns the most credits of a limit that are worth holding.
func (h *Holder) maxHeld(now Reading, l *limitState) budget.Credits {
	if !l.paced {
		return l.ceiling
	}
	n := l.pacer.available(&l.limit, now.Mono, h.pacingHorizon())
	return min(l.bound(), max(n, l.standby(now, h.request.rtt.Smoothed)))
}

// pacedTTL adjusts the TTL of a lease so that it lasts until the turns of its callers.
func (h *Holder) pacedTTL(l *limitState, ttl time.Duration) time.Duration {
	if l.paced && l.reserves {
		// Reserved credits occupy the bucket until the lease ends. A bucket of two credits keeps its
		// rate if that takes less than half of its fill time.
		ttl = max(h.request.rtt.Timeout(), l.maxTTL*3/8-h.pacingHorizon())
	}
	return min(ttl+h.pacingHorizon(), l.maxTTL)
}

// pacedAhead is ahead for a paced limit: the credits for the callers of the next round trips.
func (l *limitState) pacedAhead(now Reading, rtt time.Duration) budget.Credits {
	n := max(l.standby(now, rtt), min(max(l.usualBurst(now), l.burstReserve(now)), l.limit.Burst))
	d, horizon := &l.policy.demand, 2*rtt+pacingSlack
	gap := max(1, d.gap, l.limit.RefillTime(d.unit)) // callers are admitted no faster than the rate
	if !l.strict && l.tally.Spent > d.unit && max(gap, elapsed(d.last, now.Mono)) <= horizon {
		expected := mulDiv(uint64(d.unit), uint64(horizon+gap), uint64(gap))
		n = max(n, budget.Credits(min(expected, uint64(l.bound()))))
	}
	return min(n, l.bound())
}
