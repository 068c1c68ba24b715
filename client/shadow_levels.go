package client

import (
	"cmp"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// In a mixed hierarchy, only some levels are in shadow mode. A request is first decided on all
// limits. If a shadow limit may be why it is not admitted, the shadow limits are waived: the
// request is decided again with a cost of 0 for each of them. So only an enforced limit rejects it,
// and every admitted request is charged to all enforced limits.
//
// In this file, would is the first decision, and zero if nothing was waived.

// waive removes the shadow limits from a cost if they may have caused d. It reports whether that
// has changed the cost.
func (lay *layout) waive(cost lease.Cost, d Decision) bool {
	if !lay.Mixed() || d.Allowed() || !d.withShadowMode(d.limit == nil || d.shadow).Allowed() {
		return false
	}
	return lay.DropShadow(cost)
}

// withWaiver returns the final decision on a request that the enforced limits have admitted. It
// keeps their quota, which is the one that callers must obey.
func (d Decision) withWaiver(would Decision) Decision {
	if would.Verdict != 0 && d.Verdict == Allowed {
		d.Verdict, d.Would = would.withShadowMode(true).Verdict, would.Verdict
	}
	return d
}

// decideMixedLocked continues decideLocked after d, the decision on all limits.
func (l *Limiter) decideMixedLocked(now lease.Reading, r Request, h held, d Decision) Decision {
	var would Decision
	if l.layout.waive(l.scratch, d) {
		if block, blocked := l.rememberedBlockLocked(now, l.scratch); blocked && isFree(l.scratch) {
			would, d = d, block
		} else {
			would, d = d, l.enforceCostLocked(now, r)
		}
	}
	if d.Allowed() {
		return l.admitMixedLocked(now, r, h, l.scratch, d, would)
	}
	if would.Verdict != 0 { // a caller joins the queue with its whole cost
		_ = l.resolveCostLocked(l.scratch, r, h) // it was valid just now
	}
	return d
}

// admitMixedLocked completes the admission d, for which charged was spent.
func (l *Limiter) admitMixedLocked(
	now lease.Reading, r Request, h held, charged lease.Cost, d, would Decision,
) Decision {
	l.holdLocked(now, h, charged, d.Verdict)
	var buf [budget.MaxLimits]budget.Credits
	cost := lease.Cost(buf[:len(charged)])
	_ = l.layout.resolve(cost, r, h) // charged was resolved from it
	l.recordAdmissionLocked(h, cost, cmp.Or(would, d))
	if would.Verdict != 0 {
		if h.reservation != nil {
			h.reservation.holds.waived = true
		}
		for i, n := range cost {
			l.outsideLocked().shadowed[i].add(now, n-charged[i])
		}
		l.countLocked(would)
	}
	if l.layout.DropShadow(cost); d.Verdict == Allowed {
		d = l.allowedEnforcedLocked(now, cost)
	}
	return d.withWaiver(would)
}

// allowedEnforcedLocked is allowedLocked for the enforced part of a cost, which may be 0.
func (l *Limiter) allowedEnforcedLocked(now lease.Reading, cost lease.Cost) Decision {
	if isFree(cost) {
		return Decision{Verdict: Allowed, Decider: l.by}
	}
	return l.allowedLocked(now, cost)
}

// waiveLocked waives the shadow limits of a waiter if they may have caused d, and reports whether
// it did. The waiter keeps its place.
func (l *Limiter) waiveLocked(now lease.Reading, w *waiter, d Decision) bool {
	if !l.layout.Mixed() || w.would.Verdict != 0 {
		return false
	}
	l.queue.addCostOf(w, -1)
	waived := l.layout.waive(w.cost, d)
	l.queue.addCostOf(w, 1)
	if waived {
		w.would, w.passedOver = d, false
		l.tellBacklogLocked(now)
	}
	return waived
}

// stopAwaitingShadowLocked precedes the end of a wait for the cluster's response. The callers that
// lack only credits of shadow limits are admitted.
func (l *Limiter) stopAwaitingShadowLocked(w *waiter) {
	if !l.layout.Mixed() || w.place.of == nil || w.would.Verdict != 0 || l.queue.first().denied {
		return
	}
	now, pending := l.clock.now(), Decision{Verdict: Pending, Decider: l.by}
	for ahead := l.queue.first(); ahead != w.place.after(); ahead = ahead.place.after() {
		l.waiveLocked(now, ahead, pending)
	}
	l.serveLocked()
}

// isKeyBlock reports whether d is the denial of a blocked key, which shadow mode enforces.
func (d Decision) isKeyBlock() bool {
	return d.Verdict == Denied && d.Decider != nil && d.limit != nil && d.limit.KeyBlocked
}

// reportMixed is report for a request that a mixed hierarchy has admitted. cost is its whole cost.
func (p *directPath) reportMixed(key string, cost lease.Cost, d, would Decision) Decision {
	lay := p.terms.layout
	p.recordShadow(lay, key, cost, p.shadowOutcome(lay, cmp.Or(would, d)), 0)
	if would.Verdict != 0 {
		var buf [budget.MaxLimits]budget.Credits
		p.traceShadowed(key, lay.ShadowPart(buf[:0], cost))
		p.count(would)
		lay.DropShadow(cost)
	}
	p.spent(cost)
	d = d.withWaiver(would)
	p.count(d)
	return d
}

// waive has a direct part decided again without its shadow limits, if they may have rejected it.
func (p *part) waive() bool {
	if p.would.Verdict != 0 || !p.path.terms.layout.waive(p.cost, p.result.Decision) {
		return false
	}
	p.would, *p.result = p.result.Decision, Result{}
	return true
}

// report counts the final decision on a direct part.
func (p *part) report() Decision {
	lay, d := p.path.terms.layout, p.result.Decision
	if !lay.Mixed() || !d.Allowed() {
		return p.path.report(p.key(), p.cost, d, p.isShadowed())
	}
	_ = lay.resolve(p.cost, p.Request, held{}) // it was admitted, so it is valid
	return p.path.reportMixed(p.key(), p.cost, d, p.would)
}
