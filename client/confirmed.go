package client

import (
	"context"
	"slices"
	"sync"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
)

// The cluster notifies limiters of a change asynchronously. For a change that was made through
// Client.Admin, the client does not wait for that: it drops what its limiters have cached, has each
// one with a session send a request, and waits for the responses.

const (
	// maxCatchUpCalls bounds the calls in which a limiter catches up with a change: one that was in
	// flight, one that opens a session, one that learns the limits, and one that returns credits.
	maxCatchUpCalls = 4
	// maxNamedKeys bounds the keys of a change that are looked up one by one. More count as all.
	maxNamedKeys = 64
)

// catchUp blocks until the limiters of a budget and of its descendants know a change, for at most
// one call timeout.
func (c *Client) catchUp(ctx context.Context, change rpc.Change) {
	ctx, cancel := context.WithTimeout(ctx, c.cluster.CallTimeout())
	defer cancel()
	c.spend.Invalidate(change.Budget)
	var limiters sync.WaitGroup
	c.mu.Lock()
	for l := range c.limiters {
		if l.common().drawsOn(change.Budget) {
			limiters.Go(func() { l.catchUp(ctx, change) })
		}
	}
	c.mu.Unlock()
	limiters.Wait()
}

// catchUpOpened is catchUp for a limiter that began to open at a version of the client's changes.
// A change since then may have come after its session, and before the client knew the limiter.
func (c *Client) catchUpOpened(ctx context.Context, l openLimiter, version uint64) {
	if c.cluster.Changes.ChangedSince(version, l.common().drawsOn) {
		ctx, cancel := context.WithTimeout(ctx, c.cluster.CallTimeout())
		defer cancel()
		l.catchUp(ctx, rpc.Change{Budget: l.common().budget})
	}
}

// drawsOn reports whether a budget is the limiter's own or an ancestor.
func (s *setup) drawsOn(name string) bool {
	return name == s.budget || s.terms.Load().layout.hasLevel(name)
}

func (lay *layout) hasLevel(name string) bool {
	return slices.ContainsFunc(lay.Levels(), func(l budget.Level) bool { return l.Budget == name })
}

func (l *leaseCache) catchUp(ctx context.Context, change rpc.Change) {
	if key := l.account.key; key != "" && change.Budget == l.budget && len(change.Keys) > 0 &&
		l.client.recall(l.budget).Template == "" && !slices.Contains(change.Keys, key) {
		return
	}
	if change.Revision == 0 {
		l.direct.dropDenials()
	}
	awaitClosed(ctx, l.startCatchUp(change.Revision))
	l.waiters.wakeAll(nil)
}

func (k *KeyedLimiter) catchUp(ctx context.Context, change rpc.Change) {
	keys, revision := k.changedKeys(change), change.Revision
	if keys != nil {
		k.forgetKeys(keys)
	} else {
		if revision == 0 {
			k.direct.dropDenials()
			k.waiters.wakeAll(nil)
		}
		k.parent.catchUp(ctx, revision)
		k.resume()
		revision = min(revision, k.terms.Load().Revision) // without the overrides of keys
	}
	var pending []<-chan struct{}
	for l := range k.table.all() {
		if keys != nil && !l.account.matches(keys) {
			continue
		}
		if done := l.startCatchUp(revision); done != nil {
			pending = append(pending, done)
		}
	}
	for _, done := range pending {
		awaitClosed(ctx, done)
	}
}

// changedKeys returns the labels of the keys that a change concerns, or nil if it may concern all.
func (k *KeyedLimiter) changedKeys(change rpc.Change) (keys []budget.Labels) {
	if len(change.Labels) > 0 {
		return []budget.Labels{change.Labels}
	}
	// The template of an ancestor is not known.
	if change.Budget != k.budget || len(change.Keys) > maxNamedKeys {
		return nil
	}
	template := k.terms.Load().template
	for _, key := range change.Keys {
		labels := budget.Labels{{Name: keyLabel, Value: key}}
		if template.String() != "" {
			var found bool
			if labels, found = template.Match(key); !found {
				return nil
			}
		}
		keys = append(keys, labels)
	}
	return keys
}

// catchUp blocks until the terms are at least as new as a revision, or as the call if that is 0.
func (p *parent) catchUp(ctx context.Context, revision uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if revision == 0 || p.id == 0 {
		p.refreshLocked()
	} else {
		p.checkRevisionLocked(revision)
	}
	p.required = p.changes
	for wanted := p.changes; p.confirmed < wanted && !p.closed && ctx.Err() == nil; {
		if p.pending == nil {
			p.pending = make(chan struct{})
		}
		pending := p.pending
		p.mu.Unlock()
		awaitClosed(ctx, pending)
		p.mu.Lock()
	}
}

// awaitClosed blocks until done is closed or ctx is done. It does not block if done is nil.
func awaitClosed(ctx context.Context, done <-chan struct{}) {
	if done != nil {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
}

// catchingUp is a caller that waits until a limiter knows a change.
type catchingUp struct {
	earlier *call // was under way at the change, so its response may be older; may be nil
	calls   int   // that have been decided since
	done    chan struct{}
	next    *catchingUp
}

// startCatchUp drops the limiter's denials, and has it ask the cluster if it has anything else to
// learn. It returns nil if it has not, or knows a revision that is not 0.
func (l *leaseCache) startCatchUp(revision uint64) <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.clock.now()
	if l.closed {
		return nil
	}
	if revision != 0 && !l.lost {
		if s := l.holder.Status(now); s.State == 0 && s.Revision >= revision {
			return nil
		}
	}
	if l.keys != nil && l.call == nil && !l.hasSessionLocked() && !l.wasRefusedLocked() {
		if t := l.keys.terms.Load(); knows(t.Session) {
			l.useTermsLocked(t) // also for a key that has lost its session
		}
	}
	l.forgetDirect(l.key.id)
	l.holder.NotifyCredits(now)
	l.forgetLimitsLocked(now)
	if l.phase == pausing && !l.key.parked {
		l.phase, l.faults = resting, rpc.Backoff{Max: faultMax}
	}
	if l.holder.HasBacklog() || l.expectsCallLocked() {
		l.wakeLocked()
	}
	if !l.expectsCallLocked() {
		return nil
	}
	l.catchingUp = &catchingUp{earlier: l.call, done: make(chan struct{}), next: l.catchingUp}
	return l.catchingUp.done
}

// expectsCallLocked reports whether a call is certain to follow Holder.NotifyKeyChanged.
func (l *leaseCache) expectsCallLocked() bool {
	return !l.closed && !l.key.parked &&
		(l.call != nil || l.keys == nil || l.hasSessionLocked() || l.wasRefusedLocked())
}

// continuesCatchUpLocked follows a call that was decided, and was useful unless it has found a
// change or a fault. It reports whether the next call is due at once.
func (l *leaseCache) continuesCatchUpLocked(c *call, useful bool) bool {
	for link := &l.catchingUp; *link != nil; {
		w := *link
		if w.calls++; useful && c != w.earlier || w.calls == maxCatchUpCalls || !l.expectsCallLocked() {
			*link = w.next
			close(w.done)
		} else {
			link = &w.next
		}
	}
	if l.catchingUp == nil {
		return false
	}
	l.holder.NotifyKeyChanged(l.clock.now())
	return true
}

// endCatchUpLocked releases the callers that wait for a limiter which has ended.
func (l *leaseCache) endCatchUpLocked() {
	for ; l.catchingUp != nil; l.catchingUp = l.catchingUp.next {
		close(l.catchingUp.done)
	}
}
