package admission

import (
	"context"
	"errors"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/internal/recorder"
)

// maxTakeAttempts bounds how often Take tries a smaller amount, while others take credits too.
const maxTakeAttempts = 8

// Take charges r.Count credits or, if there are fewer, all that are left. Decision.Granted is the
// amount, and the outcome is Allowed unless that is 0.
func (s *Service) Take(ctx context.Context, r Request) Decision {
	r.MaxWait = 0
	return s.run(ctx, OpTake, r, s.take)
}

func (s *Service) take(ctx context.Context, r Request) Decision {
	return takeWith(r, func(r Request) Decision { return s.charge(ctx, r) })
}

// TakeAsEnforced is Take for a front end that applies shadow mode itself. It charges and decides as
// if the limits were enforced. A shadow report counts one request, with all of r.Count.
func (s *Service) TakeAsEnforced(ctx context.Context, r Request) Decision {
	r.MaxWait = 0
	return s.run(ctx, OpTake, r, s.takeAsEnforced)
}

func (s *Service) takeAsEnforced(ctx context.Context, r Request) Decision {
	if r.Count <= 1 {
		d := s.take(ctx, r)
		return d.AsEnforced()
	}
	_, entry, err := s.prepare(ctx, r)
	if err != nil {
		return rejection(err)
	}
	defer entry.release()
	l := entry.limiterFor(r)
	var denial error
	// Each attempt is a reservation, because the report omits a canceled one.
	d := takeWith(r, func(r Request) Decision {
		held, d := s.admit(ctx, l, r, client.HoldReservation)
		if d.denial != nil {
			denial = d.denial.Err
			held.reservation.Cancel()
		} else if d.Outcome == Allowed {
			_ = held.reservation.Settle(nil) // after an error, all counts as used too
		}
		return d.AsEnforced()
	})
	if denial != nil {
		r.Count -= d.Granted
		rest, _ := r.namedCost(layoutOf(l)) // valid in each attempt
		l.Internal().RecordShadow(rest, denial,
			recorder.Outcome{Unmetered: true, RequestCounted: d.Granted > 0, DenialCounted: d.Shadowed})
	}
	return d
}

// takeWith charges smaller and smaller counts until one is allowed.
func takeWith(r Request, charge func(Request) Decision) (d Decision) {
	n, _ := r.count()
	r.Cost, r.Count, r.CallID = nil, min(n, int64(budget.MaxAmount)), ""
	for range maxTakeAttempts {
		d = charge(r)
		if d.Outcome == Allowed {
			d.Granted = max(1, r.Count)
		}
		left := int64(d.Remaining)
		if errors.Is(d.Err, client.ErrTooLarge) {
			left = int64(d.Limit) // the limiter may not know the account's balance
		}
		if d.Outcome != Denied || left == 0 || r.Count <= 1 {
			break
		}
		if left >= r.Count { // credits that are reserved for others count as remaining
			left = r.Count / 2
		}
		r.Count = left
	}
	return d
}
