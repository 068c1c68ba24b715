package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/pipeline"
	"github.com/leased-io/leased/client/internal/recent"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/blocks"
	"github.com/leased-io/leased/internal/direct"
)

// This file has the cluster decide on the parts of a request that no cache has admitted.

const (
	// A sliding window counts a grant until its confirmation, up to a round trip after it was spent.
	// So a caller waits out a denial that ends within imminentRoundTrips, and imminentSlack for the
	// confirmation, but no more than one imminentFraction-th of the period.
	imminentRoundTrips = 3
	imminentSlack      = 2 * time.Millisecond
	imminentFraction   = 16
	// recallPatience bounds how long a caller awaits the recall of unspent credits.
	recallPatience = 500 * time.Millisecond
)

// askCluster decides on all undecided parts, as one item of the client's batch, unless a part has
// rejected the request. Without a response, they are Pending.
func (r *request) askCluster(ctx context.Context) {
	if r.slowestRejection() != nil {
		return
	}
	var buf [MaxParts]*part
	parts, reachable := buf[:0], true
	for p := range r.undecided {
		if p.decision = p.decideWithoutAsking(); p.decision.Verdict == 0 {
			parts = append(parts, p)
			reachable = reachable && p.path != nil && !p.exact && !p.knowsOutage()
		}
	}
	if len(parts) == 0 || r.slowestRejection() != nil {
		return
	}
	if reachable && r.ended == nil && r.takeTurn(ctx, parts) {
		r.sendItem(ctx, parts)
		return
	}
	for _, p := range parts {
		p.decision = Decision{Verdict: Pending, Decider: p.by}
	}
}

// decideWithoutAsking returns what the cluster would say of a part, if that is known.
func (p *part) decideWithoutAsking() Decision {
	if p.path == nil {
		return Decision{}
	}
	if p.layout != p.path.terms.layout || p.hasOwnLimits && p.layout.HasBlocked() {
		if invalid := p.resolve(p.path.terms.layout, false); invalid.Verdict != 0 {
			return invalid
		}
	}
	if isFree(p.cost) && (p.admitted || p.would.Verdict != 0) {
		return p.path.allowedFree(p.id, p.clock.now())
	}
	return p.knownRejection()
}

// knownRejection returns the rejection that the cluster would repeat for a part, or no verdict.
func (p *part) knownRejection() Decision {
	switch {
	case p.path == nil || len(p.cost) != len(p.path.exhausted):
	case p.waitPolicy().waitsForCredits(): // the leader must learn that it waits
		if p.waiters.isContended(p.id) {
			return p.path.tooLarge(p.id, p.cost, p.clock.now())
		}
	case !p.named.BypassesCache(): // otherwise the request's first attempt may have caused the denial
		if denial, found := p.path.cachedDenial(p.id, p.cost, p.clock.now()); found {
			if d := p.path.denied(denial); p.exact || p.shadow || !p.client.isImminent(d) {
				return d
			}
		}
	}
	return Decision{}
}

// sendItem sends an item until its answer is final, and decides on its parts.
func (r *request) sendItem(ctx context.Context, parts []*part) {
	var buf [MaxParts]pipeline.Part
	item, s := buf[:0], parts[0].setup
	for _, p := range parts {
		item = append(item, p.itemPart())
	}
	caller := pipeline.Caller{Waited: r.waited}
	r.beginWait(ctx, parts[0])
	if caller.Span = r.span; !r.waitsForCredits() {
		caller.Deadline = r.decisionDeadline(ctx, s)
	}
	if r.waiter == nil || r.waiter.queue == nil {
		defer s.waiters.asking.Add(-1)
		if s.waiters.asking.Add(1) > MaxWaiters {
			r.ended = ErrOverloaded
		}
	}
	for r.ended == nil {
		for _, p := range parts {
			p.epoch, p.denialsEpoch = p.path.recent.Epoch(), s.client.denials.Epoch()
			if l := p.lookup(); l != nil {
				p.cacheAnswers = l.answers.Load()
			}
		}
		caller.Wait = r.waiter.nextWait(s.clock.now(), r.since)
		res, err := s.client.pipeline.Decide(ctx, caller, item...)
		if err != nil {
			r.itemFailed(ctx, parts, err)
			break
		}
		r.waiter.answered(caller.Wait, &res)
		if res.Verdict > direct.TooLarge {
			r.itemRefused(parts, res.Answer)
			return
		}
		r.itemAnswered(parts, item, &res)
		if res.Verdict == direct.Granted || !r.awaitTruth(ctx, &res) {
			return
		}
		caller.Waited = true
	}
	for _, p := range parts {
		if p.decision = (Decision{Verdict: Pending, Decider: p.by}); p.isClosed.Load() {
			p.decision.Verdict = Closed
		}
	}
}

// itemPart returns the part as the cluster decides it.
func (p *part) itemPart() pipeline.Part {
	item := pipeline.Part{Part: p.path.part(p.id, p.cost, &p.amounts), Terms: p.path.batchTerms}
	switch {
	case p.named != nil:
		named := p.Cost
		if named == nil {
			named = p.layout.Named(p.N)
		}
		item.Hold = &direct.Hold{ID: p.named.ID, Cost: p.layout.allNames(named), Named: true,
			Lifetime: min(p.named.Lifetime+direct.MinLifetime, direct.MaxLifetime)}
	case isFree(p.cost):
	case p.Hold == HoldReservation:
		item.Hold = &direct.Hold{Cost: p.layout.allNames(p.Cost), Lifetime: min(
			p.reservationLifetime+direct.MinLifetime, direct.MaxLifetime), Transit: p.transit}
	case p.Hold == HoldSlot && p.layout.slotPeriod(p.cost) > 0:
		item.Hold = &direct.Hold{Lifetime: max(p.layout.slotPeriod(p.cost), direct.MinLifetime)}
	}
	return item
}

// itemFailed follows an error of the pipeline.
func (r *request) itemFailed(ctx context.Context, parts []*part, err error) {
	_, refused := errors.AsType[*rpc.Refusal](err)
	switch {
	case ctx.Err() != nil:
		r.ended = ctx.Err()
	case errors.Is(err, pipeline.ErrTimeout):
		r.again, r.failure = true, err
		r.waiter.fallBehind()
	case errors.Is(err, pipeline.ErrOutdated), errors.Is(err, ErrClosed):
		r.outdated, r.again = r.outdated+1, true
	case refused, errors.Is(err, pipeline.ErrLate):
		for _, p := range parts {
			p.needsLease, r.again = true, true
		}
	}
}

// itemRefused follows an answer without balances. That does not say which part it is about, so the
// caches of several parts decide on them one by one.
func (r *request) itemRefused(parts []*part, a *direct.Answer) {
	for _, p := range parts {
		switch {
		case a.Verdict == direct.Full &&
			(len(parts) == 1 || !slices.ContainsFunc(parts, (*part).hasShadow)):
			p.decision = p.overloaded(&rpc.Refusal{Err: rpc.ErrFull, Message: a.Detail})
		case a.Verdict == direct.Repeated, a.Verdict != direct.NeedsLease && len(parts) == 1:
			p.decision = p.path.refusal(a)
		default:
			if a.Verdict == direct.NeedsLease && len(parts) == 1 {
				p.path.setNeedsLease(p.needsHold())
			}
			p.needsLease, r.again, p.decision = true, true, Decision{Verdict: Pending, Decider: p.by}
		}
	}
}

// itemAnswered decides on the parts of an answer with balances. If the item is not granted, a part
// that alone would have been is Allowed, and has no grant.
func (r *request) itemAnswered(parts []*part, item []pipeline.Part, res *pipeline.Result) {
	first, onlyTogether := 0, false
	shadowed := slices.IndexFunc(parts, func(p *part) bool { return p.shadow })
	for i, p := range parts {
		balances := res.Balances[first:][:len(p.cost)]
		own := direct.Answer{Verdict: direct.Granted, Balances: balances}
		seen := recent.Observation{Sent: res.Sent.Mono, At: res.At.Mono, Order: res.Order,
			Epoch: p.epoch, Refunding: res.Refunding, Answer: &own}
		switch named := res.Limit >= first && res.Limit < first+len(p.cost); {
		case res.Verdict == direct.Granted:
			p.grant.direct = true
			if item[i].Hold != nil {
				p.grant.hold = p.newHold(item[i].Hold, p.layout, p.cost, res)
			}
		case named:
			own, p.grant.named = *res.Answer, true
			own.Limit, own.Balances = own.Limit-first, balances
			if p.layout.Limits()[own.Limit].Concurrent() && !balances[own.Limit].Blocked {
				own.Guess = true // a slot may be released or renewed at any time
			}
			if own.Verdict == direct.TooLarge { // a block comes before a limit
				if block := p.path.answerFrom(balances, p.cost); block.Verdict == direct.Denied &&
					balances[block.Limit].KeyBlocked {
					own = block
				}
			}
			p.grant.recalling = res.Recalling || res.Unspent && res.Duration <= time.Second
			if len(parts) > 1 && p.path.answerFrom(balances, p.cost).Verdict == direct.Granted {
				onlyTogether, seen.Answer = true, &direct.Answer{Balances: balances}
			}
		default:
			if own = p.path.answerFrom(balances, p.cost); own.Verdict == direct.Granted {
				seen.Answer = &direct.Answer{Balances: balances}
			} else if res.Verdict == direct.Denied && !res.Guess {
				own.Duration = min(own.Duration, res.Duration)
			}
			seen.Refunding = true // the cluster sends no notice of this denial's end
		}
		p.decision = p.path.answered(&own, p.cost)
		r.remember(p, seen)
		first += len(p.cost)
	}
	if res.Verdict == direct.Granted {
		r.waiter.granted(parts, res)
	} else if onlyTogether && shadowed >= 0 {
		// the parts in shadow mode go without, so that the others fit
		if p := r.slowestRejection(); p != nil {
			parts[shadowed].decision, p.decision = p.decision, Decision{Verdict: Allowed, Decider: p.by}
		}
	}
	for _, p := range parts {
		p.grant.missing = res.Verdict != direct.Granted && p.decision.Verdict == Allowed
	}
}

// remember stores the answer for a part, passes it to the part's cache, and opens one if it pays.
func (r *request) remember(p *part, seen recent.Observation) {
	a := seen.Answer
	if p.path.recent.Record(p.id, p.cost, seen) && p.keys != nil &&
		p.path.terms.Rules.Mode != budget.ModeStrict {
		p.openSession()
	}
	p.path.rememberAnswer(p.id, p.cost, a, p.decision, seen.At, p.denialsEpoch)
	switch l := p.lookup(); {
	case l == nil:
	case !l.observe(p, a, seen.Sent) && !p.skipsOwnRecall(l, seen.Sent):
		// A lease that the cache is receiving or returning may have caused the denial.
		waited := time.Duration(seen.At - r.since)
		if p.cache == nil && p.grant.named && r.waiter.hasTicketInQueue() && waited < recallPatience &&
			l.calledSince(seen.Sent) {
			p.grant.recalling = true
			r.waiter.retryAt = min(r.waiter.retryAt, seen.At+int64(max(noticeGrace, waited)))
		}
	case p.cache != nil: // the holder's request accounts for its own leases
		p.decision, p.needsLease, r.again = Decision{Verdict: Pending, Decider: p.by}, true, true
	default: // the part bypasses the cache, so that returns them
		l.drain()
		p.grant.drained = true
	}
	if a.Verdict == direct.Granted && isFree(p.cost) && len(r.parts) == 1 && !p.needsLease &&
		blocks.HasBlockedLevel(p.path.limitsOf(a), p.layout.Levels()) {
		// Before cluster version 10, the cluster grants a cost of 0 to a blocked key.
		p.decision, p.grant = Decision{Verdict: Pending, Decider: p.by}, grant{}
		p.needsLease, r.again = true, true
	}
}

// skipsOwnRecall reports whether a shadow limit has denied a part because of leases, while its
// cache was asking for one. Shadow mode awaits no recall, so it would report a false denial.
func (p *part) skipsOwnRecall(l *leaseCache, sent int64) bool {
	return p.cache != nil && p.grant.recalling && (p.shadow || p.decision.shadow) &&
		l.calledSince(sent)
}

// awaitTruth reports whether an exact counter might not have rejected the request. It then blocks
// until a new attempt can tell: other processes return their unspent credits, or a sliding window
// frees what was spent a period ago. Shadow mode delays no request for that.
func (r *request) awaitTruth(ctx context.Context, res *pipeline.Result) bool {
	p := r.slowestRejection()
	if p == nil || p.decision.Verdict != Denied || p.decision.shadow ||
		p.Request.Wait != WaitForDecision {
		return false
	}
	waited := time.Duration(p.clock.now().Mono - r.since)
	pause, left := max(time.Millisecond, waited), min(recallPatience, p.decisionTimeout())-waited
	if deadline, ok := ctx.Deadline(); ok {
		left = min(left, time.Until(deadline))
	}
	switch {
	case (res.Recalling || p.grant.drained) && 2*pause < left:
	case !r.delayed && p.client.isImminent(p.decision):
		r.delayed, pause = true, untilResend(res)
	default:
		return false
	}
	return p.client.cluster.Pause(ctx, pause) == nil
}

// isImminent reports whether d is the denial of a sliding window that is about to end.
func (c *Client) isImminent(d Decision) bool {
	if d.Kind != budget.KindSliding || d.Blocked || d.RetryAfter <= 0 ||
		d.RetryAfter > d.Per/imminentFraction {
		return false
	}
	rtt := c.pipeline.Status().RTT.Smoothed
	return rtt > 0 && d.RetryAfter <= imminentRoundTrips*rtt+imminentSlack
}
