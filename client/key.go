package client

import (
	"context"
	"errors"
)

// Key is the limiter for one key of a KeyedLimiter. Its methods behave like those of Limiter. A Key
// is a small value, meant to be created for one request and discarded. For does not open the key,
// and neither does a direct decision: see KeyedLimiter. The zero Key is closed.
//
// If MaxKeys keys are in use, a call that has to open another one is rejected with TooManyKeys, and
// no credits are spent.
type Key struct {
	of *KeyedLimiter
	// id is the key or, if labeled is set, the result of direct.EncodeLabels. If hasAmount is set,
	// that is wrapped by amounts.Join.
	id                 string
	labeled, hasAmount bool
}

// For returns the limiter for a key. It is cheap and does not open the key. An empty key is a
// missing label: see ForLabels.
func (k *KeyedLimiter) For(key string) Key {
	if key == "" {
		return k.forEmptyKey()
	}
	return Key{of: k, id: key}
}

// forEmptyKey is a separate function so that the compiler inlines For.
//
//go:noinline
func (k *KeyedLimiter) forEmptyKey() Key { return k.ForLabels(map[string]string{keyLabel: ""}) }

// Allow is AllowN(1).
func (k Key) Allow() (d Decision) {
	k.allow(&d, 1)
	return d
}

// AllowN decides immediately on n credits, as Limiter.AllowN does. It does not wait for a key to
// open: the verdict is Pending until the first credits arrive. Use Decide unless the key is busy.
func (k Key) AllowN(n int64) (d Decision) {
	k.allow(&d, n)
	return d
}

// allow is AllowN, and writes its result to the zero Decision d, as Limiter.allow does.
func (k Key) allow(d *Decision, n int64) {
	if k.of.opens() {
		if l := k.of.table.cached(k.id); k.is(l) {
			if l.allow(d, n); d.Verdict != Closed {
				return
			}
		}
	}
	*d, _ = k.decide(func(l *Limiter) (Decision, error) { return l.AllowN(n), nil })
}

// AllowCost decides immediately on all of cost or none of it, as Limiter.AllowCost does.
func (k Key) AllowCost(cost Cost) Decision {
	d, _ := k.decide(func(l *Limiter) (Decision, error) { return l.AllowCost(cost), nil })
	return d
}

// Decide decides on n credits, as Limiter.Decide does. If the credits are not held locally, it
// blocks until the cluster responds, so it also serves the first request for a key. A denial may be
// repeated for up to a second without asking the cluster again.
func (k Key) Decide(ctx context.Context, n int64) (Decision, error) {
	return k.admit(ctx, Request{N: n})
}

// DecideCost is Decide for all of cost, or none of it.
func (k Key) DecideCost(ctx context.Context, cost Cost) (Decision, error) {
	return k.admit(ctx, Request{Cost: cost.orEmpty()})
}

// Wait blocks until n credits are spent, as Limiter.Wait does, and returns the same errors. If it
// has to wait for credits and the key limit is reached, it returns an error that matches
// ErrTooManyKeys.
func (k Key) Wait(ctx context.Context, n int64) error {
	return k.wait(ctx, n, nil)
}

// WaitCost is Wait for all of cost, or none of it.
func (k Key) WaitCost(ctx context.Context, cost Cost) error {
	return k.wait(ctx, 0, cost.orEmpty())
}

func (k Key) wait(ctx context.Context, n int64, cost Cost) error {
	return decisionError(k.admit(ctx, Request{N: n, Cost: cost, Wait: WaitForCredits}))
}

// Quota returns the key's tightest limit, as Limiter.Quota does. It does not open the key. For a
// key that is not open, it is based on the latest direct decision, and is the zero Quota if that is
// not remembered: a KeyedLimiter keeps those of about 16,000 keys.
// Decision.Quota does not depend on that memory.
func (k Key) Quota() Quota {
	if l := k.lookup(); l != nil {
		return l.Quota()
	}
	if !k.of.opens() || k.isAmbiguous() {
		return Quota{}
	}
	return k.of.directQuota(k.id, k.of.clock.now())
}

// Quotas returns the quota of each of the key's limits, as Limiter.Quotas does. It does not open
// the key, and returns nil where Quota returns the zero Quota.
func (k Key) Quotas() []Quota {
	if l := k.lookup(); l != nil {
		return l.Quotas()
	}
	if !k.of.opens() || k.isAmbiguous() {
		return nil
	}
	return k.of.directQuotas(k.id, k.of.clock.now())
}

// Status returns the status of the key. If the key is not open, the status describes the budget
// and, as far as Quota knows it, the key's account. Direct decisions are counted only in
// KeyedLimiter.Status.
func (k Key) Status() Status {
	if l := k.lookup(); l != nil {
		return l.Status()
	}
	of := k.account()
	if !k.of.opens() {
		return Status{Key: of.key, Labels: of.labels}
	}
	l := newLimiter(k.of.setup, of, k.of.parent.terms.Load().Session)
	if !k.isAmbiguous() {
		l.key.id = k.id
	}
	return l.Status()
}

// isAmbiguous reports whether k is an invalid key that looks like the id of another one.
func (k Key) isAmbiguous() bool {
	valid := keyOf(k.id)
	return k.labeled != valid.labeled || k.hasAmount != valid.hasAmount
}

// lookup returns the key's limiter, or nil if the key is not open. It does not count as a use.
func (k Key) lookup() *Limiter {
	if k.of.opens() {
		if l := k.of.table.get(k.id); k.is(l) {
			return l
		}
	}
	return nil
}

// is reports whether l, which the table has under k.id, is the key's limiter. An invalid key can
// equal the id of another one.
func (k Key) is(l *Limiter) bool {
	return l != nil && k.labeled == (l.account.labels != nil) && k.hasAmount == (l.account.amount != 0)
}

// decide returns the result of call on the key's limiter, or the decision that explains why the key
// cannot be opened. If the key is evicted before call gets to it, decide opens it again.
func (k Key) decide(call func(*Limiter) (Decision, error)) (Decision, error) {
	for {
		l, refusal := k.of.find(k)
		if l == nil {
			return refusal, nil
		}
		if d, err := call(l); d.Verdict != Closed && !errors.Is(err, ErrClosed) {
			return d, err
		}
	}
}
