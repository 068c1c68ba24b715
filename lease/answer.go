package lease

import (
	"time"

	"github.com/leased-io/leased/budget"
)

// UnknownBudgetRetry is how long the holder waits before it asks again for a budget that does not
// exist, so that it goes on when the budget is created again. It also waits so long after an answer
// that makes no sense.
const UnknownBudgetRetry = time.Second

// applyAnswer acts on the answer that closed the request. It trusts nothing in it. What makes no
// sense is ignored, and the holder pauses, so that it does not get the same answer again at once.
func (h *Holder) applyAnswer(now Reading, a attempt, answer Answer) {
	valid := true
	h.startGrace(now)
	h.denialUnseen = false
	h.acceptParts(a, answer)
	switch answer.Outcome {
	case Granted:
		h.acceptBalances(now, a.start, answer)
		valid = h.acceptGrants(now, a, answer)
		h.updateReported(answer.Grants)
		h.clearMiss()
		h.forgetAnsweredAfter(answer.Grants)
		h.acceptDenial(now, answer.Denial, answer.Turn) // of an ask without a need, if any
	case Denied:
		h.rec.denied(a)
		h.acceptBalances(now, a.start, answer)
		if valid = h.acceptDenial(now, answer.Denial, answer.Turn); valid {
			h.deniedBy = answer.Denial.Limit
			ask, _ := h.request.askOf(h.deniedBy)
			h.deniedCost = max(1, ask.Need)
			h.noteDenied(h.asked)
			h.denialUnseen = h.request.forHead && h.missedWaits
			h.clearMiss()
			h.heartbeatDenied(answer.Denial.Limit)
		}
	case TooLarge:
		valid = h.acceptCeiling(answer.Limit)
		h.clearMiss()
	case Changed:
		if valid = validTerms(answer.Limits, answer.Levels, answer.Rules); valid {
			h.revision, h.rules, h.lives = answer.Revision, answer.Rules, answer.Lives
			h.limitsKnown = true
			h.setLimits(answer.Limits, answer.Levels)
		}
	case UnknownBudget:
		// The leases are good until they end, but whoever deleted the budget wants them unused.
		for i := range h.states {
			h.endLife(&h.states[i])
		}
		if len(h.reports) == 0 && now.Mono < h.partsDueAt(now) {
			h.request.pause(now, UnknownBudgetRetry)
		}
		h.state = NoBudget
		return
	case UnknownSession:
		h.endAll()
		h.state = Lost
		return
	case Stale:
		// The request had no effect. If callers still need credits, Poll asks under the next Seq.
	default:
		valid = false
	}
	if !valid {
		h.request.pause(now, UnknownBudgetRetry)
		return
	}
	h.state = 0
	if h.optsIn {
		h.reviewStocks(now)
	}
}

// acceptGrants adds at most one lease for each ask. It reports whether the answer had one, or there
// was no ask. It gives each lease a life from the send of the attempt that was answered (R6, R7).
func (h *Holder) acceptGrants(now Reading, a attempt, answer Answer) bool {
	drift := max(h.driftPPM, answer.DriftPPM)
	accepted := 0
	for _, ask := range h.request.asks {
		g, ok := grantFor(answer.Grants, ask.Limit)
		if !ok || h.holdsLease(g.Lease) || g.Amount < ask.Keep ||
			h.states[g.Limit].concurrent && g.Amount > budget.MaxSlotHolders {
			continue
		}
		accepted++
		h.acceptGrant(now, a, ask, g, drift)
	}
	return accepted > 0 || len(h.request.asks) == 0
}

// acceptGrant adds the lease that was granted for an ask.
func (h *Holder) acceptGrant(now Reading, a attempt, ask Ask, g Grant, driftPPM int64) {
	l := &h.states[g.Limit]
	timed, most := g.Timed && l.timed, l.span
	if timed {
		most = l.maxTTL
	}
	ttl := min(max(0, g.TTL), most)
	life := Life(ttl, driftPPM)
	d := heldLease{
		id: g.Lease, window: g.Window, left: g.Amount, ttl: ttl, life: life, end: a.start.plus(life),
		timed: timed, refundsLate: l.limit.TrailingWindows() > 0,
		// An aligned window outlasts its leases, and takes back a burst reserve after a stall.
		returnsLate: l.keepsCharge && !l.timed && !l.concurrent && l.policy.idleRenewals > 0 &&
			l.stock == nil,
	}
	if l.stock != nil && (!l.timed || l.limit.Refills()) {
		l.boundStockLease(&d, a.start, g.TTL, driftPPM)
		ttl = max(ttl, d.ttl)
	}
	l.startTicking(&d, a.start, driftPPM, h.request.rtt)
	h.rec.accepted(a, g, d.life)
	l.leased, l.exchanged.granted = true, g.Amount
	l.tally.Accepted += g.Amount
	if l.concurrent {
		l.renewSlots(now, d, ask.Lease, &h.rec)
	} else if !l.addLease(now, d, a.start.plus(ttl), &h.rec) {
		// Wait for the next window, or rarely try a limit whose longest lease expires in transit.
		wait := l.windowLeft(now)
		if timed && ask.TTL >= l.maxTTL {
			wait = l.maxTTL / 4
		}
		if timed || wait > 0 || ttl == 0 { // otherwise the next window has begun
			h.request.pause(now, min(max(minWake, wait), UnknownBudgetRetry))
		}
	}
	if fresh := g.Amount - ask.Keep; fresh > 0 {
		l.policy.stocked = fresh > max(ask.Need, l.policy.askedBacklog)
		l.parked = l.concurrent && !h.request.forHead && l.expectsNonBlocking(now.Mono)
		l.denial.granted(now, fresh)
		h.noteQueued(false)
		if fresh < ask.Want && l.balance.left <= 0 && !l.denial.set {
			l.pauseRefill(now)
		}
	}
	l.refuseOwing(now)
}

// boundStockLease sets the life of a new lease of a fixed window or a token bucket, which was
// granted for ttl from start (R6, R7). A partitioned holder stops using it after stockLife.
// The cluster takes back the rest for as long as the window, or the bucket's lease, lasts.
func (l *limitState) boundStockLease(d *heldLease, start Reading, ttl time.Duration, drift int64) {
	if l.timed {
		d.returnsLate = d.ttl > l.stockLife()
	} else {
		d.ttl = min(max(0, ttl), l.stockLife())
		d.refundsLate = d.ttl < ttl || after(start.Mono, d.ttl) < l.balance.resetAt && l.keepsCharge
	}
	d.life = Life(min(d.ttl, l.stockLife()), drift)
	d.end = start.plus(d.life)
}

// grantFor returns the first grant of a limit. It returns false if there is none, or if the grant
// is malformed, or if another grant is of the same lease.
func grantFor(grants []Grant, limit int) (Grant, bool) {
	var found Grant
	for _, g := range grants {
		if g.Limit == limit {
			found = g
			break
		}
	}
	if found.Lease == 0 || found.Amount < 1 || found.Amount > budget.MaxAmount {
		return Grant{}, false
	}
	same := 0
	for _, g := range grants {
		if g.Lease == found.Lease {
			same++
		}
	}
	return found, same == 1
}

// holdsLease reports whether the holder has a live lease with that id already.
func (h *Holder) holdsLease(id ID) bool {
	_, d := h.leaseOf(id)
	return d != nil
}

// acceptCeiling remembers that a limit can never grant what the request needed of it, until the
// limits change. It reports whether the request needed anything of it.
func (h *Holder) acceptCeiling(limit int) bool {
	ask, ok := h.request.askOf(limit)
	if !ok || ask.Need < 1 {
		return false
	}
	h.states[limit].ceiling = ask.Need - 1
	return true
}

// clearMiss forgets the missed cost unless it waits, since the answer was about it.
func (h *Holder) clearMiss() {
	if !h.missedWaits {
		h.hasMissed = false
	}
}

// validTerms reports whether these can be the limits, levels and rules of a budget and of the
// budgets above it.
func validTerms(limits []budget.Limit, levels budget.Levels, rules budget.Rules) bool {
	for _, l := range limits {
		if l.Validate() != nil {
			return false
		}
	}
	return rules.Validate() == nil && levels.Validate(limits) == nil &&
		len(limits) <= budget.MaxLimits && (len(limits) > 0 || len(rules.Unlimited) > 0)
}
