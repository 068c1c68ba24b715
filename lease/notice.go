package lease

import "time"

// This file takes the notices of the coordinator. They carry no credits (R7): a wrong or late one
// costs a request, and one that is lost costs time.

// SlotTurn is how long a holder may use its slots again and again once it was told that others wait
// for them. After that it gives back each slot that is released, even if callers wait here.
const SlotTurn = 100 * time.Millisecond

// turnRoundTrips extends SlotTurn on a slow network, where a slot is unused for two round trips
// each time that it moves to another process.
const turnRoundTrips = 16

// NotifyCredits says that a limit which denied has credits again. The holder forgets its denials.
// It reports whether it may have something to ask for now.
func (h *Holder) NotifyCredits(now Reading) bool {
	h.observe(now)
	if h.state == Closed || h.state == Lost {
		return false
	}
	if h.request.outstanding { // the answer may be older than the notice
		h.request.outdated = h.request.seq
	}
	denied := false
	for i := range h.states {
		if d := &h.states[i].denial; d.set {
			*d, denied = denial{}, true
		}
	}
	return denied
}

// NotifyMissed says that a notice may have been missed. Limits that denied are asked again within
// the time, if callers still need credits.
func (h *Holder) NotifyMissed(now Reading, within time.Duration) bool {
	now = h.observe(now)
	denied := false
	for i := range h.states {
		d := &h.states[i].denial
		if by := after(now.Mono, within); d.set && by < max(d.fresh, d.retry) {
			d.fresh, d.retry, denied = min(d.fresh, by), min(d.retry, by), true
		}
	}
	return denied
}

// NotifyWanted says that others need the holder's idle slots, or that the account of its spare
// credits runs low. The holder gives those back, and further slots once they are released and its
// turn is over. It reports whether it has any leases.
func (h *Holder) NotifyWanted(now Reading) bool {
	now = h.observe(now)
	holds := false
	for i := range h.states {
		l := &h.states[i]
		switch {
		case l.stock != nil:
			l.stock.recalled = true
		case l.hasSoleReserve(now):
			h.NotifyRecalled(now, i)
		case l.concurrent && !l.wanted:
			l.wanted, l.wantedSince = true, now.Mono
			l.minTurn = min(max(SlotTurn, turnRoundTrips*h.request.rtt.Smoothed), IdleAfter)
		}
		holds = holds || len(l.leases) > 0
	}
	return holds
}

// turn returns how long the holder may keep slots that others wait for. A slot that was fetched for
// a non-blocking caller stays until the next one is likely to have come; otherwise processes would
// pass it round unused.
func (l *limitState) turn() time.Duration {
	if !l.parked {
		return l.minTurn
	}
	most := min(l.span/8, IdleAfter)
	if l.policy.demand.gap > 0 {
		most = min(most, 2*l.policy.demand.gap)
	}
	return max(l.minTurn, most)
}

// turnIsOver reports whether the holder must give back what is idle: slots to others who wait for
// them, and all credits of a blocked limit.
func (l *limitState) turnIsOver(now Reading) bool {
	return l.limit.Blocked || l.wanted && elapsed(l.wantedSince, now.Mono) >= l.turn()
}
