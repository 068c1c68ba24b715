package client

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/amounts"
	"github.com/leased-io/leased/transport/wire"
)

// maxKeyLimits bounds the keys with a plan or override that a KeyedLimiter remembers.
const maxKeyLimits = 16_384

// keyLimits has the last known amounts of keys with a plan or override, for their shares during an
// outage. It outlives sessions, evictions and edits of the budget. The zero value is empty.
type keyLimits struct {
	used  atomic.Bool // put has been called, so get needs the lock
	mu    sync.RWMutex
	byKey map[string][]keyLimit // the slices are never modified
}

// keyLimit is a key's own amount of one limit.
type keyLimit struct {
	owner         string // the budget that defines the limit
	id            budget.LimitID
	amount, burst budget.Credits
}

// limitAt returns limit i of a layout of the named budget, with its amounts for all keys.
func (y *layout) limitAt(i int, name string) keyLimit {
	l := &y.Limits()[i]
	return keyLimit{owner: y.Owner(i, name), id: l.ID(), amount: l.Amount, burst: l.Burst}
}

// rememberLimits replaces what is known about a key. amountOf returns the key's amount and burst of
// limit i of y, or 0 if they are those of all keys.
func (k *KeyedLimiter) rememberLimits(
	id string, y *layout, amountOf func(i int) (amount, burst budget.Credits),
) {
	_, requested, _ := amounts.Split(id)
	var own []keyLimit // most keys have none
	for i := range y.Limits() {
		if amount, burst := amountOf(i); amount != 0 && amount != requested {
			l := y.limitAt(i, k.budget)
			l.amount, l.burst = amount, burst
			own = append(own, l)
		}
	}
	if !slices.Equal(own, k.limits.get(id)) {
		k.limits.put(id, own)
	}
}

// rememberLimitsLocked takes the limits of a key's session.
func (l *leaseCache) rememberLimitsLocked() {
	shared := l.keys.terms.Load().layout
	l.keys.rememberLimits(l.key.id, l.layout, func(i int) (amount, burst budget.Credits) {
		if own := l.layout.limitAt(i, l.budget); !shared.has(own, l.budget) {
			return own.amount, own.burst
		}
		return 0, 0
	})
}

// has reports whether a layout of the named budget has a limit with the same amounts.
func (y *layout) has(l keyLimit, name string) bool {
	for i := range y.Limits() {
		if y.limitAt(i, name) == l {
			return true
		}
	}
	return false
}

// knownLimits returns the limits of a part's account. A key without session has the last known
// amounts of its plan or override.
func (p *part) knownLimits(of account) []budget.Limit {
	limits := p.layout.Limits()
	if p.hasOwnLimits || p.keys == nil {
		return limits
	}
	if p.cache == nil {
		limits = of.lower(wire.Session{Limits: limits, Levels: p.layout.Levels()}).Limits
	}
	for _, own := range p.keys.limits.get(p.id) {
		for i := range limits {
			if limits[i].ID() == own.id && p.layout.Owner(i, p.budget) == own.owner {
				limits = slices.Clone(limits)
				limits[i].Amount, limits[i].Burst = own.amount, own.burst
			}
		}
	}
	if path := p.currentPath(); path != nil && len(path.exhausted) == len(limits) {
		for i, b := range path.recentBalances(p.id, p.clock.now()) {
			if limits[i].Blocked && !b.Blocked { // the key's own amount replaces the budget's 0
				limits = slices.Clone(limits)
				limits[i].Blocked = false
			}
		}
	}
	return limits
}

func (t *keyLimits) get(id string) []keyLimit {
	if !t.used.Load() {
		return nil
	}
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.byKey[id]
}

// put stores the limits of a key, or removes it if there are none. A full table drops another key.
func (t *keyLimits) put(id string, own []keyLimit) {
	t.used.Store(true)
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.byKey, id)
	if len(own) == 0 {
		return
	}
	if t.byKey == nil {
		t.byKey = map[string][]keyLimit{}
	}
	for other := range t.byKey {
		if len(t.byKey) < maxKeyLimits {
			break
		}
		delete(t.byKey, other)
	}
	t.byKey[strings.Clone(id)] = own
}

// dropDefaults removes the keys whose amounts are those of all keys. Their sessions have seen an
// edit of the budget before the parent session did.
func (t *keyLimits) dropDefaults(shared *layout, name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.byKey, func(_ string, own []keyLimit) bool {
		return !slices.ContainsFunc(own, func(l keyLimit) bool { return !shared.has(l, name) })
	})
}
