package client

import (
	"context"
	"errors"

	"github.com/leased-io/leased/client/internal/internalapi"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/cost"
)

// admit is the one path of every decision that misses the lock-free pool. It charges all parts or
// none, and writes a result for each. The error is nil if there is a decision.
func (r *request) admit(ctx context.Context, results []Result) (err error) {
	for i := range r.parts {
		p := &r.parts[i]
		p.admitted = p.Hold == HoldReservation && cost.IsAlreadyAdmitted(ctx)
		if p.Hold != HoldSlot {
			p.named = internalapi.NamedHoldOf(ctx).ForPart(i)
		}
	}
	var why Decision // of the latest rejection that the caller has waited on
	for {
		for p := range r.undecided {
			if p.Hold == HoldReservation {
				p.transit = cost.Transit(ctx)
			}
		}
		r.route()
		r.takeCached()
		r.askCluster(ctx)
		if r.applyPolicies() {
			continue // without the limits that shadow mode has waived
		}
		p := r.slowestRejection()
		if p == nil || !r.shouldWait() {
			err = r.errorAfter(p, why)
			break
		}
		if p.decision.Verdict != Pending {
			why = p.decision
		}
		if p.decision.Verdict != Pending || !p.exact && !r.again { // it waits for more than a response
			r.refund()
		}
		if err = r.wait(ctx, p); err != nil {
			break
		}
		if !r.shouldWait() && r.ended == nil { // the head of its queue has passed on a denial
			break
		}
		r.reset()
	}
	r.finish(results, err)
	return err
}

// admitOne is admit for a request of one part, which is valid.
func (h handle) admitOne(ctx context.Context, asked Request) (Result, error) {
	if h.setup == nil {
		return Result{Decision: closedDecision}, nil
	}
	if err := ctx.Err(); err != nil && !h.isClosed.Load() {
		return Result{Decision: Decision{Decider: h.by}}, rpc.Named("budget", h.budget, err)
	}
	if h.hasAmount && asked.Wait != NoWait && h.lookup() == nil {
		h.releaseOtherAmounts(ctx)
	}
	r := newRequest()
	defer r.release()
	r.add(h, asked)
	var results [1]Result
	err := r.admit(ctx, results[:])
	return results[0], err
}

// reset prepares the next attempt. A part that has taken credits of its cache keeps them.
func (r *request) reset() {
	for i := range r.parts {
		if p := &r.parts[i]; p.grant.isEmpty() {
			p.decision, p.grant = Decision{}, grant{}
		}
	}
}

// errorAfter returns the error of a request that stops with the rejection of p, which may be nil.
// There is none unless its context has ended first. why is the latest reason for its wait.
func (r *request) errorAfter(p *part, why Decision) error {
	if p == nil || r.ended == nil || errors.Is(r.ended, errTimedOut) {
		return nil
	}
	if p.decision.Verdict != Pending {
		why = p.decision
	}
	// A request that is shed still gets the denial that the limiter knows.
	switch canceled := errors.Is(r.ended, context.Canceled) && !errors.Is(r.ended, ErrOverloaded); {
	case p.waitPolicy().waitsForCredits() && why.Verdict != 0:
		return rpc.Errorf("%w: %w", why.Err(), r.ended)
	case p.decision.Verdict == Pending || p.decision.Verdict == Unavailable || canceled:
		return rpc.Named("budget", p.budget, r.ended)
	}
	return nil
}
