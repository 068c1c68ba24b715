package lease

import (
	"slices"

	"github.com/leased-io/leased/budget"
)

// What was used and never leased is debt of its limit. The next credits that the holder gets repay
// it, so that no credit is live while there is any.

// Owed returns the debt of each limit, or nil if there is none.
func (h *Holder) Owed() (debt Cost) {
	for i := range h.states {
		if n := h.states[i].debt; n > 0 {
			if debt == nil {
				debt = make(Cost, len(h.states))
			}
			debt[i] = n
		}
	}
	return debt
}

// owe adds what a reservation used of its limit i beyond what it took to the debt of that limit. If
// the limits were changed since, the debt goes the same way as one from before the change.
func (h *Holder) owe(r *Reservation, i int, n budget.Credits) {
	was := make([]limitState, len(r.limits))
	for j := range was {
		was[j] = r.stateOf(j)
	}
	for j := range h.states {
		if l := &h.states[j]; l.same(&was[i]) {
			if l.parts != nil {
				l.parts.demand.Record(h.latest.Mono, n)
			}
			l.owe(n, &h.rec)
			return
		}
	}
	was[i].debt = n
	h.inheritDebts(was)
}

// inheritDebts has new limits bear what is owed of old ones of the same metric that are gone. What
// was used once is owed once, though several old limits may have counted it.
func (h *Holder) inheritDebts(old []limitState) {
	for j := range h.states {
		l := &h.states[j]
		if l.concurrent || slices.ContainsFunc(old, func(o limitState) bool { return o.same(l) }) {
			continue
		}
		var owed budget.Credits
		for i := range old {
			if o := &old[i]; o.parent == l.parent && o.limit.Metric == l.limit.Metric {
				owed = max(owed, o.debt)
			}
		}
		l.owe(owed, &h.rec)
	}
}

// owe adds n credits to the debt, which is never more than the whole limit, and repays what it can.
func (l *limitState) owe(n budget.Credits, rec *recorder) {
	rec.corrections.add(l, max(0, n-(l.ceiling-l.debt)))
	if n = min(n, l.ceiling-l.debt); n <= 0 {
		return
	}
	l.debt += n
	rec.owes(l)
	l.repay(rec)
}

// capDebt forgives what is more than the whole limit after that was lowered.
func (l *limitState) capDebt(rec *recorder) {
	if excess := l.debt - l.ceiling; excess > 0 {
		rec.corrections.add(l, excess)
		l.debt = l.ceiling
		rec.owes(l)
	}
}

// repay spends live credits on what is owed, before anybody is admitted.
func (l *limitState) repay(rec *recorder) {
	n := min(l.debt, l.live)
	if n == 0 {
		return
	}
	l.debt -= n
	l.draw(n, rec, func(d *heldLease, part budget.Credits) {
		l.noteSpent(d, part, rec.now)
		rec.repaid(d, part)
	})
}

// planDebts plans to ask for what is owed, and reports whether some of it may be had. An ask
// without a need takes whatever is left, so that a large debt does not wait for a free window.
//
// The leader recalls nothing for such an ask. If a caller has missed the limit, the ask therefore
// needs one credit, and the holder sends it at once if the cached denial triggered no recall.
func (h *Holder) planDebts(now Reading) bool {
	for i := range h.states {
		l := &h.states[i]
		if l.debt == 0 {
			continue
		}
		missed := h.hasMissed && h.missed[i] > 0 && (h.missedWaits || !h.missIsStale(now))
		if l.denial.left == 0 && h.askPaused(now, l) && (!missed || !l.denial.skippedRecall()) {
			continue
		}
		a := Ask{Limit: i, Want: l.debt, Due: l.debt, TTL: h.leaseTTL(l, l.debt, false)}
		if missed {
			a.Need, a.Standby = 1, !h.missedWaits
		}
		h.plan.asks = append(h.plan.asks, a)
	}
	return len(h.plan.asks) > 0
}

// owesFirst reports whether a cost has to wait until debt is repaid.
func (h *Holder) owesFirst(cost Cost) bool {
	for i, n := range cost {
		if n > 0 && h.states[i].debt > 0 {
			return true
		}
	}
	return false
}

// refuseOwing has a bucket that granted less than what is owed refuse callers until it has refilled
// as much, and be asked again when that is half done. Without that it would be asked for each
// credit that runs in. Other limits deny the next ask.
func (l *limitState) refuseOwing(now Reading) {
	if l.debt == 0 || !l.limit.Refills() {
		return
	}
	wait := l.limit.RefillTime(l.debt)
	again := after(now.Mono, min(max(wait/2, minIdle), RefundWithin))
	until := after(now.Mono, max(wait, minIdle))
	l.denial = denial{set: true, need: l.debt, since: now.Mono, until: until, fresh: until,
		retry: again, local: true}
}
