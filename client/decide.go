package client

import (
	"context"

	"github.com/leased-io/leased/client/internal/internalapi"
)

// This file has the methods that Limiter and Key share for a decision.

// AllowCost decides immediately on all of cost or none of it. It never waits for the network, and
// does not overtake waiting callers. It does not retain cost.
func (h handle) AllowCost(cost Cost) Decision {
	r := Request{Cost: cost.orEmpty(), Wait: NoWait}
	if d, decided := h.use().decideFast(r); decided {
		return d
	}
	res, _ := h.admitOne(context.Background(), r)
	return res.Decision
}

// Decide admits or rejects n credits of the budget's default metric. If the limiter does not hold
// them, it blocks until the cluster has decided, which takes one or a few round trips, so it never
// returns Pending. Unlike Wait, it does not wait for a limit to reset. Unlike Allow, it works in
// strict mode (budget.ModeStrict), where no credits are prefetched.
//
// Decide does not take the credits that earlier callers of Wait need, in any process. The exception
// is a caller of Wait that needs the next fixed window: Decide may use the rest of the current one.
// A denial may be repeated for up to a second without asking the cluster again.
//
// If ctx has no deadline, the verdict is Unavailable after DefaultPatience. Unless there is an
// outage, Decision.Err then also matches ErrOverloaded. The error is nil if a decision was made.
// Otherwise it matches ctx's error or ErrOverloaded, and whether the budget has credits left is
// unknown. If the cluster is available but rejects the limiter, for example because its budget was
// deleted, a caller that times out gets the verdict of the last rejection, except in shadow mode.
func (h handle) Decide(ctx context.Context, n int64) (Decision, error) {
	return h.decide(ctx, Request{N: n})
}

// DecideCost is Decide for all of cost, or none of it.
func (h handle) DecideCost(ctx context.Context, cost Cost) (Decision, error) {
	return h.decide(ctx, Request{Cost: cost.orEmpty()})
}

// decide is admitOne for a request that holds nothing, after the lock-free pool.
func (h *handle) decide(ctx context.Context, r Request) (Decision, error) {
	if l := h.use(); l != nil && ctx.Err() == nil {
		if d, decided := l.decideFast(r); decided {
			return d, nil
		}
	}
	res, err := h.admitOne(ctx, r)
	return res.Decision, err
}

// Wait blocks until n credits of the budget's default metric are spent, and returns nil. Callers
// are served in FIFO order. A caller whose ctx is done leaves the queue immediately.
//
// If ctx is done first, the error matches ctx's error and, if the cause is known, ErrDenied (a
// *DeniedError) or ErrUnavailable. Without the option FailFast, Wait does not fail before the
// deadline, because another holder may return credits. If the cluster is unavailable, Wait keeps
// waiting until ctx is done, or fails open after DefaultMaxInterruption if that is the policy. In
// shadow mode, Wait blocks no longer than Decide does.
//
// Errors that occur immediately, or because the budget changed during the wait, match ErrTooLarge
// (a *TooLargeError), ErrCost, ErrUnknownBudget, ErrClosed or ErrOverloaded.
func (h handle) Wait(ctx context.Context, n int64) error {
	return decisionError(h.decide(ctx, Request{N: n, Wait: WaitForCredits}))
}

// WaitCost is Wait for all of cost, or none of it.
func (h handle) WaitCost(ctx context.Context, cost Cost) error {
	return decisionError(h.decide(ctx, Request{Cost: cost.orEmpty(), Wait: WaitForCredits}))
}

// Admit decides on all of a request's cost or none of it. Prefer Decide, Wait and Reserve: Admit is
// their general form, for callers that choose at run time how to wait or whether to hold a slot or
// a reservation. ctx does not affect either after Admit has returned. If ctx is already done, Admit
// returns its error, also with NoWait.
//
// The error is nil if a decision was made, which may be a rejection under every wait policy: check
// Result.Allowed or Result.Err. A cost that is out of range or does not fit the budget has the
// verdict Invalid, and so has a key that does not.
//
// After an error, the verdict is zero and nothing was spent. The error matches ErrOverloaded, ctx's
// error (with WaitForCredits also the cause, as in Wait), or ErrInvalid if the request is
// malformed. A *budget.FieldError then names the field.
func (h handle) Admit(ctx context.Context, r Request) (res Result, err error) {
	if invalid := r.validate(); invalid != nil && h.setup != nil {
		return h.malformed(invalid)
	}
	if r.Hold.isNothing() && !internalapi.NamedHoldOf(ctx).BypassesCache() {
		res.Decision, err = h.decide(ctx, r)
		return res, err
	}
	return h.admitOne(ctx, r)
}
