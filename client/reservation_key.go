package client

import (
	"context"
	"errors"
)

// Reserve waits until all of cost is admitted, as Limiter.Reserve does. A key with an open
// reservation is not evicted.
func (k Key) Reserve(ctx context.Context, cost Cost) (*Reservation, error) {
	return k.reserve(ctx, cost, untilAdmitted)
}

// TryReserve is like Reserve, but does not wait for credits. See Limiter.TryReserve.
func (k Key) TryReserve(ctx context.Context, cost Cost) (*Reservation, error) {
	return k.reserve(ctx, cost, untilDecided)
}

func (k Key) reserve(ctx context.Context, cost Cost, p patience) (*Reservation, error) {
	for {
		l, refusal := k.of.find(k.key)
		if l == nil {
			return nil, refusal.Err()
		}
		if r, err := l.reserve(ctx, cost, p); !errors.Is(err, ErrClosed) {
			return r, err
		}
		// As in allow.
	}
}

// Do reserves cost, calls fn, and settles with the usage that fn returns, as Limiter.Do does.
func (k Key) Do(
	ctx context.Context, cost Cost, fn func(context.Context) (actual Cost, err error),
) error {
	r, err := k.Reserve(ctx, cost)
	if err != nil {
		return err
	}
	return r.settleAfter(ctx, fn)
}

// Record reports usage without requesting admission, as Limiter.Record does.
func (k Key) Record(cost Cost) error {
	for {
		l, refusal := k.of.find(k.key)
		if l == nil {
			return refusal.Err()
		}
		if err := l.Record(cost); !errors.Is(err, ErrClosed) {
			return err
		}
		// As in allow.
	}
}
