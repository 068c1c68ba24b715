package client

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/leased-io/leased/internal/blocks"
	"github.com/leased-io/leased/lease"
)

// This file decides on the parts of a request from their caches.

// takeCached admits the undecided parts that their caches cover. Unless that admits the request,
// the credits stay refundable. It rejects only the parts that need a lease, and leaves the others
// to the cluster.
func (r *request) takeCached() {
	var buf [MaxParts]*leaseCache
	caches, undecided, cached := buf[:0], 0, 0
	for p := range r.undecided {
		if undecided++; p.cache != nil {
			caches, cached = append(caches, p.cache), cached+1
		}
	}
	if cached == 0 || r.slowestRejection() != nil {
		return
	}
	slices.SortFunc(caches, func(a, b *leaseCache) int { return cmp.Compare(a.serial, b.serial) })
	caches = slices.Compact(caches)
	for _, l := range caches {
		l.mu.Lock()
	}
	// R10: the clock is read after the grants are loaded and before credits are spent. Taking the
	// locks loads the grants, which cannot change while the locks are held.
	var now [MaxParts]lease.Reading
	for i, l := range caches {
		now[i] = l.clock.now()
	}
	readingOf := func(p *part) lease.Reading { return now[slices.Index(caches, p.cache)] }
	for p := range r.undecided {
		if p.cache != nil {
			p.decision = p.cache.prepareLocked(readingOf(p), r, p)
		}
	}
	final := cached == undecided && (undecided == 1 || r.cachesCoverLocked(readingOf))
	for p := range r.undecided { // a known denial saves taking and refunding the other parts
		if !final && !p.exact && (p.cache == nil || !p.cache.holder.Covers(readingOf(p), p.cost)) {
			p.decision = p.knownRejection()
		}
	}
	for p := range r.undecided {
		if p.cache != nil && r.slowestRejection() == nil {
			p.decision = p.cache.decideLocked(readingOf(p), r, p, final)
		}
	}
	for _, l := range caches {
		l.mu.Unlock()
	}
}

// cachesCoverLocked reports whether the caches can admit all undecided parts together.
func (r *request) cachesCoverLocked(readingOf func(*part) lease.Reading) bool {
	for p := range r.undecided {
		if p.cache == nil {
			return false
		}
		sum := p.cache.scratch
		clear(sum)
		for other := range r.undecided {
			if other.cache == p.cache {
				addCost(sum, other.cost, 1)
			}
		}
		if turn, _ := p.waiters.turnOf(r.waiter, p); turn == behind ||
			!p.cache.holder.Covers(readingOf(p), sum) {
			return false
		}
		p.grant.covered = true
	}
	return true
}

// prepareLocked resolves a part's cost, and decides on it if it needs no credits.
func (l *leaseCache) prepareLocked(now lease.Reading, r *request, p *part) Decision {
	switch {
	case l.closed && l.keys == nil:
		return closedDecisionOf(l.setup)
	case l.closed: // the key was evicted just now
		p.cache, r.again = nil, p.exact
		return p.resolve(l.terms.Load().layout, false)
	}
	ownLimits := l.holder.Session() != 0
	if invalid := p.resolve(l.layout, ownLimits); invalid.Verdict != 0 {
		return invalid
	}
	if ownLimits && isFree(p.cost) && !l.knowsOutage() {
		l.usage.last, l.usage.served = now.Mono, true
		return l.allowedLocked(now, nil)
	}
	return Decision{}
}

// decideLocked offers a part to the holder. final says that no other part can reject the request.
// The decision has no verdict if it is left to the cluster.
func (l *leaseCache) decideLocked(now lease.Reading, r *request, p *part, final bool) (d Decision) {
	sinceLast := time.Duration(now.Mono - l.usage.last)
	l.usage.last, l.usage.served = now.Mono, true
	turn, ahead := l.waiters.turnOf(r.waiter, p)
	if turn == behind && p.grant.covered && final { // other parts may be spent already
		turn = free
	}
	if !p.exact && turn != behind && l.holder.IsNeededFor(now, p.cost) {
		p.exact, p.needsLease = true, true
	}
	if turn == first && p.exact {
		l.waiters.describe(l, nil)
	}
	v := lease.Pending
	switch {
	case l.budgetUnknown || isFree(p.cost):
		l.key.promoted = p.exact // a session will show whether the key is blocked
	case turn != behind:
		v = l.spendLocked(now, p, turn == first && p.exact, !final)
	case l.exceededLocked(p.cost) >= 0:
		v = lease.Oversized
	case p.exact && (p.Request.Wait == NoWait && l.holder.Denies(now, p.cost) ||
		l.holder.Refuses(now, p.cost)):
		v = lease.Refused
		fallthrough
	case p.offered == 0:
		l.holder.RecordDemand(now, p.cost)
	}
	p.offered, p.grant.failing = cmp.Or(p.offered, now.Mono), l.failure.err != nil
	switch {
	case v == lease.Admitted:
		d = l.allowedLocked(now, p.cost)
	case turn == behind && p.exact && ahead.Verdict == Denied && v != lease.Oversized:
		d = ahead
	case p.exact || v == lease.Oversized || l.isThrottledLocked(now, p, v):
		if d = l.explainLocked(now, p, v); d.Verdict == Pending && p.Request.Wait == NoWait {
			d = cmp.Or(p.knownRejection(), d)
		}
	case p.path == nil:
		if d = l.explainLocked(now, p, lease.Pending); d.Verdict == Pending {
			d = Decision{}
		}
	}
	if p.exact && r.waiter.isIn(p) {
		if v == lease.Admitted {
			l.waiters.describe(l, r.waiter)
		}
		p.grant.recalling = l.holder.Denial(now).Recalling
		p.grant.needsCluster = l.holder.NeedsCluster(now, p.cost)
	}
	if p.exact && turn == first { // the holder knows these delays only for the head's latest offer
		p.grant.retryIn = shortest(l.holder.PacingDelay(now), l.holder.PartsDelay(now))
	}
	l.wakeAfterLocked(now, p.exact && v != lease.Admitted && (turn == first || d.Verdict != Denied))
	if sinceLast <= renewWithin && len(r.parts) == 1 && p.Hold.isNothing() && turn == free {
		l.renewFastLocked(now)
	}
	return d
}

// spendLocked has the holder spend a part's cost. head says that the holder should request the
// cost if it lacks it.
func (l *leaseCache) spendLocked(now lease.Reading, p *part, head, refundable bool) lease.Verdict {
	caller := lease.Blocking
	switch {
	case p.Request.Wait == NoWait:
		caller = lease.NonBlocking
	case head:
		caller = lease.Head
	case p.offered != 0:
		caller = lease.Retrying
	}
	var v lease.Verdict
	if refundable || p.Hold == HoldReservation {
		if l.nextReservation == nil {
			l.nextReservation = new(Reservation)
		}
		l.nextReservation.taken.Transit = p.transit
		if v = l.holder.Reserve(now, p.cost, &l.nextReservation.taken, caller); v == lease.Admitted {
			p.grant.reservation, l.nextReservation = l.nextReservation, nil
			p.grant.reservation.cache, p.grant.reservation.layout = l, l.layout
			l.usage.reservations++
		}
	} else {
		v = l.holder.Offer(now, p.cost, caller)
	}
	if v == lease.Admitted && !p.Hold.isNothing() && l.layout.HasSlots() {
		p.grant.slot = l.holdSlotLocked(now, p.cost)
	}
	return v
}

// isThrottledLocked reports whether a busy limit is overloaded, so that its denials stay local.
func (l *leaseCache) isThrottledLocked(now lease.Reading, p *part, v lease.Verdict) bool {
	return v == lease.Refused && !p.waitPolicy().waitsForCredits() && l.holder.Throttles(now, p.cost)
}

// explainLocked turns the holder's verdict on a part that it has not admitted into a decision.
func (l *leaseCache) explainLocked(now lease.Reading, p *part, v lease.Verdict) Decision {
	if i := blocks.KeyBlock(l.layout.Limits(), p.cost); i >= 0 && v != lease.Refused &&
		p.hasShadow() && (p.Request.Wait == NoWait || v == lease.Oversized) {
		return Decision{Verdict: Denied, Decider: l.decider(i)}
	}
	refusal, refused := l.lastRefusalLocked()
	switch {
	case v == lease.Oversized:
		i := l.exceededLocked(p.cost)
		if i < 0 {
			i = l.tooLarge
		}
		d := Decision{Verdict: TooLarge, Decider: l.decider(i), balance: l.balanceLocked(now, i)}
		d.Cost = p.cost[i]
		return d
	case v == lease.Refused, l.isDown(now) && l.holder.Denies(now, p.cost):
		l.setDenialLocked(now, l.holder.Denial(now))
		return l.deniedLocked(now)
	case v == lease.NoBudget || l.holder.State() == lease.NoBudget && !l.isDown(now):
		return Decision{Verdict: UnknownBudget, Decider: l.by}
	case l.lost && errors.Is(l.failure.err, ErrNotAllowed):
		return l.notAllowed(l.failure.err)
	case refused && !l.isDown(now) && (p.Request.Wait == NoWait || l.budgetUnknown ||
		l.failure.at >= p.offered || l.phase == pausing && p.shadow):
		return refusal
	case l.isDown(now):
		if denial, ok := l.holder.PartsDenial(now, p.cost); ok {
			l.setDenialLocked(now, denial)
			p.grant.partsDenial = l.deniedLocked(now)
			p.grant.partsDenial.balance.remaining = denial.Left // the rest is unreachable
		}
	case l.isRejectedLocked(now) && (l.isFullLocked() || !p.waitPolicy().waitsForCredits()):
		return l.overloaded(l.failure.err)
	}
	return Decision{Verdict: Pending, Decider: l.by}
}

// exceededLocked returns the first limit that is smaller than cost, or -1. A key is not judged by
// the budget's amounts before it knows whether it has an override.
func (l *leaseCache) exceededLocked(cost lease.Cost) int {
	if !l.holder.LimitsKnown() {
		return -1
	}
	for i, n := range cost {
		if limit := &l.layout.Limits()[i]; n > limit.Bound() && !limit.Blocked {
			return i
		}
	}
	return -1
}

// minRetryAfter is the retry time of a denial that was over when its response arrived. Zero would
// mean that the time is unknown.
const minRetryAfter = time.Millisecond

// denial is the holder's latest refusal. The zero value is none.
type denial struct {
	lease.Denial
	until int64    // Mono
	by    *Decider // the limit; nil until a caller is denied by it
}

// remaining returns how long the denial still stands. Zero or less: it does not.
func (d *denial) remaining(now lease.Reading) time.Duration {
	return time.Duration(d.until - now.Mono)
}

func (l *leaseCache) setDenialLocked(now lease.Reading, d lease.Denial) {
	if d.Limit != l.denial.Limit || d.Left != l.denial.Left {
		l.denial.by = nil
	}
	l.denial.Denial, l.denial.until = d, now.Mono+int64(d.RetryAfter)
}

// deniedLocked returns the decision for the latest denial.
func (l *leaseCache) deniedLocked(now lease.Reading) Decision {
	if l.denial.by == nil {
		l.denial.by = l.decider(l.denial.Limit)
		l.denial.by.Left = l.denial.Left
	}
	d := Decision{Verdict: Denied, Decider: l.denial.by, balance: l.balanceLocked(now, l.denial.Limit)}
	if !l.denial.Guess && !d.lacksSlots() {
		d.RetryAfter = max(l.denial.remaining(now), minRetryAfter)
		d.balance.reset = max(d.balance.reset, d.RetryAfter)
	}
	return d
}

// decider returns a new Decider for a rejection by limit i.
func (l *leaseCache) decider(i int) *Decider { return l.newDecider(l.layout, i) }

func (s *setup) newDecider(lay *layout, i int) *Decider {
	by := lay.describe(i, s.budget)
	by.refused = s.record.limit(lay.Limits()[i])
	return &by
}

// shortest returns the shorter of two delays, of which 0 stands for none.
func shortest(a, b time.Duration) time.Duration { return min(cmp.Or(a, b), cmp.Or(b, a)) }
