package client

import "context"

// AcquireSlot blocks until one of the key's slots is free, and acquires it, as Limiter.AcquireSlot
// does. A key with a slot in use is not evicted.
func (k Key) AcquireSlot(ctx context.Context) (s *Slot, err error) {
	err = k.do(func(l *Limiter) (err error) {
		s, err = l.AcquireSlot(ctx)
		return err
	})
	return s, err
}

// AcquireSlotCost is AcquireSlot for all of cost, or none of it.
func (k Key) AcquireSlotCost(ctx context.Context, cost Cost) (s *Slot, err error) {
	err = k.do(func(l *Limiter) (err error) {
		s, err = l.AcquireSlotCost(ctx, cost)
		return err
	})
	return s, err
}

// DecideSlot acquires one of the key's slots if one is free, as Limiter.DecideSlot does. It blocks
// until the cluster responds, so it also serves the first request for a key.
func (k Key) DecideSlot(ctx context.Context) (s *Slot, d Decision, err error) {
	d, err = k.decide(func(l *Limiter) (d Decision, err error) {
		s, d, err = l.DecideSlot(ctx)
		return d, err
	})
	return s, d, err
}

// DecideSlotCost is DecideSlot for all of cost, or none of it.
func (k Key) DecideSlotCost(ctx context.Context, cost Cost) (s *Slot, d Decision, err error) {
	d, err = k.decide(func(l *Limiter) (d Decision, err error) {
		s, d, err = l.DecideSlotCost(ctx, cost)
		return d, err
	})
	return s, d, err
}

// TrySlot acquires a slot if the key holds an idle one, as Limiter.TrySlot does. It never waits for
// the network.
func (k Key) TrySlot() (s *Slot, d Decision) {
	d, _ = k.decide(func(l *Limiter) (d Decision, _ error) {
		s, d = l.TrySlot()
		return d, nil
	})
	return s, d
}
