package admission

import (
	"cmp"
	"context"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admission/errs"
	"github.com/leased-io/leased/client/admission/firsthit"
)

var errFirstHitOperation = invalidf("limit.first_hit: is true, must be false except in a single " +
	"check, a batch, a peek, a reset, or a reservation that does not wait")

// runFirstHit is dispatch for a request with FirstHit. The cluster decides it like any other inline
// limit, except during an upgrade: see package firsthit.
func (s *Service) runFirstHit(ctx context.Context, op Operation, r Request, h handler) Decision {
	switch {
	case r.MaxWait > 0 || op != OpCheck && op != OpPeek && op != OpReserve && op != OpReset:
		return rejection(errFirstHitOperation)
	case r.Limit == nil || cmp.Or(r.Limit.Kind, budget.KindWindow) != budget.KindWindow ||
		r.Limit.Align != "":
		return rejection(invalidf(
			"limit.first_hit: is true, must be false unless kind is window, without align"))
	case len(r.Labels) > 1 || len(r.Labels) == 1 && r.Labels[KeyLabel] == "":
		return rejection(invalidf("key: must be omitted or have 1..%d bytes, without other labels",
			budget.MaxKeyLen))
	}
	r.FirstHit = false
	// This authorizes the caller, and says whether the request can carry its amount.
	resolved, err := s.resolveInline(ctx, r)
	if err != nil {
		return classifyShed(ctx, rejection(err))
	} else if resolved.amount.asked == 0 {
		return s.dispatch(ctx, r, h)
	}
	state := s.firstHit.State(ctx,
		firsthit.ID{Name: r.Budget, Per: r.Limit.Per, Access: s.firstHitAccess(ctx, op, resolved)})
	if state.Forbidden != nil { // a common window could end a lockout just after it began
		return rejection(state.Forbidden)
	}
	if !state.Known && !isDown(s.client) { // the key may have a count that this would miss
		return classifyShed(ctx, rejection(cmp.Or(ctx.Err(), errs.ErrSlow)))
	}
	if !state.Emulated {
		r.Limit = new(*r.Limit)
		r.Limit.FirstHit = true
	}
	if state.MayHaveEmulated {
		return s.emulateFirstHit(ctx, op, r, h)
	}
	return s.dispatch(ctx, r, h)
}

// firstHitAccess returns what may be written on behalf of a resolved request. Converting an
// existing budget changes the windows of all its callers.
func (s *Service) firstHitAccess(ctx context.Context, op Operation, r Request) firsthit.Access {
	switch grants, err := s.authorizer.Authenticate(ctx, r.Caller); {
	case err != nil, r.readOnly:
		return firsthit.ReadOnly
	case grants.MayChange(r.Budget, ""):
		return firsthit.Change
	case (op == OpCheck || op == OpReserve) && grants.MayLease(r.Budget, budget.LabelsOf(r.Labels)):
		return firsthit.Decide
	}
	return firsthit.ReadOnly
}
