package lease

import (
	"time"

	"github.com/leased-io/leased/budget"
)

// This file keeps unspent leases from denying other processes' requests. A holder reports what it
// has leased ahead, and returns all of it when the leader recalls it. A denied holder waits briefly
// for the others to do so. No safety depends on this file.

const (
	// recallHold is how long a holder leases nothing ahead after a recall, so that the credits are
	// still there when the denied caller retries. It is at most half of the longest lease.
	recallHold = 2 * time.Second
	// recallPatience bounds how long a caller that only waits for a decision awaits a recall.
	recallPatience = 250 * time.Millisecond
	// reportedRefunds: refunds of over a reportedRefunds-th of a limit are worth a report.
	reportedRefunds = 16
)

// recalls is the holder's part in recalls.
type recalls struct {
	// holdingsAt is the Reading.Mono at which the leader needs a request even without asks or returns,
	// if holdingsDue. hasHoldings says that the leader awaits another report: the last request
	// reported unspent credits or prefetched, or a recall has arrived since.
	holdingsAt               int64
	holdingsDue, hasHoldings bool
	hasSettled               bool // since the last request
}

// Holdings returns what to report with the request that Poll has just returned: an entry for each
// limit, or nil if the holder leases nothing ahead and the leader awaits no report.
func (h *Holder) Holdings() []Holding {
	var all [budget.MaxLimits]Holding
	had := h.hasHoldings
	h.hasHoldings = false
	for i := range h.states {
		l := &h.states[i]
		if l.concurrent {
			continue
		}
		all[i].Queued = h.backlog[i]
		all[i].Standby = l.standby(h.latest, h.request.rtt.Smoothed)
		for j := range l.leases {
			if !l.leases[j].returned {
				all[i].Unspent += l.leases[j].left
			}
		}
		ask, _ := h.request.askOf(i)
		h.hasHoldings = h.hasHoldings || all[i].Unspent > 0 || ask.Want > all[i].Queued
	}
	if !had && !h.hasHoldings {
		return nil
	}
	return append([]Holding(nil), all[:len(h.states)]...)
}

// NotifyRecalled says that a denied request of another session needs the unspent credits of a
// limit. The next request is due at once, and returns them all. The other limits also stop
// prefetching, since the denied request may need them too. Their regional stocks stay.
func (h *Holder) NotifyRecalled(now Reading, limit int) bool {
	now = h.observe(now)
	for i := range h.states {
		if l := &h.states[i]; !l.concurrent && (i == limit || l.stock == nil) {
			l.policy.yield(now.Mono)
			l.policy.returnsAll = l.policy.returnsAll || i == limit
		}
	}
	h.holdingsDue, h.holdingsAt = true, now.Mono
	h.hasHoldings = true // the leader awaits a report, even an empty one
	return true
}

// Drain gives up all unspent credits, and leases nothing ahead for a moment, as after a recall.
func (h *Holder) Drain(now Reading) {
	now = h.observe(now)
	for i := range h.states {
		if l := &h.states[i]; !l.concurrent {
			l.expire(now, &h.rec)
			l.returnAll(&h.rec)
			l.policy.yield(now.Mono)
		}
	}
}

// NotifyHoldingsLost says that the leader may not know the holder's unspent credits, since it or
// the connection has changed. It reports whether there are any. A request reports them after delay.
func (h *Holder) NotifyHoldingsLost(now Reading, delay time.Duration) bool {
	now = h.observe(now)
	for i := range h.states {
		if h.states[i].expire(now, &h.rec); h.hasHoldings && h.states[i].live > 0 && !h.holdingsDue {
			h.holdingsDue, h.holdingsAt = true, after(now.Mono, delay)
		}
	}
	return h.holdingsDue
}

// updateReported repeats the leader's calculation for a granted request: the leader adds the grants
// to the reported credits, and assumes that the queued callers spend their costs.
func (h *Holder) updateReported(grants []Grant) {
	for i := range h.states {
		p := &h.states[i].policy
		g, _ := grantFor(grants, i)
		p.reported = max(0, p.reported+g.Amount-p.askedBacklog)
	}
}

// hasUnreported reports whether queued callers have left credits unspent that the leader counts as
// spent, for example because they timed out. Leases that end before a recall could return them,
// which takes two round trips, need no report.
func (h *Holder) hasUnreported(now Reading, l *limitState) bool {
	if l.live <= l.policy.reported || l.concurrent || h.hasBacklog || h.missedWaits {
		return false
	}
	for j := range l.leases {
		if d := &l.leases[j]; !d.returned && d.left > 0 && d.remaining(now) > 2*h.request.rtt.Smoothed {
			return true
		}
	}
	return false
}

// holdingsAreDue reports whether the leader needs a report of the holder's unspent credits. It also
// does if queued callers have left some, or if refunds have added much to them.
func (h *Holder) holdingsAreDue(now Reading) bool {
	for i := range h.states {
		l := &h.states[i]
		if h.hasUnreported(now, l) {
			return true
		}
		if h.hasSettled && min(l.refunded, l.live) > l.bound()/reportedRefunds &&
			elapsed(h.request.answeredAt, now.Mono) >= refundEvery {
			return true
		}
	}
	return h.holdingsDue && now.Mono >= h.holdingsAt
}

// awaitsRecall reports whether the head of the queue waits for a recall instead of being denied.
func (h *Holder) awaitsRecall(now Reading, d *denial) bool {
	return d.recalling && h.missedWaits && !h.waits(now) && elapsed(h.since, now.Mono) < recallPatience
}

// yield notes a recall at a monotonic reading.
func (p *leasePolicy) yield(now int64) { p.yielded, p.yieldedAt = true, now }

// yields reports whether a recent recall keeps the limit from leasing ahead.
func (l *limitState) yields(now Reading) bool {
	return l.policy.yielded && now.Mono < l.yieldEnds()
}

// yieldEnds returns until when the limit yields after the last recall, as a Reading.Mono.
func (l *limitState) yieldEnds() int64 {
	return after(l.policy.yieldedAt, min(recallHold, l.maxTTL/2))
}

// standbyAfterRecall is standby while the limit yields: only a later caller is a reason for it.
func (l *limitState) standbyAfterRecall(now Reading, rtt time.Duration) budget.Credits {
	if l.policy.lastNonBlocking <= l.policy.yieldedAt {
		return 0
	}
	return min(l.ceiling, l.standby(now, rtt))
}

// EndStandby has the holder expect no non-blocking callers until the next one comes.
func (h *Holder) EndStandby() {
	for i := range h.states {
		h.states[i].policy.sawNonBlocking = false
	}
}
