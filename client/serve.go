package client

import (
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// Queued callers are served in FIFO order. A decider (a caller of Decide, DecideSlot or TryReserve)
// behind a caller that waits for credits gets that caller's denial. The exception is a caller that
// needs the next fixed window: the rest of the current window is of no use to it, so deciders that
// may fit into that rest go first.

// serveLocked decides on queued callers until one has to keep waiting.
func (l *Limiter) serveLocked() {
	if l.serveInOrderLocked(); l.queue.length > 1 && l.knowsOutage() {
		l.serveBehindHeadLocked()
	}
	if l.queue.length > 0 && l.holder.UsesParts() {
		if delay := l.holder.PartsDelay(l.clock.now()); delay > 0 {
			l.client.scheduler.schedule(delay, l)
		}
	}
}

func (l *Limiter) serveInOrderLocked() {
	var last deniedCost
	for w := l.nextWaiterLocked(); w != nil; w = l.nextWaiterLocked() {
		now := l.clock.now() // R10: again for each waiter, since the queue may be long
		l.tellBacklogLocked(now)
		d := l.offerLocked(now, w)
		if (d.Verdict != Pending || l.knowsOutage()) && l.waiveLocked(now, w, d) {
			d = l.offerLocked(now, w)
		}
		if d.Verdict == Pending && w.deciding && w.since <= l.sentAt && last.covers(w.cost) {
			d = last.decision
		}
		if d.Verdict == Pending {
			w.denied = false
			l.trackQueueLocked(now, Pending)
			return
		}
		if !w.deciding && w.request.Wait.shouldWait(d) {
			w.denied = d.Verdict == Denied
			l.trackQueueLocked(now, d.Verdict)
			if l.rejectLateLocked(now, w, d); w.place.of == nil {
				l.tellBacklogLocked(now)
				continue
			}
			if l.answerDecidersLocked(now, d); l.queue.next() == w {
				l.tellBacklogLocked(now)
				return
			}
			continue
		}
		if d.Verdict == Denied && !d.Blocked {
			last = deniedCost{decision: d, limit: l.denial.limit, n: w.cost[l.denial.limit]}
		}
		l.resolveLocked(now, w, d)
		if l.queue.length == 0 {
			l.tellBacklogLocked(now)
		}
	}
}

// deniedCost is the denial of n credits of a limit. It also applies to the deciders that were
// queued when the request was sent, even if its retry time has passed in transit. Otherwise each of
// them would wait for a round trip of its own.
type deniedCost struct {
	decision Decision
	limit    int
	n        budget.Credits // 0: nothing was denied
}

func (d *deniedCost) covers(cost lease.Cost) bool { return d.n > 0 && cost[d.limit] >= d.n }

// offerLocked decides on the waiter that is next, and spends its cost if it is admitted.
func (l *Limiter) offerLocked(now lease.Reading, w *waiter) Decision {
	if l.budgetUnknown { // w.cost is empty until the limits are known, so the holder would admit it
		return l.decideWithoutBudgetLocked(now, w.request, w.held)
	}
	if w.would.Verdict != 0 && isFree(w.cost) {
		if block, blocked := l.rememberedBlockLocked(now, w.cost); blocked {
			return block
		}
		return l.allowedEnforcedLocked(now, w.cost)
	}
	if isFree(w.cost) {
		return l.decideFreeLocked(now, w.cost)
	}
	var v lease.Verdict
	if w.held.reservation != nil {
		v = l.holder.ReserveWaiting(now, w.cost, &l.reservations.next().taken)
	} else {
		v = l.holder.AdmitWaiting(now, w.cost)
	}
	return l.explainForLocked(now, v, w.cost, w.request.Wait)
}

// answerDecidersLocked gives d, the decision on a head that keeps waiting, to the deciders behind
// it. Those that may overtake the head stay in the queue.
func (l *Limiter) answerDecidersLocked(now lease.Reading, d Decision) {
	for w := l.queue.deciders.first(); w != nil; {
		next := w.deciderPlace.after()
		if w.overtakes = l.mayOvertakeLocked(now, d, w.cost); !w.overtakes {
			l.resolveLocked(now, w, d)
		}
		w = next
	}
}

// mayOvertakeLocked reports whether a decider's cost may go before the head of the queue, whose
// decision is head.
func (l *Limiter) mayOvertakeLocked(now lease.Reading, head Decision, cost lease.Cost) bool {
	if l.layout.Mixed() {
		cost = slices.Clone(cost)
		l.layout.DropShadow(cost)
	}
	return head.Verdict == Denied && head.Kind == budget.KindWindow && !head.Blocked &&
		!l.holder.Denies(now, cost)
}

// decideBehindQueueLocked decides on a new caller while others are queued. The credits that the
// limiter holds go to the queued callers first.
func (l *Limiter) decideBehindQueueLocked(
	now lease.Reading, cost lease.Cost, p WaitPolicy,
) Decision {
	if l.exceededLocked(cost) >= 0 {
		return l.explainLocked(now, lease.Oversized, cost)
	}
	if l.queue.first().denied && l.denial.remaining(now) > 0 && !l.layout.IsShadow(l.denial.limit) {
		d := l.deniedLocked(now)
		if p == NoWait || !l.decidesOnlyLocked(p) || !l.mayOvertakeLocked(now, d, cost) {
			return d
		}
	}
	if p == NoWait && l.holder.Denies(now, cost) || p != NoWait && l.holder.Refuses(now, cost) {
		return l.explainLocked(now, lease.Refused, cost)
	}
	return l.explainForLocked(now, lease.Pending, cost, p)
}

// denyUnservedLocked denies the deciders for which the account had too few credits in two
// responses. An overloaded token bucket or sliding window can free enough for the head of the queue
// during each round trip. The cluster then never denies a request, and the queue would grow without
// bound. One response is not enough, because the next is usually a denial with an exact retry time.
// denied is the response's denial of head, or nil. The holder ignores one that a notice has
// overtaken. Partial grants that repay a debt during a recall do not count.
func (l *Limiter) denyUnservedLocked(balances []lease.Balance, denied *lease.Denial, head *waiter) {
	if l.queue.deciding == 0 || len(balances) != len(l.layout.Limits()) {
		return
	}
	now, before, waived := l.clock.now(), l.queue.length, false
	if l.holder.DebtAwaitsRecall(now) {
		for w := l.queue.deciders.first(); w != nil; w = w.deciderPlace.after() {
			w.passedOver = false
		}
		return
	}
	if denied != nil && denied.Recalling {
		return
	}
	for w := l.queue.deciders.first(); w != nil && w.since <= l.sentAt; {
		next := w.deciderPlace.after()
		if i := lackingLimit(l.layout.Limits(), balances, w.cost); i >= 0 {
			d := l.unservedLocked(now, i, balances[i].Left, w.cost[i])
			// A long retry time must come from the cluster, which first recalls unspent credits.
			if w.passedOver && (d.RetryAfter <= time.Second || w == head && denied != nil) {
				if denied != nil && denied.Limit == i && w == head && (d.RetryAfter > 0 || !denied.Guess) {
					d.RetryAfter = max(d.RetryAfter, denied.RetryAfter, denied.Refilled)
				}
				if l.waiveLocked(now, w, d) {
					waived, w = true, next
					continue
				}
				l.resolveLocked(now, w, d)
			}
			w.passedOver = true
		}
		w = next
	}
	if l.queue.length < before || waived {
		l.leftLocked(now)
	}
}

// lackingLimit returns the first token bucket or sliding window whose balance is less than cost, or
// -1.
func lackingLimit(limits []budget.Limit, balances []lease.Balance, cost lease.Cost) int {
	for i, n := range cost {
		if n > 0 && balances[i].Left < n && limits[i].Timed() && !limits[i].FirstHit {
			return i
		}
	}
	return -1
}

// unservedLocked returns the denial of n credits by limit i, which has left credits. The retry time
// of a sliding window is unknown.
func (l *Limiter) unservedLocked(now lease.Reading, i int, left, n budget.Credits) Decision {
	d := Decision{Verdict: Denied, Decider: l.decider(i), balance: l.balanceLocked(now, i)}
	d.Left = max(0, left)
	if limit := l.layout.Limits()[i]; limit.Refills() {
		d.RetryAfter = limit.RefillTime(n - d.Left)
	}
	return d
}
