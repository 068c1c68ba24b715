package client

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/recorder"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/cost"
	"github.com/leased-io/leased/lease"
)

// Reservation is an admitted estimate of a cost that is known only later, such as the tokens of a
// streaming LLM request. Its credits count as spent until Settle reports the actual usage. It is
// safe for concurrent use.
//
//	r, err := llm.Reserve(ctx, client.Cost{"requests": 1, "tokens": 4096})
//	if err != nil {
//		return err
//	}
//	defer r.Cancel() // does nothing after Settle
//	resp, err := call(ctx)
//	...
//	return r.Settle(client.Cost{"tokens": resp.Usage.TotalTokens})
//
// Unused credits are refunded within a second, and only to the window that they came from. Usage
// beyond the reservation becomes the account's debt in the cluster, which is repaid before the
// account is granted more.
//
// If the budget has slots, the reservation also holds them until it is settled. A nil or zero
// Reservation is already settled, so Cancel can be deferred before the decision is checked.
type Reservation struct {
	of      handle
	layout  *layout    // that the cost was admitted under
	cost    cost.Parts // backed by buf, if it fits
	buf     [3]cost.Part
	by      *Decider // with balance, the quota at admission
	balance balance
	slot    *Slot // nil if the budget has no slots

	// The cost is held by the cluster, or taken from a cache, or neither: it is free, or was admitted
	// outside the bound.
	hold  *hold
	cache *leaseCache
	taken lease.Reservation // guarded by the cache's mu

	charged    bool // it was admitted within the bound
	failedOpen bool
	waived     bool             // it is charged to no shadow limit
	shadow     recorder.Outcome // zero unless the shadow report needs its usage
	keepsSlots atomic.Bool      // see reservationInternals.KeepSlots

	// Guarded by the mu of of.reservations.
	state     reservationState
	expiresAt int64 // Mono
	keptUntil int64 // Mono; expiresAt is extended until then
	place     link[Reservation]
}

// Reserve waits until all of cost is admitted, as WaitCost does, and returns a reservation, which
// the caller must settle. Callers are served in FIFO order, so small costs wait behind a large one.
// Errors are those of Wait. ctx limits only the wait, and does not affect the reservation
// afterwards.
func (h handle) Reserve(ctx context.Context, cost Cost) (*Reservation, error) {
	r := Request{Cost: cost.orEmpty(), Wait: WaitForCredits, Hold: HoldReservation}
	return reservationOrError(h.Admit(ctx, r))
}

// TryReserve is a variant of Reserve that does not wait for credits: like Decide, it waits only for
// the cluster's decision. The error is that of the decision, such as a *DeniedError.
func (h handle) TryReserve(ctx context.Context, cost Cost) (*Reservation, error) {
	return reservationOrError(h.Admit(ctx, Request{Cost: cost.orEmpty(), Hold: HoldReservation}))
}

// DecideReserve is a variant of Reserve that returns a decision, as Decide does. The reservation
// is nil unless the decision allows the caller to proceed. Errors are those of Decide.
func (h handle) DecideReserve(ctx context.Context, cost Cost) (*Reservation, Decision, error) {
	res, err := h.Admit(ctx, Request{Cost: cost.orEmpty(), Hold: HoldReservation})
	return res.Reservation, res.Decision, err
}

// Quota returns the quota just after the reservation was admitted, as Decision.Quota does. It
// counts the reserved cost as used.
func (r *Reservation) Quota() Quota {
	if r == nil {
		return Quota{}
	}
	return r.balance.quota(r.by)
}

// Settle reports the actual usage, with the same names as the reserved cost. A metric that actual
// omits counts as used as reserved; set it to 0 if none of it was used. Settle(nil) reports that
// everything was used.
//
// Only the first call of Settle or Cancel takes effect. Later calls change nothing and return
// ErrSettled. An error that matches ErrCost means that actual is invalid, and the reservation stays
// open. After its lifetime (see ReservationLifetime) a reservation counts as fully used: the first
// Settle returns ErrExpired, and only usage beyond the reservation is recorded, as debt. If the
// limiter is closed, the error is ErrClosed and nothing is refunded.
func (r *Reservation) Settle(actual Cost) error {
	if r == nil || r.of.setup == nil {
		return ErrSettled
	}
	var used [budget.MaxLimits]budget.Credits
	if err := r.layout.ResolveUsage(used[:len(r.layout.Limits())], r.cost, actual); err != nil &&
		!r.layout.Empty() {
		if r.of.reservations.isSettled(r) {
			return ErrSettled
		}
		return rpc.Named("budget", r.of.budget, err)
	}
	return r.settle(actual, false)
}

// Cancel settles the reservation with zero usage. It does nothing if the reservation is already
// settled, so it can be deferred.
func (r *Reservation) Cancel() {
	if r != nil && r.of.setup != nil {
		_ = r.settle(nil, true) // Cancel has no result
	}
}

func (r *Reservation) settle(actual Cost, cancel bool) error {
	switch state := r.of.reservations.end(r, cancel); {
	case state == settled:
		return ErrSettled
	case state == unsettled:
		if !cancel {
			r.report(actual)
		}
		r.release(actual, cancel)
		return nil
	case r.of.isClosed.Load():
		return rpc.Named("budget", r.of.budget, ErrClosed)
	}
	if r.keepsSlots.Swap(false) {
		r.release(nil, false)
	}
	var reserved, used [budget.MaxLimits]budget.Credits
	if r.charged {
		r.chargeOverrun(actual, r.resolve(&reserved, nil), r.resolve(&used, actual))
	}
	return rpc.Named("budget", r.of.budget, ErrExpired)
}

// Cost returns what was reserved.
func (r *Reservation) Cost() Cost {
	if r == nil {
		return nil
	}
	return r.cost.Map()
}

// Lost returns a channel that is closed if the reservation's slots are lost before it is settled,
// as Slot.Lost does. It is nil if the budget has no slots.
func (r *Reservation) Lost() <-chan struct{} {
	switch {
	case r == nil || r.of.setup == nil:
		return lostAlready
	case r.slot == nil:
		return nil
	}
	return r.slot.lost
}

// Do is shorthand for Reserve, a call of fn, and Settle with the usage that fn returns. If fn
// returns no usage or panics, the reservation counts as fully used. The error is that of Reserve,
// or else those of fn and Settle.
func (h handle) Do(
	ctx context.Context, cost Cost, fn func(context.Context) (actual Cost, err error),
) error {
	r, err := h.Reserve(ctx, cost)
	if err != nil {
		return err
	}
	return r.settleAfter(ctx, fn)
}

func (r *Reservation) settleAfter(
	ctx context.Context, fn func(context.Context) (actual Cost, err error),
) error {
	defer r.Settle(nil) //nolint:errcheck // counts only if fn panics
	actual, err := fn(ctx)
	return errors.Join(err, r.Settle(actual))
}

// Record reports usage without requesting admission. It is paid from the credits that the limiter
// holds, or else becomes debt, as with Reservation.Settle. Record never waits. Errors match
// ErrCost, ErrInvalid, ErrClosed, or ErrUnavailable if the budget is not known yet.
func (h handle) Record(cost Cost) error {
	switch {
	case h.setup == nil || h.isClosed.Load():
		return closedDecisionOf(h.setup).Err()
	case !h.isValid():
		return h.invalidKey().Err()
	case !knows(h.terms.Load().Session):
		return Decision{Verdict: Unavailable, Decider: h.by}.Err()
	}
	lay := h.currentLayout()
	credits := make(lease.Cost, len(lay.Limits()))
	if err := lay.Resolve(credits, cost); err != nil {
		return h.invalid(err).Err()
	}
	if h.isShadow() || lay.Mixed() {
		h.recordShadow(lay, h.id, credits, recorder.Outcome{RequestCounted: true}, 0)
	}
	if lay.SkipSlots(credits); !isFree(credits) && !h.lookup().spend(lay, credits) {
		h.postRecord(nil, cost, 0, 0)
	}
	return nil
}
