package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/client/internal/tentative"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

// An attempt to admit several parts has three steps, and stops at the first that rejects a part:
//
//  1. Cached denials of direct decisions are looked up, which costs the other parts nothing.
//  2. The parts that need a Limiter are reserved there, and can be refunded (all_local.go).
//  3. The other parts are one direct decision, which the cluster charges whole or not at all
//     (all_direct.go). It comes last because an admitted grant cannot be refunded.

// MaxParts is the maximum number of parts of AdmitAll.
const MaxParts = direct.MaxParts

// maxContended bounds how often a request is decided again because credits that other requests had
// reserved were refunded.
const maxContended = 64

// Part is one of the limits of AdmitAll: a request, and the Limiter or the Key that decides on it.
type Part struct {
	// Limiter decides on the request. If it is nil, Key does.
	Limiter *Limiter
	Key     Key
	// Request is as for Admit, except that Wait must not be NoWait.
	Request Request
}

// AdmitAll admits a request under 1..MaxParts limits, such as one per address and one per API key.
// It charges all parts or none. Parts that share an account or an ancestor count together there.
//
// The error is nil only if the request is admitted. Otherwise it matches the error of each part
// that has rejected the request, such as a *DeniedError, or is an error of Admit.
//
// There is one result for each part, unless their number is out of range. After a rejection, a
// result says how that part alone would have been decided, and holds nothing. If the cluster was
// not asked about the part, its latest responses stand in. After an error of Admit, the verdict is
// zero for the parts that had no decision. Counters has a part's decision if the request is
// admitted or that part has rejected it. A Shadowed part may have no reservation or slot.
//
// The parts that can be decided directly (see KeyedLimiter) take one round trip together. The
// others are reserved from their limiters' leases first. A request that waits for credits keeps its
// place in the queues of all parts, so it is served in about FIFO order.
func AdmitAll(ctx context.Context, parts ...Part) ([]Result, error) {
	if n := len(parts); n < 1 || n > MaxParts {
		return nil, rpc.Invalidf("checks: has %d entries, must have 1..%d", n, MaxParts)
	}
	results := make([]Result, len(parts))
	j := joint{parts: make([]part, len(parts))}
	for i, p := range parts {
		if invalid := p.validate(); invalid != nil {
			return results, rpc.Invalidf("checks[%d]: %w", i, invalid)
		}
		j.parts[i] = part{Part: p, owner: p.setup(), result: &results[i]}
	}
	if err := ctx.Err(); err != nil {
		return results, rpc.Errorf("%w", err)
	}
	err := j.decide(ctx)
	return results, j.finish(err)
}

func (p Part) validate() *budget.FieldError {
	if p.Request.Wait == NoWait {
		return &budget.FieldError{Field: "Request.Wait", Value: "NoWait",
			Allowed: "any other WaitPolicy with AdmitAll"}
	}
	return p.Request.validate()
}

// setup returns the setup of the part's limiter, or nil if that is a zero value.
func (p Part) setup() *setup {
	switch {
	case p.Limiter != nil:
		return p.Limiter.setup
	case p.Key.of.opens():
		return p.Key.of.setup
	}
	return nil
}

// joint is the state of one call of AdmitAll.
type joint struct {
	parts     []part
	outdated  int  // direct decisions that found a session or its terms outdated
	contended int  // see maxContended
	delayed   bool // an imminent denial was waited out
}

// part is the state of a Part.
type part struct {
	Part
	owner *setup
	// result has no verdict until the part is decided in this attempt. That of a direct decision is
	// without shadow mode until finish.
	result *Result
	caller caller

	path         *directPath // nil unless the part is decided directly in this attempt
	cost         lease.Cost  // under the terms of path
	would        Decision    // the rejection for which its shadow limits were waived, or zero
	needsLimiter bool        // the cluster does not decide on it directly
	// epoch is that of the path's table before the request, and denialsEpoch that of the client's.
	epoch, denialsEpoch uint64

	rank               int      // in the order of reservations
	decidedBy          *Limiter // has made this attempt's decision, and not counted it; may be nil
	reservation        *Reservation
	ticket             *tentative.Ticket // of its account; parts of one account share it
	since              int64             // Mono of the request's place in the queues; 0 until it waits
	awaited            bool              // the request has waited for this part
	lapses, nextLapses int               // failed placeholders: so far, and after one more wait
	placeholder        *Reservation      // see all_wait.go; may be nil, or refunded already
	expiry             *time.Timer       // refunds placeholder
}

// key returns the part's key in the tables of its owner.
func (p *part) key() string {
	if p.Limiter != nil {
		return ""
	}
	return p.Key.id
}

func (p *part) isDecided() bool { return p.result.Verdict != 0 }

// isShadowed reports whether the part is decided directly, in shadow mode.
func (p *part) isShadowed() bool {
	return p.path != nil && p.path.terms.Rules.Mode == budget.ModeShadow
}

// rejects reports whether the part keeps the request from being admitted.
func (p *part) rejects() bool {
	return p.isDecided() && !p.result.withShadowMode(p.isShadowed()).Allowed()
}

// failsClosed reports whether the part is rejected because of an outage, and not of overload.
func (p *part) failsClosed() bool {
	return p.result.Verdict == Unavailable && !errors.Is(p.result.cause, ErrOverloaded)
}

func (j *joint) isRejected() bool {
	for i := range j.parts {
		if j.parts[i].rejects() {
			return true
		}
	}
	return false
}

// decide makes attempts until the request is admitted, or waiting cannot help. If the request is
// not admitted, only placeholders are reserved afterwards.
func (j *joint) decide(ctx context.Context) error {
	var pace rpc.Backoff
	for {
		err := j.attempt(ctx)
		if err == nil && !j.isRejected() {
			return nil
		}
		p := j.slowest()
		if err != nil || !j.mayWait() {
			if j.refund(); err != nil || !j.isTransient(ctx, p) {
				return err
			}
			j.reset()
			continue
		}
		// Parts that share an account may each find enough credits at once, but not together.
		if again := p.since != 0; (j.prepareWait(p) || p.result.Verdict != Denied) && again &&
			p.owner.client.cluster.Pause(ctx, pace.Next()) != nil {
			return errors.Join(p.result.Err(), ctx.Err())
		}
		j.reset()
		if err := p.await(ctx); err != nil || p.rejects() {
			return err
		}
		if p.result.Verdict == FailedOpen && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return j.decideAtDeadline(ctx)
		}
	}
}

// decideAtDeadline follows a part that has failed open because the deadline has passed during an
// outage. The other parts stop waiting too, and follow their own policies.
func (j *joint) decideAtDeadline(ctx context.Context) error {
	for i := range j.parts {
		j.parts[i].Request.Wait = WaitForDecision
	}
	err := j.attempt(context.WithoutCancel(ctx))
	if err == nil && j.isRejected() {
		err = errors.Join(j.slowest().result.Err(), ctx.Err())
	}
	if err != nil {
		j.refund()
	}
	return err
}

// attempt decides on the parts that are not decided yet, and does not wait for credits.
func (j *joint) attempt(ctx context.Context) (err error) {
	for again := true; again && err == nil; {
		if j.route(ctx); j.isRejected() {
			return nil
		}
		if err = j.reserve(ctx); err != nil || j.isRejected() {
			return err
		}
		again, err = j.ask(ctx)
	}
	return err
}

// slowest returns the rejecting part with the longest wait.
func (j *joint) slowest() (slowest *part) {
	for i := range j.parts {
		p := &j.parts[i]
		if p.rejects() && (slowest == nil || p.wait() > slowest.wait()) {
			slowest = p
		}
	}
	return slowest
}

// wait returns how long the part's rejection lasts, as far as that is known.
func (p *part) wait() time.Duration {
	if d := p.result; d.Verdict == TooLarge || d.Blocked && d.RetryAfter == 0 {
		return noDeadline
	}
	return p.result.RetryAfter
}

// isTransient reports whether an exact counter might not have rejected p. It then blocks until a
// new attempt can tell, for about a round trip.
func (j *joint) isTransient(ctx context.Context, p *part) bool {
	switch d := p.result.Decision; {
	case p.path != nil && !j.delayed && p.path.isImminent(d):
		j.delayed = true
		return p.owner.client.cluster.Pause(ctx, d.RetryAfter) == nil
	case p.ticket != nil && j.contended < maxContended && (d.Verdict == Denied || p.failsClosed()):
		j.contended++
		return p.ticket.AwaitRefund(ctx)
	}
	return false
}

// mayWait reports whether every rejecting part is to be waited for.
func (j *joint) mayWait() bool {
	return !slices.ContainsFunc(j.parts, func(p part) bool {
		return p.rejects() && !p.Request.Wait.shouldWait(p.result.Decision)
	})
}

// reset prepares the next attempt, after refund.
func (j *joint) reset() {
	for i := range j.parts {
		p := &j.parts[i]
		*p.result, p.path, p.decidedBy, p.ticket, p.would = Result{}, nil, nil, nil, Decision{}
	}
}

// finish completes and counts the results, and returns the error of AdmitAll. err is that of
// decide.
func (j *joint) finish(err error) error {
	admitted := err == nil && !j.isRejected()
	if j.count(admitted); admitted {
		j.spend()
	}
	var rejections []error
	for i := range j.parts {
		p := &j.parts[i]
		d, rejects := &p.result.Decision, p.rejects()
		p.dropPlaceholder()
		if rejects {
			rejections = append(rejections, d.Err())
		}
		switch {
		case p.path != nil && (admitted || rejects):
			*d = p.report()
		case err == nil && !p.isDecided():
			*d = p.estimate()
		}
		// A Limiter may know before its owner that shadow mode has ended, so its rejection stands.
		if !rejects && p.isDecided() {
			*d = d.withShadowMode(p.isInShadowMode())
		}
		if p.caller.waited {
			p.owner.endWait(&p.caller, d.Verdict, err)
		}
	}
	if err != nil {
		return err
	}
	return errors.Join(rejections...)
}

func (p *part) account() account {
	if p.Limiter != nil {
		return p.Limiter.account
	}
	return p.Key.account()
}

// isInShadowMode reports whether the part's budget is known to be in shadow mode.
func (p *part) isInShadowMode() bool {
	if p.owner == nil {
		return false
	}
	policy := p.owner.policy.Load()
	return policy != nil && policy.Shadow
}

// endTickets ends the ticket of each account once. refunded says that reservations were refunded.
func (j *joint) endTickets(refunded bool) {
	for i := range j.parts {
		p := &j.parts[i]
		shares := func(other part) bool { return other.ticket == p.ticket }
		reserved := func(other part) bool { return shares(other) && other.reservation != nil }
		if p.ticket != nil && !slices.ContainsFunc(j.parts[:i], shares) {
			p.ticket.End(refunded && slices.ContainsFunc(j.parts[i:], reserved))
		}
	}
}
