package client

import (
	"context"
	"errors"
	"time"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/lease"
)

const (
	// DefaultReservationLifetime is how long a reservation may stay open: longer than the longest
	// stream that an LLM provider keeps up.
	DefaultReservationLifetime = 15 * time.Minute
	// MaxReservations bounds the open reservations of one limiter, those that wait included. Beyond it
	// Reserve fails at once with ErrOverloaded.
	MaxReservations = 2 * MaxWaiters
)

// Reservation is a cost that was admitted before it is known: that of an LLM call, say, which is
// known when its stream ends. Its credits are spent until Settle says what was used. It is safe for
// concurrent use.
//
//	r, err := llm.Reserve(ctx, client.Cost{"requests": 1, "tokens": 4096})
//	if err != nil {
//		return err
//	}
//	defer r.Cancel() // does nothing once it is settled
//	answer, err := call(ctx)
//	...
//	return r.Settle(client.Cost{"tokens": answer.Usage.TotalTokens})
//
// What was not used is there for others within a second, in the window that it was taken from and
// in no other. What was used beyond the reservation is owed: the limiter repays it, from the next
// credits that it gets, before it admits anybody.
//
// On a budget with slots the reservation also holds these, until it is settled. A zero Reservation
// was settled already.
type Reservation struct {
	limiter *Limiter
	cost    costParts // which has its parts in few, if they are
	few     [3]costPart

	// Guarded by the limiter's mu.
	slot  *Slot    // nil: it holds none
	holds *holding // nil: it was not admitted, or is settled
}

// Reserve waits until all of cost is admitted, as WaitCost does, and returns a reservation, which
// the caller must settle. This limiter serves its callers in FIFO order, so its small costs wait
// behind a large one; those of other limiters do not. Errors are those of Wait. ctx bounds the
// waiting, and has no part in the reservation's life.
func (l *Limiter) Reserve(ctx context.Context, cost Cost) (*Reservation, error) {
	return l.reserve(ctx, cost, untilAdmitted)
}

// TryReserve is Reserve for a caller that does not wait for its turn: it is decided as DecideCost
// is, within about a round trip. The error is that of the decision, such as a *DeniedError.
func (l *Limiter) TryReserve(ctx context.Context, cost Cost) (*Reservation, error) {
	return l.reserve(ctx, cost, untilDecided)
}

func (l *Limiter) reserve(ctx context.Context, cost Cost, p patience) (*Reservation, error) {
	if l.setup == nil {
		return nil, unopened.Err()
	}
	r := &Reservation{limiter: l}
	r.cost = l.declared.Load().parts(cost, r.few[:0])
	d, err := l.admit(ctx, admission{reservation: r}, p)
	if err == nil {
		err = d.Err()
	}
	if err != nil {
		return nil, err
	}
	return r, nil
}

// Settle says what was really used, in the names of the reserved cost. A metric that actual does
// not name was used as reserved; name it with 0 if nothing of it was used. Settle(nil) says that
// all was used.
//
// Only the first call counts, and so does only the first of Settle and Cancel. Later ones change
// nothing and return ErrSettled. An error that matches ErrCost says that actual makes no sense: the
// reservation is still open then. After its lifetime (ReservationLifetime) a reservation counts as
// used: the first Settle returns ErrExpired, and of actual only what is more becomes debt. After
// the limiter was closed the error is ErrClosed, and nothing is credited.
func (r *Reservation) Settle(actual Cost) error {
	if r.limiter == nil {
		return ErrSettled
	}
	err := r.settle(actual)
	if !errors.Is(err, ErrSettled) {
		r.limiter.observeSettled(r, actual, err)
	}
	return err
}

func (r *Reservation) settle(actual Cost) error {
	l := r.limiter
	l.mu.Lock()
	defer l.mu.Unlock()
	if r.holds == nil {
		return ErrSettled
	}
	used := make(lease.Cost, len(r.holds.layout.limits))
	if !r.holds.outside {
		if err := r.holds.layout.writeUsed(used, r.cost, actual); err != nil {
			return rpc.Named("budget", l.budget, err)
		}
	}
	return l.settleLocked(r, used)
}

// Cancel settles the reservation with nothing used. It does nothing if that was settled before, so
// that it can be deferred.
func (r *Reservation) Cancel() {
	l := r.limiter
	if l == nil {
		return
	}
	l.mu.Lock()
	open := r.holds != nil && !r.holds.overdue
	var err error
	if open {
		err = l.settleLocked(r, make(lease.Cost, len(r.holds.layout.limits)))
	}
	l.mu.Unlock()
	if open {
		l.observeSettled(r, Cost{}, err)
	}
}

// Cost returns what was reserved.
func (r *Reservation) Cost() Cost { return r.cost.byName() }

// Lost returns a channel that is closed when others may have the slots of the reservation before it
// is settled, as Slot.Lost does. It is nil on a budget without slots.
func (r *Reservation) Lost() <-chan struct{} {
	if r.limiter == nil {
		return lostAlready
	}
	r.limiter.mu.Lock()
	defer r.limiter.mu.Unlock()
	if r.slot == nil {
		return nil
	}
	return r.slot.lost
}

// Do reserves cost, calls fn and settles with what fn says was used. If fn does not say, or panics,
// all that was reserved counts as used. The error is that of Reserve, or else of fn and of Settle.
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

// Record says what was used without asking: credits that the limiter holds are spent on it, and the
// rest is owed, as with Reservation.Settle. It never waits. Errors match ErrCost, ErrClosed, or
// ErrUnavailable where nothing is known of the budget yet.
func (l *Limiter) Record(cost Cost) error {
	if l.setup == nil {
		return unopened.Err()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return Decision{Verdict: Closed, Decider: l.by}.Err()
	}
	if l.blind {
		return Decision{Verdict: Unavailable, Decider: l.by}.Err()
	}
	if err := l.layout.writeCost(l.scratch, cost); err != nil {
		return l.invalid(err).Err()
	}
	now := l.clock.now()
	l.usage.last = now.Mono
	l.holder.Record(now, l.scratch)
	l.wakeLocked()
	return nil
}
