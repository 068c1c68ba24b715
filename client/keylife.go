package client

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/lease"
)

// Keys come with their first use and go when they are idle, when they make room for others, and
// when the KeyedLimiter is closed.

const (
	// evictAfter is how long a key with credits must be idle by default before a new key evicts it.
	evictAfter = lease.IdleAfter
	// readyKey is how long a key that is not used has credits ready.
	readyKey = time.Minute
	// maxPassed bounds the keys of a shard that are passed over when room is made, because they
	// were used after all.
	maxPassed = 8
	// maxLeaving bounds the keys that were given up and have not given everything back yet. While
	// there are so many, no further key makes room.
	maxLeaving = 16_384
	// batchTime is how long one more batch may take, where many keys give back at once.
	batchTime = 200 * time.Millisecond
	// leaveCalls is how many call timeouts a key that makes room for others has to give back.
	leaveCalls = 5
)

// find returns the cache of a key, and opens one if there is none. If it is nil, the decision says
// why the key cannot have one.
func (k *KeyedLimiter) find(key handle) (*leaseCache, Decision) {
	if !key.isValid() {
		return nil, key.invalidKey()
	}
	switch l, hasRoom := k.add(strings.Clone(key.id), key.account()); {
	case l != nil:
		return l, Decision{}
	case hasRoom:
		return nil, closedDecisionOf(k.setup)
	}
	return nil, Decision{Verdict: TooManyKeys, Decider: k.by}
}

// add opens the cache of a key, unless it has one. The cache is nil if there is no room, or once
// all is closed.
func (k *KeyedLimiter) add(id string, of account) (l *leaseCache, hasRoom bool) {
	if l = k.table.use(id); l != nil {
		return l, true
	}
	if !k.reserve(id) {
		return nil, false
	}
	l, opened := k.table.add(id, func() *leaseCache { return k.open(id, of) })
	if !opened {
		k.table.count.Add(-1)
	}
	return l, true
}

// open returns the limiter of a new key, which has no session, or nil once all is closed.
func (k *KeyedLimiter) open(id string, of account) *leaseCache {
	if k.isClosed.Load() {
		return nil
	}
	terms := k.terms.Load()
	of.priority = k.options.priority
	l := newCache(k.setup, of, terms.Session)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.key.id, l.key.terms, l.usage.last = id, terms, l.clock.now().Mono
	k.indexLocked(l)
	if l.budgetUnknown = !knows(terms.Session); l.budgetUnknown {
		l.wakeLocked()
	} else {
		k.client.scheduler.schedule(min(maxTickInterval, k.options.forgetAfter), l)
	}
	return l
}

// reserve takes a place in the table for a new key, and evicts another key if need be. It reports
// false if no key can be evicted.
func (k *KeyedLimiter) reserve(id string) bool {
	for {
		if k.table.count.Add(1) <= int64(k.options.maxKeys) {
			return true
		}
		k.table.count.Add(-1)
		if !k.evict(k.table.hash(id)) {
			return false
		}
	}
}

// evict evicts the first key that it finds to hold nothing, starting at the shard of hash.
// Otherwise it evicts the key that has been idle longest, if that is at least evictAfter. It
// reports whether there is space now.
func (k *KeyedLimiter) evict(hash uint64) bool {
	if k.leaving.Load() >= maxLeaving {
		return false
	}
	var longest *leaseCache
	var since int64
	for i := range uint64(keyShards) {
		l, used, empty := k.table.shard(hash + i).oldestEvictable(k.options.evictAfter)
		switch {
		case l == nil:
		case empty:
			if k.giveUp(l, (*leaseCache).isEmptyLocked, &k.evicted) {
				return true
			}
		case longest == nil || used < since:
			longest, since = l, used
		}
	}
	return longest != nil && k.giveUp(longest, idleFor(k.options.evictAfter), &k.evicted)
}

// oldestEvictable returns the least recently used key of a shard that is empty or has been idle for
// minIdle, and when it was last used. It returns nil if it finds none.
func (s *keyShard) oldestEvictable(minIdle time.Duration) (l *leaseCache, used int64, empty bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for range min(maxPassed, len(s.byKey)) {
		l := s.order.first()
		l.mu.Lock()
		now := l.clock.now()
		empty := l.isEmptyLocked(now)
		idle := empty || l.isUnusedLocked(now, minIdle)
		used := l.usage.last
		l.mu.Unlock()
		if idle {
			return l, used, empty
		}
		s.moveUp(l) // it was used since it was looked up in the table
	}
	return nil, 0, false
}

// isUnusedLocked reports whether a key has been idle for d, and has no regional debt or pacing
// delay that its eviction would lose.
func (l *leaseCache) isUnusedLocked(now lease.Reading, d time.Duration) bool {
	return l.idleLocked(now, d) && l.holder.PacersFull(now) && l.holder.Owed() == nil
}

// isEmptyLocked reports whether a key has no callers, credits or request, so that evicting it costs
// nothing. A key that has not served the caller that opened it is not empty.
func (l *leaseCache) isEmptyLocked(now lease.Reading) bool {
	return l.call == nil && l.phase != woken && l.usage.served &&
		l.isUnusedLocked(now, 0) && (!l.hasSessionLocked() || l.closeEmptySessionLocked(now))
}

// idleFor returns the condition that a key has been idle for d.
func idleFor(d time.Duration) func(*leaseCache, lease.Reading) bool {
	return func(l *leaseCache, now lease.Reading) bool { return l.isUnusedLocked(now, d) }
}

// forget evicts a key that has been idle for forgetAfter.
func (k *KeyedLimiter) forget(l *leaseCache) {
	k.giveUp(l, func(l *leaseCache, now lease.Reading) bool {
		return l.isUnusedLocked(now, l.forgetAfterLocked())
	}, &k.forgotten)
}

// giveUp evicts a key if evictable, which is called with the key's mu held, agrees. The key then
// returns its credits. giveUp reports whether this call or another one evicted the key.
func (k *KeyedLimiter) giveUp(
	l *leaseCache, evictable func(*leaseCache, lease.Reading) bool, count *atomic.Uint64,
) bool {
	removed, gone := k.table.remove(l, func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		now := l.clock.now()
		if l.closed || !evictable(l, now) {
			return false
		}
		l.shutLocked()
		return true
	})
	if removed {
		count.Add(1)
	}
	return gone
}

// openKeys returns the keys that are in the table.
func (k *KeyedLimiter) openKeys() []*leaseCache { return slices.Collect(k.table.all()) }

// openAndLeavingKeys returns, once each, all keys that were open before the call and are not over.
// It may also return keys that end during the call.
func (k *KeyedLimiter) openAndLeavingKeys() []*leaseCache {
	keys := k.openKeys() // first, because keys move from here to leavingKeys
	k.mu.Lock()
	leaving := maps.Clone(k.leavingKeys)
	k.mu.Unlock()
	for _, l := range keys {
		delete(leaving, l)
	}
	return slices.AppendSeq(keys, maps.Keys(leaving))
}

// leftLocked notes that a key, whose mu is held, is over.
func (k *KeyedLimiter) leftLocked(l *leaseCache) {
	if l.closeErr != nil {
		k.unreturned.Add(1)
	}
	k.mu.Lock()
	if delete(k.leavingKeys, l); len(k.leavingKeys) == 0 {
		k.leavingKeys = nil // a map does not shrink
	}
	k.mu.Unlock()
	if k.leaving.Add(-1) == 0 {
		select {
		case k.allLeft <- struct{}{}:
		default:
		}
	}
}

// Close closes the limiter for all keys. Waiting callers get ErrClosed, in-flight requests
// complete, and all unused credits are returned to their accounts. Close blocks until the cluster
// has accepted them or ctx is done, with the timeouts of Limiter.Close plus extra time for every
// 512 keys. An error that matches ErrUnavailable means that some credits may stay charged, and
// unusable, until their window ends. Later calls wait for the first Close and return its error.
func (k *KeyedLimiter) Close(ctx context.Context) error {
	if !k.opens() {
		return nil
	}
	if !k.shut() {
		select {
		case <-k.ended:
			return k.closeErr
		case <-ctx.Done():
			return rpc.Named("close limiter on", k.budget, ctx.Err())
		}
	}
	k.parent.stop()
	before := k.unreturned.Load()
	for l := range k.table.all() {
		k.table.remove(l, func() bool {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.shutLocked()
			return true
		})
	}
	closing, cancel := closingContext(ctx, closeTime+batchesTime(k.leaving.Load()))
	defer cancel()
	_ = k.client.spend.Flush(closing) // the client keeps what is left
	k.closeErr = k.closeDirect(closing)
	for k.leaving.Load() > 0 && closing.Err() == nil {
		select {
		case <-k.allLeft:
		case <-closing.Done():
		}
	}
	for _, l := range k.openAndLeavingKeys() { // includes keys that were evicted before Close
		l.mu.Lock()
		l.giveUpLocked(ErrUnavailable)
		l.mu.Unlock()
	}
	if n := uint64(k.leaving.Load()) + k.unreturned.Load() - before; n > 0 {
		k.closeErr = rpc.Named("close limiter on", k.budget,
			rpc.Errorf("%w: %d keys may not have returned their credits", ErrUnavailable, n))
	}
	k.parent.close(closing)
	k.client.forget(k)
	close(k.ended)
	return k.closeErr
}
