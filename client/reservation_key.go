package client

import "context"

// Reserve waits until all of cost is admitted, as Limiter.Reserve does. A key with an open
// reservation is not evicted.
func (k Key) Reserve(ctx context.Context, cost Cost) (r *Reservation, err error) {
	err = k.do(func(l *Limiter) (err error) {
		r, err = l.Reserve(ctx, cost)
		return err
	})
	return r, err
}

// TryReserve is like Reserve, but does not wait for credits. See Limiter.TryReserve.
func (k Key) TryReserve(ctx context.Context, cost Cost) (r *Reservation, err error) {
	err = k.do(func(l *Limiter) (err error) {
		r, err = l.TryReserve(ctx, cost)
		return err
	})
	return r, err
}

// DecideReserve is like TryReserve, but also returns the decision. See Limiter.DecideReserve.
func (k Key) DecideReserve(ctx context.Context, cost Cost) (r *Reservation, d Decision, err error) {
	d, err = k.decide(func(l *Limiter) (d Decision, err error) {
		r, d, err = l.DecideReserve(ctx, cost)
		return d, err
	})
	return r, d, err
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
	return k.do(func(l *Limiter) error { return l.Record(cost) })
}
