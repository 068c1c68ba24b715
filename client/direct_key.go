package client

import (
	"context"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

const (
	// recentKeys is how many keys a KeyedLimiter remembers the latest direct decision of. That takes
	// about 2 MB for a budget with one limit, once so many keys were used.
	recentKeys = 16_384
	// maxOutdated bounds how often one request finds the parent session or its terms outdated before
	// it falls back to a Limiter.
	maxOutdated = 3
)

var _ directOwner = (*KeyedLimiter)(nil)

// admit decides on a request that may go direct. The key's Limiter decides it if that has leases,
// waiters or a debt, or if the cluster cannot decide it directly.
func (k Key) admit(ctx context.Context, r Request) (Decision, error) {
	if !k.of.opens() {
		return closedDecision, nil
	}
	l := k.of.table.cached(k.id)
	if l == nil {
		l = k.of.table.use(k.id)
	}
	if !k.is(l) {
		l = nil
	}
	alive := ctx.Err() == nil
	if l != nil && alive {
		if d, decided := l.fast.Load().decide(l, r); decided {
			return d, nil
		}
	}
	if k.hasAmount && l == nil {
		k.releaseOtherAmounts(ctx)
	}
	var c caller
	d, step, err := Decision{}, stepUseLimiter, error(nil)
	if alive && k.of.parent.takesBatches() && k.needsNoLimiter(l) {
		d, step, err = k.decideDirect(ctx, r, &c)
	}
	if step != stepDone {
		d, err = k.decideByLimiter(ctx, r, &c)
	}
	if c.waited {
		k.of.endWait(&c, d.Verdict, err)
	}
	return d, err
}

func (k Key) decideByLimiter(ctx context.Context, r Request, c *caller) (Decision, error) {
	// In shadow mode, the Limiter admits a caller that gives up or times out while it waits.
	shadow := k.of.parent.terms.Load().Rules.Mode == budget.ModeShadow
	shed := !shadow && k.of.sheds(ctx, r, c)
	if err := ctx.Err(); err != nil && k.isValid() && !k.of.closed.Load() && (!c.waited || !shadow) {
		return k.of.canceled(err)
	}
	if shed {
		k.of.countRefusal(Unavailable)
		return k.of.overloaded(k.of.client.detector.LastError()), nil
	}
	d, err := k.decide(func(l *Limiter) (Decision, error) {
		return l.admitSlow(ctx, r, held{}, nil, c)
	})
	if d.Verdict == TooManyKeys && shadow {
		if block, blocked := k.of.knownKeyBlock(k.id); blocked {
			return block, nil
		}
		d = d.withShadowMode(true)
		k.recordWithoutLimiter(r, d)
	}
	return d, err
}

// sheds reports whether a caller has spent its time on a direct decision, although the cluster
// responds. A Limiter and a session for its key would only add to the load.
func (k *KeyedLimiter) sheds(ctx context.Context, r Request, c *caller) bool {
	if !c.timedOut || r.Wait != WaitForDecision ||
		time.Duration(k.clock.now().Mono-c.since) < k.decisionTimeout()/2 {
		return false
	}
	k.awaitOutage(ctx, nil)
	return !k.isDown(k.clock.now())
}

// needsNoLimiter reports whether the key can be decided directly. l is its Limiter, or nil.
func (k Key) needsNoLimiter(l *Limiter) bool {
	if l == nil {
		return k.isValid() && !k.of.debts.Has(k.id)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	dormant := !l.hasSessionLocked() && l.call == nil && l.phase != woken
	return (dormant || l.holder.Rules().Mode == budget.ModeStrict) && l.canBeBypassedLocked()
}

// isValid reports whether the key passes account.validate.
func (k Key) isValid() bool {
	template := k.of.parent.terms.Load().template
	key, _ := k.split()
	if k.hasAmount && k.validateAmount() != nil {
		return false
	}
	if !k.labeled {
		return account{key: key}.validate(template) == nil
	}
	labels, _ := direct.AppendLabels(make(budget.Labels, 0, budget.MaxLabels), key)
	return len(labels) > 0 && labels.Validate() == nil && fitsTemplate(labels, template) == nil
}

// decideDirect decides on a request under the parent session. Its step is stepDone or
// stepUseLimiter.
func (k Key) decideDirect(ctx context.Context, r Request, c *caller) (Decision, directStep, error) {
	for range maxOutdated {
		p := k.of.awaitDirectPath(ctx, c)
		if p == nil {
			break
		}
		d, step, err := p.decide(ctx, k.id, r, c)
		if step == stepPromote {
			k.promote(p)
			step = stepDone
		}
		if step != stepRetry {
			return d, step, err
		}
	}
	return Decision{}, stepUseLimiter, nil
}

// awaitDirectPath returns the current path, and waits while the parent opens its session or
// refreshes its terms. It returns nil if ctx is done, or the cluster makes no direct decisions now.
func (k *KeyedLimiter) awaitDirectPath(ctx context.Context, c *caller) *directPath {
	var timeout <-chan time.Time
	for {
		p, pending := k.directPath()
		if pending == nil {
			return p
		}
		if timeout == nil {
			now := k.clock.now()
			k.beginDirectWait(ctx, c, now)
			wait := k.unavailableAfter
			if deadline := k.decisionDeadline(ctx, c); deadline != 0 {
				wait = min(wait, time.Duration(deadline-now.Mono))
			}
			timeout = time.After(wait)
		}
		select {
		case <-pending:
		case <-timeout:
			c.timedOut = true
			return nil
		case <-ctx.Done():
			return nil
		}
	}
}

// directPath returns the path of the parent session, or what parent.session says to wait for. Both
// are nil if the cluster makes no direct decisions now.
func (k *KeyedLimiter) directPath() (*directPath, <-chan struct{}) {
	id, t, _ := k.parent.session()
	if p := k.direct.path.Load(); p.matches(id, t) {
		return p, nil
	}
	k.direct.mu.Lock()
	defer k.direct.mu.Unlock()
	id, t, pending := k.parent.session()
	if id == 0 {
		return nil, pending
	}
	return k.directPathLocked(k, id, t, recentKeys), nil
}

// promote opens a Limiter and a session for a busy key. If there is no room for one, the key stays
// with direct decisions. It does not call Holder.Prefetch, whose spare credits the leader does not
// recall: other clients would be denied the last credits of a burst.
func (k Key) promote(p *directPath) {
	if p.terms.Rules.Mode != budget.ModeStrict {
		k.openSession()
	}
}

// openSession opens a Limiter and a session for the key, if there is room.
func (k Key) openSession() {
	l := k.lookup()
	if l == nil {
		if l, _ = k.of.add(strings.Clone(k.id), k.account(), 0); l == nil {
			return
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed && !l.hasSessionLocked() && l.call == nil {
		l.key.promoted, l.usage.last = true, l.clock.now().Mono
		l.wakeLocked()
	}
}

func (k *KeyedLimiter) directResponded(id lease.SessionID, t *terms, outcome lease.Outcome) {
	k.parent.responded(id, t, outcome)
}

// forgetDirect drops what direct decisions have said about keys whose settings have changed. The
// labels may also be part of other keys, so those lose their denials. It reads the new amounts of
// up to maxRechecks keys that had their own. The others keep their last known amounts.
func (k *KeyedLimiter) forgetDirect(keys []budget.Labels) {
	p := k.direct.path.Load()
	if p != nil {
		p.recent.Invalidate()
	}
	var known []string
	for _, labels := range keys {
		id, plain := labels.Key()
		if !plain {
			id = direct.EncodeLabels(labels)
		}
		if p != nil {
			p.recent.Forget(id)
		}
		if len(known) < maxRechecks && k.limits.get(id) != nil {
			known = append(known, id)
		}
	}
	k.recheck(known)
}
