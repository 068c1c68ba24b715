package lease

import "time"

// minWake is the shortest wait that WakeAfter returns, so that rounding never makes a loop spin.
const minWake = time.Millisecond

// WakeAfter returns after how long Poll may have a request if nothing else happens: at least a
// millisecond. It returns false if nothing but another call can bring one about. A holder with a
// sink may also want to be polled only to report admissions.
func (h *Holder) WakeAfter(now Reading) (time.Duration, bool) {
	now = h.observe(now)
	r := &h.request
	if h.state == Closed || h.state == Lost || r.outstanding {
		return 0, false
	}
	if r.paused && now.Mono < r.resumeAt {
		return max(minWake, elapsed(now.Mono, r.resumeAt)), true
	}
	for i := range h.states {
		h.states[i].expire(now, &h.rec)
	}
	if h.planRequest(now) {
		return minWake, true
	}
	w := wake{now: now.Mono, in: KeepAlive}
	w.at(after(r.answeredAt, KeepAlive))
	w.at(h.queuedUntil)
	if h.holdingsDue {
		w.at(h.holdingsAt)
	}
	w.at(h.partsDueAt(now))
	w.after(h.PacingDelay(now) - h.pacingHorizon())
	if h.rec.unreported {
		w.at(after(h.rec.unreportedSince, FlushEvery))
	}
	for i := range h.states {
		h.wakeFor(&w, now, &h.states[i])
	}
	return max(minWake, w.in), true
}

// wakeFor notes the instants at which the plan for a limit changes.
func (h *Holder) wakeFor(w *wake, now Reading, l *limitState) {
	if l.stock != nil {
		h.wakeForStock(w, now, l)
	}
	if l.policy.yielded {
		w.at(l.yieldEnds())
	}
	prefetches := l.ahead(now, h.request.rtt.Smoothed) > 0 || l.awaitsBurst(now)
	if prefetches || l.policy.idleRenewals > 0 {
		w.after(l.windowLeft(now))
		w.at(l.balance.resetAt)
	}
	if d := &l.denial; d.set && (prefetches || h.hasMissed || h.hasBacklog || l.debt > 0) {
		w.at(d.until)
		w.at(d.fresh)
		w.at(d.retry)
	}
	if l.live > 0 || l.policy.idleRenewals > 0 || l.busy(now) {
		w.at(after(l.policy.demand.last, l.idleAfter()))
	}
	if l.live > 0 {
		w.at(l.policy.graceEnds)
		w.at(l.spareEnds())
		w.at(after(l.policy.demand.last, max(0, l.policy.readyFor)))
		if l.policy.sawNonBlocking {
			w.at(l.standbyEnds())
		}
		if l.wanted {
			w.at(after(l.wantedSince, l.turn()))
		}
		if l.refunded > 0 {
			w.at(after(h.request.answeredAt, refundEvery))
		}
	}
	if l.unsent != nil && l.unsent.pending > 0 {
		w.at(l.reportBy(now))
	}
	if len(l.pledged) > 0 {
		w.after(now.until(l.pledgedEnd))
	}
	for j := range l.leases {
		d := &l.leases[j]
		left := d.remaining(now)
		// No refill pays in the last round trip of a window. A wake there would only delay the request
		// for the next window, by up to minWake.
		if rest := l.windowLeft(now) - left; d.timed || !prefetches || h.hasMissed ||
			rest <= 0 || rest >= min(minWake, h.request.rtt.Smoothed) {
			w.after(left)
		}
		switch {
		case l.concurrent:
			w.after(left - d.heartbeatLead())
		case l.keepsCharge || l.policy.idleRenewals > 0:
			w.after(left - h.returnLeadOf(now, l, d))
		}
		if rtt := h.request.rtt.Smoothed; !l.concurrent && l.renewable(now, d, rtt) {
			w.after(left - d.renewalLead(rtt))
		}
	}
}

// wake finds the earliest of several instants.
type wake struct {
	now int64
	in  time.Duration
}

// at notes an instant, a Reading.Mono.
func (w *wake) at(t int64) { w.after(elapsed(w.now, t)) }

// after notes a wait of d. What is past needs none.
func (w *wake) after(d time.Duration) {
	if d > 0 {
		w.in = min(w.in, d)
	}
}
