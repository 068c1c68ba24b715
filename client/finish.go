package client

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
)

// This file turns what the limits have decided into the result. The order is the same for every
// method and front end:
//
//  1. identity: the limiter is open, and the key and the cost are valid (route);
//  2. block: a blocked key is denied, in every mode and in an outage;
//  3. limit: the cache or the cluster decides;
//  4. outage: without a response, a known denial stands, and then the budget's policy applies;
//  5. shadow: a rejection that no block or enforced limit has caused admits the request.

// applyPolicies applies the outage policy to the parts without a response, and waives the shadow
// limits that have rejected a part. It reports whether some parts must be decided again.
func (r *request) applyPolicies() (again bool) {
	for i := range r.parts {
		p := &r.parts[i]
		if p.decision.Verdict == Pending && (!r.again || r.ended != nil) {
			p.decision = r.decideWithoutResponse(p)
		}
		d := &p.decision
		if d.Allowed() || d.Verdict == 0 || r.awaitsResponse(p) || d.Verdict == Closed {
			continue
		}
		// Shadow mode would admit the part, or its waived rest, without the cluster.
		if p.hasShadow() && !p.hasOwnLimits && !p.grant.named {
			if block, blocked := p.knownKeyBlock(p.id); blocked && d.withShadowMode(true).Allowed() &&
				p.knownBlockCovers(p.id, p.layout, p.cost) && !p.mayEscapeBlock(block) {
				*d = block
			}
		}
		if p.would.Verdict == 0 && p.layout.waive(p.cost, *d) {
			if p.would, *d = *d, (Decision{}); isFree(p.cost) {
				*d = Decision{Verdict: Allowed, Decider: p.by}
			}
		}
	}
	if r.slowestRejection() != nil {
		return false
	}
	for i := range r.parts {
		if p := &r.parts[i]; p.decision.Verdict == 0 || p.grant.missing {
			p.decision, p.grant, again = Decision{}, grant{}, true
		}
	}
	if again {
		r.waiter.askAgain()
	}
	return again
}

// decideWithoutResponse decides on a part that neither its cache nor the cluster has decided. Only
// an outage fails open. Until a caller that waits for credits gives up, it ignores a silence that
// may still be an election or a restart.
func (r *request) decideWithoutResponse(p *part) Decision {
	if r.ended == nil && !p.knowsOutage() {
		return p.decision
	}
	now, waits := p.clock.now(), p.waitPolicy().waitsForCredits()
	switch timedOut := errors.Is(r.ended, errTimedOut); {
	case r.ended == nil && waits && p.untilOutage(now, p.maxInterruption) > 0:
	case p.isDown(now):
		mayFailOpen := r.ended == nil || timedOut || errors.Is(r.ended, context.DeadlineExceeded)
		d := p.decideInOutage(now, mayFailOpen)
		if d.Verdict == Unavailable {
			// A region that exceeds its share is rate limited. Its callers might fail open otherwise.
			return cmp.Or(p.grant.partsDenial, d)
		}
		return d
	case timedOut:
		if p.cache != nil && !p.shadow {
			if refusal, refused := p.cache.lastRefusal(); refused {
				return refusal
			}
		}
		if u, failed := errors.AsType[*rpc.Undecided](r.failure); failed && u.Harmless {
			return p.overloaded(u) // responses to other requests may have cleared the detector's error
		}
		return p.overloaded(p.client.detector.LastError())
	case waits || errors.Is(r.ended, ErrOverloaded):
		if d, denied := p.knownDenial(now, p.cost); denied {
			return d
		}
		fallthrough
	case !errors.Is(r.ended, context.Canceled):
		if p.cache != nil && !p.shadow {
			if refusal, refused := p.cache.lastRefusal(); refused {
				return refusal
			}
		}
	}
	return p.decision
}

// waive removes the shadow limits of a mixed hierarchy from a cost if they may have caused d. It
// reports whether that has changed the cost. The request is then decided again, so only an enforced
// limit rejects it, and every admitted request is charged to all enforced limits.
func (lay *layout) waive(cost lease.Cost, d Decision) bool {
	return lay.Mixed() && d.Verdict != Invalid &&
		d.withShadowMode(d.limit == nil || d.shadow).Allowed() && lay.DropShadow(cost)
}

// refund gives back what the parts of a request that is not admitted have taken.
func (r *request) refund() {
	for i := range r.parts {
		p := &r.parts[i]
		if p.grant.failedOpen {
			p.outside.refund(p.id, p.grant.at, p.grant.draws)
		}
		if taken := p.grant.reservation; taken != nil {
			if p.decision = taken.cache.refund(p); !r.waiter.isIn(p) { // it must not wake itself
				p.waiters.wakeHead(p.id, false)
			}
		}
		if held := p.grant.hold; held != nil { // a block has become known during the round trip
			held.abandon()
			held.settle(nil, true)
			p.grant.hold, p.grant.direct = nil, false
		}
		p.grant.slot.Release()
		p.grant.reservation, p.grant.slot, p.grant.failedOpen = nil, nil, false
	}
}

// finish writes the results, and counts and records the decisions. err is that of admit.
func (r *request) finish(results []Result, err error) {
	rejecting := r.slowestRejection()
	admitted := err == nil && rejecting == nil
	if !admitted {
		r.refund()
	}
	if w := r.waiter; w != nil && w.queue != nil {
		if rejecting != nil && rejecting.exact && rejecting.decision.Verdict == Denied &&
			w.isIn(rejecting) && w.decides {
			rejecting.waiters.headDenied(w, rejecting)
		}
		w.queue.of.waiters.leave(w, true)
	}
	for i := range r.parts {
		p := &r.parts[i]
		switch {
		case p.setup == nil:
			results[i].Decision, p.rejected = closedDecision, true
			continue
		case admitted:
			results[i] = p.admit()
		case err != nil:
			results[i].Decision = Decision{Decider: p.by}
		case r.rejects(p):
			results[i].Decision, p.rejected = p.decision, true
			p.count(p.decision)
			if p.decision.Verdict == Pending {
				p.noWaitPending.Add(1)
			}
		case p.decision.Verdict == 0:
			results[i].Decision = p.estimate().withShadowMode(p.shadow)
		default:
			results[i].Decision = p.decision.withShadowMode(p.shadow)
		}
		if r.waited {
			p.record.wait(time.Duration(p.clock.now().Mono - r.since))
		}
	}
	if r.span != nil {
		r.span.End(results[0].Verdict.String(), err)
	}
}

// admit completes a part of an admitted request, and returns its result.
func (p *part) admit() (res Result) {
	// enforced is what enforcement of all limits would have decided.
	enforced, d := cmp.Or(p.would, p.decision), p.decision.withShadowMode(p.shadow)
	if p.would.Verdict != 0 && d.Verdict == Allowed { // the quota stays that of the enforced limits
		d.Verdict, d.Would = Shadowed, p.would.Verdict
	}
	if p.count(d); !enforced.Allowed() {
		p.count(enforced)
	}
	if p.grant.direct {
		p.path.spent(p.cost)
	}
	whole := p.cost
	if p.would.Verdict != 0 || p.cost == nil {
		whole = p.amounts[:len(p.layout.Limits())]
		_ = p.layout.resolve(whole, p.Request) // what is invalid costs nothing
	}
	p.traceOutside(whole, enforced)
	res.Decision = d
	switch {
	case p.Hold == HoldReservation:
		res.Reservation = p.newReservation(d, enforced)
		return res
	case p.Hold == HoldSlot:
		res.Slot = p.newSlot(d)
	case p.grant.hold != nil: // it only lets the cluster recognize a retry
		p.grant.hold.settle(nil, false)
	}
	if taken := p.grant.reservation; taken != nil {
		taken.cache.settle(taken, p.cost, p.cost)
	}
	if p.grant.failedOpen {
		p.outside.addUsage(p.handle, p.N, p.Cost)
	}
	if p.hasShadow() && enforced.Verdict != Invalid {
		p.recordShadow(p.layout, p.id, whole, p.shadowOutcome(p.layout, enforced, p.grant.failedOpen), 0)
	}
	return res
}

// traceOutside records an admission without credits in the trace. whole is the part's cost with its
// waived limits.
func (p *part) traceOutside(whole lease.Cost, enforced Decision) {
	if p.sink == nil || enforced.Verdict == Allowed {
		return
	}
	e := trace.Event{Kind: trace.KindShadow, Budget: p.budget, Key: p.account().key, Count: 1}
	e.First = p.clock.now().Mono
	if e.Last = e.First; p.layout.Empty() && p.grant.failedOpen {
		e.N = p.N
		for _, n := range p.Cost {
			e.N += n
		}
		p.sink(p.asFailOpen(e))
	}
	for i, n := range whole {
		limit := &p.layout.Limits()[i]
		e.Budget, e.Metric = p.layout.Owner(i, p.budget), limit.Metric
		e.Per, e.N = int64(limit.Per), int64(n)
		switch charged := p.decision.Allowed() && p.cost[i] > 0; {
		case n > 0 && !charged:
			p.sink(e)
		case n > 0 && p.grant.failedOpen:
			p.sink(p.asFailOpen(e))
		}
	}
}
