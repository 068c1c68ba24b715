package client

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// purgeEvery is how often at most expired allowances are removed.
const purgeEvery = time.Second

// allowances keeps what evicted keys have used of their fallback limits, until the periods of those
// limits end. Otherwise each eviction during an outage would give a key a new allowance.
type allowances struct {
	capacity int

	mu      sync.Mutex
	byKey   map[string]allowance // at most capacity
	purgeAt int64                // Mono
}

// allowance is a key's usage of its fallback limits: FailOpenWithin, or the budget's share.
type allowance struct {
	limits []budget.Limit
	used   []share // one for each limit
	until  int64   // Mono at which the last period ends
}

// saveLocked records the allowance of a key that is about to be evicted, whose mu is held. It
// reports false if there is no space, and the key must stay.
func (t *allowances) saveLocked(l *Limiter, now lease.Reading) bool {
	a := l.allowanceLocked(now)
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.byKey) > 0 && now.Mono >= t.purgeAt {
		maps.DeleteFunc(t.byKey, func(_ string, a allowance) bool { return a.until <= now.Mono })
		t.purgeAt = now.Mono + int64(purgeEvery)
	}
	switch {
	case a.until <= now.Mono:
		return true
	case len(t.byKey) >= t.capacity:
		return false
	case t.byKey == nil:
		t.byKey, t.purgeAt = make(map[string]allowance), now.Mono
	}
	a.used = slices.Clone(a.used)
	t.byKey[l.key.id] = a
	return true
}

// restoreLocked gives a key that was just opened the allowance that it had when it was evicted.
func (t *allowances) restoreLocked(l *Limiter) {
	t.mu.Lock()
	a, found := t.byKey[l.key.id]
	delete(t.byKey, l.key.id)
	t.mu.Unlock()
	switch {
	case !found:
	case l.failOpen:
		l.outsideLocked().own = a.used
	default:
		l.outside = (&outside{shares: a.used}).withLimits(a.limits, l.layout.Limits())
	}
}

// allowanceLocked returns the limiter's usage of its fallback limits. If there is none, until is
// now.
func (l *Limiter) allowanceLocked(now lease.Reading) allowance {
	a := allowance{until: now.Mono}
	switch {
	case l.outside == nil:
	case l.failOpen:
		a.limits, a.used = l.own, l.outside.own
	case l.rulesLocked().Degraded == budget.DegradedShare:
		a.limits, a.used = l.layout.Limits(), l.outside.shares
	}
	for i, s := range a.used {
		if s.used > 0 {
			a.until = max(a.until, s.since+int64(a.limits[i].Per))
		}
	}
	return a
}
