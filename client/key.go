package client

import (
	"context"
	"errors"
)

// Key is the limiter for one key of a KeyedLimiter. Its methods behave like those of Limiter. A Key
// is a small value, meant to be created for one request and discarded. The key is opened on first
// use, not by For. The zero Key is closed.
//
// If MaxKeys keys are in use, a new key is rejected with TooManyKeys, and no credits are spent or
// requested.
type Key struct {
	of  *KeyedLimiter
	key string
}

// For returns the limiter for a key. It is cheap and does not open the key.
func (k *KeyedLimiter) For(key string) Key { return Key{k, key} }

// Allow is AllowN(1).
func (k Key) Allow() Decision { return k.AllowN(1) }

// AllowN decides immediately on n credits, as Limiter.AllowN does. It does not wait for a key to
// open: the verdict is Pending until the first credits arrive.
func (k Key) AllowN(n int64) Decision {
	if k.of.opens() {
		if l := k.of.table.cached(k.key); l != nil {
			if d := l.AllowN(n); d.Verdict != Closed {
				return d
			}
		}
	}
	return k.allow(admission{n: n})
}

// AllowCost decides immediately on all of cost or none of it, as Limiter.AllowCost does.
func (k Key) AllowCost(cost Cost) Decision { return k.allow(cost.admission()) }

func (k Key) allow(a admission) Decision {
	for {
		l, refusal := k.of.find(k.key)
		if l == nil {
			return refusal
		}
		if d := l.allow(a); d.Verdict != Closed {
			return d
		}
		// The key was given up just now: find opens it again, or says that all is closed.
	}
}

// Decide decides on n credits, as Limiter.Decide does. If the credits are not held locally, it
// blocks until the cluster responds, so it also serves the first request for a key.
func (k Key) Decide(ctx context.Context, n int64) (Decision, error) {
	return k.decide(ctx, admission{n: n})
}

// DecideCost is Decide for all of cost, or none of it.
func (k Key) DecideCost(ctx context.Context, cost Cost) (Decision, error) {
	return k.decide(ctx, cost.admission())
}

func (k Key) decide(ctx context.Context, a admission) (Decision, error) {
	for {
		l, refusal := k.of.find(k.key)
		if l == nil {
			return refusal, nil
		}
		if d, err := l.admit(ctx, a, untilDecided); err != nil || d.Verdict != Closed {
			return d, err
		}
		// As in allow.
	}
}

// Wait blocks until n credits are spent, as Limiter.Wait does, and returns the same errors. If the
// key limit is reached, it does not wait but returns an error that matches ErrTooManyKeys.
func (k Key) Wait(ctx context.Context, n int64) error { return k.wait(ctx, admission{n: n}) }

// WaitCost is Wait for all of cost, or none of it.
func (k Key) WaitCost(ctx context.Context, cost Cost) error { return k.wait(ctx, cost.admission()) }

func (k Key) wait(ctx context.Context, a admission) error {
	for {
		l, refusal := k.of.find(k.key)
		if l == nil {
			return refusal.Err()
		}
		if err := l.wait(ctx, a); !errors.Is(err, ErrClosed) {
			return err
		}
		// As in allow.
	}
}

// Status returns the status of the key. If the key is not open, because it was never used or has
// been idle, the status describes only the budget.
func (k Key) Status() Status {
	if k.of.opens() {
		if l := k.of.table.get(k.key); l != nil {
			return l.Status()
		}
		return k.of.statusWithout(k.key)
	}
	return Status{Key: k.key}
}
