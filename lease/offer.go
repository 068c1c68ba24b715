package lease

import "github.com/leased-io/leased/budget"

// This file decides on the costs that callers offer to a holder.

// Admit decides the offer of a non-blocking caller (TLA+ Admit). It spends the whole cost from live
// leases, or nothing at all. The offer is recorded as demand once, whatever the verdict, and the
// holder prefetches credits while such callers keep coming. Admit allocates nothing.
func (h *Holder) Admit(now Reading, cost Cost) Verdict { return h.Offer(now, cost, NonBlocking) }

// Offer is Admit for any kind of caller. The holder asks for the cost of a Head until that is
// admitted or the queue is empty, which SetBacklog(nil) says.
func (h *Holder) Offer(now Reading, cost Cost, c Caller) Verdict {
	now = h.observe(now)
	v := h.checkCost(cost)
	if v == Oversized && h.rec.session == 0 && elapsed(h.request.answeredAt, now.Mono) >= ProbeEvery {
		h.forgetLimits() // no keepalive would reveal a missed change
		v = h.checkCost(cost)
	}
	if v != Admitted {
		return v
	}
	short, leased := false, cost
	if h.parts != nil {
		leased = h.splitCost(now, cost, c)
	}
	for i, n := range leased {
		if n == 0 {
			continue
		}
		l := &h.states[i]
		l.expire(now, &h.rec)
		short = short || l.live < n || l.turnIsOver(now)
		if c >= Head {
			l.policy.unused = false
			l.policy.demand.touch(now.Mono)
		} else {
			l.recordDemand(now.Mono, n)
		}
		if c == NonBlocking {
			l.policy.sawNonBlocking, l.policy.lastNonBlocking = true, now.Mono
		}
	}
	if short = short || h.state == NoBudget; h.paced && !h.pace(now, cost, c, short) || short {
		return h.recordMiss(now, cost, c)
	}
	if h.parts != nil {
		h.spendParts(cost)
	}
	for i, n := range leased {
		if n > 0 {
			h.spend(i, n)
		}
	}
	h.rec.admissionMade()
	if c == Head {
		h.hasMissed, h.missedWaits, h.denialUnseen = false, false, false
	}
	return Admitted
}

// IsNeededFor reports whether a cost fits only into the held and the unleased credits together.
func (h *Holder) IsNeededFor(now Reading, cost Cost) bool {
	for i, n := range cost {
		if l := &h.states[i]; !l.concurrent && l.live > 0 && n > l.live && l.balance.known &&
			n > l.unleased(now) && n <= l.live+l.unleased(now) {
			return true
		}
	}
	return false
}

// MayHaveCaused reports whether the holder's own leases may explain a direct denial by a limit: it
// holds the missing credits, or the retry time is a guess because its spending is not reported.
func (h *Holder) MayHaveCaused(now Reading, limit int, missing budget.Credits, guess bool) bool {
	l := &h.states[limit]
	l.expire(h.observe(now), &h.rec)
	return !l.concurrent && (missing > 0 && l.live >= missing || guess && l.hasReports())
}

// Covers reports whether an offer of a cost would be admitted now.
func (h *Holder) Covers(now Reading, cost Cost) bool {
	now = h.observe(now)
	if h.state != 0 || h.checkCost(cost) != Admitted {
		return false
	}
	for i, n := range cost {
		l := &h.states[i]
		if l.expire(now, &h.rec); n > 0 && (l.shortfall(n) > 0 || l.turnIsOver(now)) {
			return false
		}
	}
	delay, _ := h.pacingDelay(now, cost)
	return delay <= 0
}

// spend takes n credits of limit i, for the reservation that is being made if there is one.
func (h *Holder) spend(i int, n budget.Credits) {
	if h.reserving != nil && !h.states[i].concurrent {
		h.reserveOf(i, n, h.reserving)
		return
	}
	h.states[i].spend(n, &h.rec)
}

// checkCost returns the verdict on a cost that no lease can change, or Admitted if there is none.
func (h *Holder) checkCost(cost Cost) Verdict {
	if h.state == Closed {
		return Closed
	}
	if len(cost) != len(h.states) {
		return Invalid
	}
	var all budget.Credits // the bits of all entries, so that it is negative if one of them is
	oversized := false
	for i, n := range cost {
		all |= n
		oversized = oversized || n > h.states[i].ceiling
	}
	switch {
	case all <= 0:
		return Invalid
	case h.state == Lost:
		return Lost
	case oversized && h.state == 0:
		return Oversized
	}
	return Admitted
}

// recordMiss remembers a cost that was not admitted, so that the next request asks for it, and
// returns why it was not. The head of the queue is not replaced by an offer that does not wait. A
// blocking caller becomes the head first, or leaves for good.
func (h *Holder) recordMiss(now Reading, cost Cost, c Caller) Verdict {
	if c == Head || !h.missedWaits && (c == NonBlocking || h.state == NoBudget) {
		copy(h.missed, cost)
		h.hasMissed, h.missedWaits = true, c == Head
	}
	if h.state == NoBudget {
		return NoBudget
	}
	refused := h.findDenial(now, cost, c)
	if c == Head {
		h.denialUnseen = false
	}
	if refused {
		return Refused
	}
	return Pending
}

// RecordDemand records an offer as demand that is not decided now, because others wait before it.
// Without it a holder whose callers always wait would see no demand but its backlog. It would ask
// for that alone, and have them wait again.
func (h *Holder) RecordDemand(now Reading, cost Cost) {
	now = h.observe(now)
	if h.checkCost(cost) != Admitted {
		return
	}
	if h.parts != nil {
		cost = h.splitCost(now, cost, Blocking)
	}
	for i, n := range cost {
		if n > 0 {
			h.states[i].recordDemand(now.Mono, n)
		}
	}
}

// BelowLowWater reports whether the last offers may have made a request due: some limit has fewer
// live credits than the low-water mark and may be asked, a refused caller's denial is old, or spent
// credits must be reported. It is cheap and changes nothing, so that a limiter with many holders
// can find those that need a call of Poll.
func (h *Holder) BelowLowWater(now Reading) bool {
	for i := range h.states {
		l := &h.states[i]
		if !l.denial.paused(now) && l.live < l.lowWater(now, h.request.rtt.Smoothed) ||
			l.stock != nil && l.stockOrder(now, h.request.rtt.Smoothed) > 0 {
			return true
		}
	}
	return h.hasMissed && !h.askSuppressed(now, h.missed) || h.reportsDue(now)
}
