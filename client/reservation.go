package client

import (
	"context"
	"errors"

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
// beyond the reservation becomes debt, which the limiter repays from its next credits before it
// admits another request.
//
// If the budget has slots, the reservation also holds them until it is settled. A nil or zero
// Reservation is already settled, so Cancel can be deferred before the decision is checked.
type Reservation struct {
	limiter *Limiter
	cost    cost.Parts // backed by buf, if it fits
	buf     [3]cost.Part
	by      *Decider // with balance, the quota at admission
	balance balance
	// noSlots marks a part of AdmitAll that holds nothing, so only rate limits apply to it.
	noSlots bool
	// rejectsSlots marks a part of AdmitAll whose Hold is rejectSlots.
	rejectsSlots bool
	admitted     bool // see cost.AlreadyAdmitted

	// Guarded by the limiter's mu.
	placeholder bool     // see all_wait.go
	keepsSlots  bool     // see reservationInternals.KeepSlots
	slot        *Slot    // nil if the budget has no slots
	holds       *holding // nil before admission and after settlement
}

// Reserve waits until all of cost is admitted, as WaitCost does, and returns a reservation, which
// the caller must settle. Callers are served in FIFO order, so small costs wait behind a large one.
// Errors are those of Wait. ctx limits only the wait, and does not affect the reservation
// afterwards.
func (l *Limiter) Reserve(ctx context.Context, cost Cost) (*Reservation, error) {
	r := Request{Cost: cost.orEmpty(), Wait: WaitForCredits, Hold: HoldReservation}
	return reservationOrError(l.Admit(ctx, r))
}

// TryReserve is a variant of Reserve that does not wait for credits: like Decide, it waits only for
// the cluster's decision. The error is that of the decision, such as a *DeniedError.
func (l *Limiter) TryReserve(ctx context.Context, cost Cost) (*Reservation, error) {
	return reservationOrError(l.Admit(ctx, Request{Cost: cost.orEmpty(), Hold: HoldReservation}))
}

// DecideReserve is a variant of Reserve that returns a decision, as Decide does. The reservation
// is nil unless the decision allows the caller to proceed. Errors are those of Decide.
func (l *Limiter) DecideReserve(ctx context.Context, cost Cost) (*Reservation, Decision, error) {
	res, err := l.Admit(ctx, Request{Cost: cost.orEmpty(), Hold: HoldReservation})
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
	if r == nil || r.limiter == nil {
		return ErrSettled
	}
	r.limiter.mu.Lock()
	defer r.limiter.mu.Unlock()
	r.stopKeepingSlotsLocked()
	return r.settleLocked(actual)
}

func (r *Reservation) settleLocked(actual Cost) error {
	l := r.limiter
	if r.holds == nil {
		return ErrSettled
	}
	used := make(lease.Cost, len(r.holds.layout.Limits()))
	if !r.holds.outside {
		if err := r.holds.layout.ResolveUsage(used, r.cost, actual); err != nil {
			return rpc.Named("budget", l.budget, err)
		}
	}
	l.recordUsageLocked(r.holds, actual)
	return l.settleLocked(r, used)
}

// Cancel settles the reservation with zero usage. It does nothing if the reservation is already
// settled, so it can be deferred.
func (r *Reservation) Cancel() {
	if r == nil || r.limiter == nil {
		return
	}
	l := r.limiter
	l.mu.Lock()
	defer l.mu.Unlock()
	r.stopKeepingSlotsLocked()
	if r.holds != nil && !r.holds.overdue {
		_ = l.settleLocked(r, make(lease.Cost, len(r.holds.layout.Limits()))) // Cancel has no result
	}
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
	if r == nil || r.limiter == nil {
		return lostAlready
	}
	r.limiter.mu.Lock()
	defer r.limiter.mu.Unlock()
	if r.slot == nil {
		return nil
	}
	return r.slot.lost
}

// Do is shorthand for Reserve, a call of fn, and Settle with the usage that fn returns. If fn
// returns no usage or panics, the reservation counts as fully used. The error is that of Reserve,
// or else those of fn and Settle.
func (l *Limiter) Do(
	ctx context.Context, cost Cost, fn func(context.Context) (actual Cost, err error),
) error {
	r, err := l.Reserve(ctx, cost)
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
// holds, and the rest becomes debt, as with Reservation.Settle. Record never waits. Errors match
// ErrCost, ErrClosed, or ErrUnavailable if the budget is not known yet.
func (l *Limiter) Record(cost Cost) error {
	if l.setup == nil {
		return closedDecision.Err()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return Decision{Verdict: Closed, Decider: l.by}.Err()
	}
	if l.budgetUnknown {
		return Decision{Verdict: Unavailable, Decider: l.by}.Err()
	}
	if err := l.layout.Resolve(l.scratch, cost); err != nil {
		return l.invalid(err).Err()
	}
	now := l.clock.now()
	l.usage.last = now.Mono
	if l.recordsShadow(Allowed) || l.layout.Mixed() {
		l.recordShadow(l.layout, l.key.id, l.scratch, recorder.Outcome{RequestCounted: true}, 0)
	}
	l.holder.Record(now, l.scratch)
	l.wakeLocked()
	return nil
}
