package client

import (
	"time"

	"github.com/leased-io/leased/client/internal/verdict"
)

// This file says which decisions reject a request.

// rejects reports whether a part keeps the request from being admitted now. Shadow mode waits for
// the cluster's response, which is what enforcement would act on.
func (r *request) rejects(p *part) bool {
	d := &p.decision
	return d.Verdict != 0 && !d.Allowed() &&
		(r.awaitsResponse(p) || !d.withShadowMode(p.shadow).Allowed())
}

func (r *request) awaitsResponse(p *part) bool {
	return p.decision.Verdict == Pending && (p.Request.Wait != NoWait || r.again) && r.ended == nil
}

// slowestRejection returns the rejecting part with the longest wait, or nil. On a tie, a waiting
// request keeps its queue.
func (r *request) slowestRejection() (slowest *part) {
	for i := range r.parts {
		p := &r.parts[i]
		if !r.rejects(p) {
			continue
		}
		// The cluster knows best, even if it only guesses how long. A part without a path holds up the
		// item, and only its own limiter tells when that ends.
		if p.grant.named || p.decision.Verdict == Pending && !p.exact && p.path == nil {
			return p
		}
		if wait := p.decision.duration(); slowest == nil || wait > slowest.decision.duration() ||
			wait == slowest.decision.duration() && r.waiter.isIn(p) {
			slowest = p
		}
	}
	return slowest
}

// duration returns how long a rejection lasts, as far as that is known.
func (d *Decision) duration() time.Duration {
	switch {
	case d.Verdict == Pending:
		return -1
	case d.Verdict == TooLarge || d.Blocked && d.RetryAfter == 0:
		return noDeadline
	}
	return d.RetryAfter
}

// shouldWait reports whether every rejecting part is to be waited for.
func (r *request) shouldWait() bool {
	for i := range r.parts {
		if p := &r.parts[i]; r.rejects(p) && !r.awaitsResponse(p) &&
			!p.waitPolicy().shouldWait(p.decision) {
			return false
		}
	}
	return r.ended == nil
}

// withShadowMode returns the final decision after the outage policy. Nothing else in this package
// produces Shadowed.
func (d Decision) withShadowMode(shadow bool) Decision {
	if shadow && !d.Allowed() &&
		verdict.Final(verdict.Input{Cause: d.rejectionCause(), Shadow: true}) == verdict.Shadowed {
		d.Verdict, d.Would = Shadowed, d.Verdict
	}
	return d
}

// rejectionCause classifies a decision that does not admit its request.
func (d Decision) rejectionCause() verdict.Cause {
	switch d.Verdict {
	case Denied, TooLarge:
		if d.isKeyBlock() {
			return verdict.Blocked
		}
		return verdict.Exceeded
	case Unavailable, Pending, TooManyKeys, UnknownBudget:
		return verdict.Undecided
	case Invalid:
		if d.noIdentity {
			return verdict.Undecided
		}
		fallthrough
	default:
		return verdict.Failed
	}
}

// isKeyBlock reports whether d is the denial of a blocked key, which shadow mode enforces.
func (d Decision) isKeyBlock() bool {
	return d.Verdict == Denied && d.Decider != nil && d.limit != nil && d.limit.KeyBlocked
}

// lacksSlots reports whether a denial is for slots that are in use. It has no retry time, because a
// slot may be released or renewed at any time.
func (by *Decider) lacksSlots() bool { return by.limit.Concurrent() && !by.Blocked }
