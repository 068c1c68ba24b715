package lease

import (
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
)

// KeepAlive is how long after the last answer the holder sends a request without asks, so that its
// session is not forgotten. The coordinator remembers a session for more than twice as long.
const KeepAlive = 4 * time.Minute

// MaxReturns is the largest number of returns in one request that the coordinator takes.
const MaxReturns = 64

// plan is what the next request asks for and gives back. Its slices are reused.
type plan struct {
	asks    []Ask
	returns []giveBack
}

// giveBack is a part of a lease that the next request returns.
type giveBack struct {
	limit, lease int // indices into Holder.states and limitState.leases
	n            budget.Credits
	renewed      bool // the same request asks for as much again
}

// giveBack adds a return, unless the plan is full or has one of that lease. It returns the amount
// that was added.
func (p *plan) giveBack(g giveBack) budget.Credits {
	sameLease := func(o giveBack) bool { return o.limit == g.limit && o.lease == g.lease }
	if len(p.returns) >= MaxReturns || slices.ContainsFunc(p.returns, sameLease) {
		return 0
	}
	p.returns = append(p.returns, g)
	return g.n
}

// returning returns how many credits of a limit the plan gives back, and how many it renews.
func (p *plan) returning(limit int) (all, renewed budget.Credits) {
	for _, g := range p.returns {
		if g.limit == limit {
			all += g.n
			if g.renewed {
				renewed += g.n
			}
		}
	}
	return all, renewed
}

// planRequest plans the next request, and reports whether one is due. Each limit gives back what it
// will not use, and asks for what it then lacks. Nothing but the plan changes. The caller has ended
// the leases that are over.
func (h *Holder) planRequest(now Reading) bool {
	h.plan.asks, h.plan.returns = h.plan.asks[:0], h.plan.returns[:0]
	r := &h.request
	if h.state == Closed || h.state == Lost || r.outstanding || r.paused && now.Mono < r.resumeAt {
		return false
	}
	if h.planSlots(now) {
		return true
	}
	due := false
	for i := range h.states {
		if l := &h.states[i]; l.stock != nil && l.keepsStock(now) {
			due = h.planStockReturns(now, i) || due
		} else if !l.concurrent {
			expiring, surplus := h.planExpiring(now, i), h.planSurplus(now, i)
			due = due || expiring || surplus
		}
	}
	if !h.planDebts(now) {
		h.planAsks(now)
	}
	due = h.optsIn && h.planStocks(now) || due
	return due || len(h.plan.asks) > 0 || h.rec.session != 0 && h.needsContact(now)
}

// needsContact reports whether the session needs a request even without asks and returns.
func (h *Holder) needsContact(now Reading) bool {
	return h.holdingsAreDue(now) || len(h.reports) > 0 || h.reportsDue(now) || h.leavesQueue(now) ||
		h.keyChanged || h.notified && h.isNews(h.notifiedRevision) || h.correctionsDue(now) ||
		elapsed(h.request.answeredAt, now.Mono) >= KeepAlive || h.partsDueAt(now) <= now.Mono
}

// planSurplus plans to return the credits of limit i that others can use better, and reports
// whether there are any. A lease is returned once (R8), so a part goes back only where the return
// can keep the rest.
func (h *Holder) planSurplus(now Reading, i int) bool {
	l := &h.states[i]
	returned, _ := h.plan.returning(i)
	surplus := h.surplus(now, i, l.live-returned)
	rest := surplus
	for j := 0; j < len(l.leases) && rest > 0; j++ {
		d := &l.leases[j]
		if d.returned || d.left == 0 || d.remaining(now) <= h.request.rtt.Smoothed {
			continue
		}
		n := d.left
		if l.keepFor(d) > 0 {
			n = min(n, rest)
		}
		rest -= h.plan.giveBack(giveBack{limit: i, lease: j, n: n})
	}
	return rest < surplus
}

// surplus returns how many of the live credits of limit i the holder does not need.
func (h *Holder) surplus(now Reading, i int, live budget.Credits) budget.Credits {
	l := &h.states[i]
	switch {
	case live == 0 || l.turnIsOver(now) || h.missedWaits && h.askSuppressed(now, h.missed):
		return live // no caller can be served from them
	case h.hasBacklog || h.missedWaits:
		return 0
	case l.wanted && !l.parked, l.policy.returnsAll && !l.concurrent:
		return live
	case l.refunded > 0 && elapsed(h.request.answeredAt, now.Mono) < refundEvery:
		return 0
	}
	rtt := h.request.rtt.Smoothed
	extra, keepsAhead := l.excess(now, live, rtt)
	if keepsAhead && l.wantsStock() {
		extra = max(extra, l.excessStock(now, live, rtt))
	}
	return max(0, extra)
}

// planAsks plans to ask for what the missed cost needs. The same request asks for what else runs
// low, but without a need, so that a limit that has nothing left does not deny the others.
func (h *Holder) planAsks(now Reading) {
	if h.PacingDelay(now) > h.pacingHorizon() {
		return
	}
	missed := h.hasMissed && (h.missedWaits || !h.missIsStale(now)) &&
		h.checkCost(h.missed) == Admitted && !h.covered(h.missed) && !h.missIsWaived(now)
	unseen := h.missedWaits && h.denialUnseen // a new response would replace what the head must see
	if missed && (unseen || h.owesFirst(h.missed) || h.askSuppressed(now, h.missed)) {
		return
	}
	for i := range h.states {
		l := &h.states[i]
		returned, renewed := h.plan.returning(i)
		live := max(0, l.spendable()-returned)
		switch {
		case missed && h.missed[i] > live:
			live -= h.planRoom(i)
			h.planAsk(now, i, live, h.missed[i]-live, 0)
		case missed && l.concurrent: // an ask that keeps slots has a need
		case renewed > 0 || h.runsLow(now, i, live):
			h.planAsk(now, i, live, 0, renewed)
		}
	}
}

// planAsk plans to ask for credits of limit i, of which live stay here. The ask needs need, and
// takes back renewed credits that the request returns.
func (h *Holder) planAsk(now Reading, i int, live, need, renewed budget.Credits) {
	l, rtt := &h.states[i], h.request.rtt.Smoothed
	ahead := l.ahead(now, rtt)
	a := Ask{Limit: i, Need: min(need, l.ceiling), Spare: l.hasSoleReserve(now)}
	standby := l.standby(now, rtt)
	a.Standby = !h.missedWaits &&
		(need > 0 || live == 0 && standby > 0 && !l.idle(now))
	renewed = min(renewed, l.ceiling)
	a.Want = max(1, a.Need, renewed, min(h.maxHeld(now, l), h.backlog[i]+ahead)-live)
	if l.concurrent {
		h.keepSlots(l, &a)
	}
	if l.live > l.bound()/3 && l.reserveLowWater(now) > l.bound()/2 {
		standby = ahead // only a sole holder gets that much, and a prefetch would get at most half
	}
	if due := min(a.Want, max(renewed, h.due[i]-live, standby-live)); due > a.Need {
		a.Due = due
	}
	a.TTL = h.leaseTTL(l, a.Need, ahead > 0 || a.Want > a.Need)
	if h.paced {
		a.TTL = h.pacedTTL(l, a.TTL)
	}
	h.plan.asks = append(h.plan.asks, a)
}

// planRoom makes room for a new lease of limit i if it has MaxLeasesPerLimit. It plans to return
// the smallest one, which would otherwise end with what it has left, and returns how much that is.
func (h *Holder) planRoom(i int) budget.Credits {
	l := &h.states[i]
	if l.concurrent || len(l.leases) < MaxLeasesPerLimit {
		return 0
	}
	least := -1
	for j := range l.leases {
		d := &l.leases[j]
		if !d.returned && (least < 0 || d.left < l.leases[least].left) {
			least = j
		}
	}
	if least < 0 {
		return 0
	}
	return h.plan.giveBack(giveBack{limit: i, lease: least, n: l.leases[least].left})
}

// runsLow reports whether limit i, with live credits, should ask for more before a caller misses
// them: it has less than the queue wants, or less than the low-water mark.
func (h *Holder) runsLow(now Reading, i int, live budget.Credits) bool {
	l, rtt := &h.states[i], h.request.rtt.Smoothed
	if l.limit.Blocked && !l.policy.inGrace(now) || l.denial.paused(now) ||
		len(l.leases) >= MaxLeasesPerLimit || l.keepsCharge && h.deniesNow(now) {
		return false
	}
	most := h.maxHeld(now, l)
	if l.paced && live >= most-most/4 {
		return false
	}
	if live < min(h.backlog[i], most) || l.limit.Blocked {
		return true
	}
	return h.state != NoBudget && live < l.lowWater(now, rtt) &&
		l.refillPays(now, rtt, h.returnLead())
}

// covered reports whether the credits that the plan leaves suffice for cost.
func (h *Holder) covered(cost Cost) bool {
	for i, n := range cost {
		if returned, _ := h.plan.returning(i); n > 0 && h.states[i].spendable()-returned < n {
			return false
		}
	}
	return true
}

// missIsWaived reports whether a shadow limit has denied the missed cost. Its callers proceed
// without that limit, so the others must keep prefetching.
func (h *Holder) missIsWaived(now Reading) bool {
	for i, n := range h.missed {
		if of, _ := h.levels.Of(i); of.Shadow && !h.missedWaits && h.states[i].lacks(n) {
			return h.askPaused(now, &h.states[i])
		}
	}
	return false
}

// missIsStale reports whether callers have stopped coming for the missed cost, which does not wait.
func (h *Holder) missIsStale(now Reading) bool {
	for i, n := range h.missed {
		if n > 0 && !h.states[i].idle(now) {
			return false
		}
	}
	return true
}
