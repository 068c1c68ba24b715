package lease

import (
	"math"
	"time"

	"github.com/leased-io/leased/budget"
)

// This file decides how long a lease should last, and what happens to its credits when it ends.

const (
	// A lease that ends with its window is lost early by the margin that covers clock drift: with
	// 5,000 ppm, 0.6 s of 60 s. A renewal returns it shortly before that and asks for as much again,
	// with the margin of the little time that is left. It is sent when one leadFraction-th of the
	// life remains, or two round trips if that is longer.
	leadFraction = 10
	// A margin is worth a renewal if it is longer than worthRTTs round trips and than worthLeast.
	worthRTTs  = 4
	worthLeast = time.Millisecond
	// Non-blocking callers are rejected during the margin, whereas others are only delayed. So a
	// margin counts rejectionWeight times for them, if there are denseOffers per horizon.
	rejectionWeight = 32
	denseOffers     = 32
	// leastLead is the least time before its end at which a lease's remaining credits are returned.
	leastLead = 2 * time.Millisecond
	// soleCreditTTL is the shortest lease of a bucket's only credit. If that expired in a slow
	// response, callers would lose a whole refill.
	soleCreditTTL = 50 * time.Millisecond
)

// leaseTTL returns Ask.TTL. Credits count against the limit until their lease ends, so a lease for
// a waiting caller just outlasts the round trip. One that is held lasts as long as it can, and the
// holder reports when it was spent.
func (h *Holder) leaseTTL(l *limitState, need budget.Credits, held bool) time.Duration {
	ttl := stretch(h.request.rtt.Timeout(), h.driftPPM)
	if l.limit.Refills() {
		// A bucket does not take back a lease that expired in transit, whereas a longer one only costs
		// it refill while it is nearly full.
		ttl = max(ttl, l.maxTTL/512*time.Duration(min(l.bound(), 8)))
		if l.bound() == 1 && !l.reserves {
			ttl = max(ttl, soleCreditTTL)
			if l.maxTTL < 100*soleCreditTTL { // that would cost over 1 % of the rate
				ttl = max(ttl, l.maxTTL/8) // long enough that a report of its use ends the charge
			}
		}
	} else if l.timed {
		ttl = max(ttl, l.maxTTL/1024)
	}
	switch {
	case !l.timed:
	case h.request.rtt.Smoothed == 0 && !held && !l.reserves:
		ttl = max(ttl, l.maxTTL/16)
	case l.reserves && l.limit.Refills():
		// A refund needs a live lease. Meanwhile the rest of the bucket must have room to refill.
		ttl = max(2*ttl, l.maxTTL/16, l.limit.RefillTime(max(0, l.bound()-need)))
	case l.policy.graceEnds == math.MaxInt64 && l.tick() >= openingGrace:
		// The first lease is short, since the process may exit without reporting when it spent it.
		ttl += min(l.tick(), time.Second)
	case held:
		ttl = max(ttl, KeepAlive)
	}
	return max(1, min(ttl+l.transit, l.maxTTL))
}

// returnLead returns how long before the end of a lease a return must be sent to arrive in time.
func (h *Holder) returnLead() time.Duration { return max(leastLead, 2*h.request.rtt.Smoothed) }

// returnLeadOf returns how long before its end a lease is returned, or 0 for never. A burst
// reserve goes back early enough for a late timer, and is leased again for a long drift margin.
func (h *Holder) returnLeadOf(now Reading, l *limitState, d *heldLease) time.Duration {
	if l.policy.idleRenewals > 0 && (l.keepsCharge || d.ttl-d.life > idleGap) &&
		!l.busy(now) && l.burstReserve(now) > 0 {
		return max(h.returnLead(), min(d.life/16, idleGap))
	}
	if l.keepsCharge {
		return h.returnLead()
	}
	return 0
}

// planExpiring plans to return or renew the leases of limit i that are about to end, and reports
// whether that is worth a request of its own.
func (h *Holder) planExpiring(now Reading, i int) (due bool) {
	l, rtt := &h.states[i], h.request.rtt.Smoothed
	keep := budget.Credits(-1) // what callers will spend until the renewal has arrived
	for j := range l.leases {
		d := &l.leases[j]
		switch lead := h.returnLeadOf(now, l, d); {
		case d.returned || d.left == 0:
		case h.onTimer && h.missedWaits && d.remaining(now) > h.PacingDelay(now) &&
			(l.paced || d.left <= h.missed[i]): // the credits are about to be spent
		case lead > 0 && d.remaining(now) <= lead && (h.missedWaits || d.life > 2*lead):
			due = h.plan.giveBack(giveBack{limit: i, lease: j, n: d.left}) > 0 || due
		case l.renewalDue(now, d, rtt) && h.usesMargin(now, l, d):
			if keep < 0 {
				keep = l.keptDuringRenewal(now, rtt, d.renewalLead(rtt))
			}
			kept := min(keep, d.left)
			if keep -= kept; kept < d.left {
				g := giveBack{limit: i, lease: j, n: d.left - kept, renewed: true}
				due = h.plan.giveBack(g) > 0 || due
			}
		}
	}
	return due
}

// keptDuringRenewal returns how many credits stay on leases that are renewed lead before their
// end. Non-blocking callers get enough for a slow response.
func (l *limitState) keptDuringRenewal(now Reading, rtt, lead time.Duration) budget.Credits {
	d, span := &l.policy.demand, 2*rtt
	if l.expectsNonBlocking(now.Mono) {
		span = max(span, lead/2)
	}
	return max(d.unit, d.expected(span), l.usualBurst(now))
}

// weightedMargin returns the drift margin of a lease, weighted by its cost to callers.
func (l *limitState) weightedMargin(now Reading, d *heldLease) time.Duration {
	p := &l.policy
	if p.demand.gap <= p.demand.horizon/denseOffers && l.expectsNonBlocking(now.Mono) {
		return min(d.ttl-d.life, maxGap) * rejectionWeight
	}
	return d.ttl - d.life
}

// usesMargin reports whether callers are likely to come in the drift margin of a lease.
func (h *Holder) usesMargin(now Reading, l *limitState, d *heldLease) bool {
	return !l.strict && !l.limit.Blocked && (h.hasBacklog ||
		!l.idle(now) && l.policy.demand.gap <= 2*l.weightedMargin(now, d))
}

// renewable reports whether the lease ends with its window, its margin is worth a renewal, and it
// was not returned yet.
func (l *limitState) renewable(now Reading, d *heldLease, rtt time.Duration) bool {
	return !d.timed && !d.returned && l.weightedMargin(now, d) > max(worthRTTs*rtt, worthLeast)
}

// renewalDue reports whether it is time to renew the lease.
func (l *limitState) renewalDue(now Reading, d *heldLease, rtt time.Duration) bool {
	return d.remaining(now) <= d.renewalLead(rtt) && l.renewable(now, d, rtt)
}

// renewalLead returns how long before the end of its life the lease is renewed.
func (d *heldLease) renewalLead(rtt time.Duration) time.Duration {
	return max(2*rtt, d.life/leadFraction)
}
