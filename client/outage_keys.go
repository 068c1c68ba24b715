package client

import (
	"slices"

	"github.com/leased-io/leased/lease"
)

// outageKeys is the number of open keys above which a new key replaces another during an outage.
// No key is decided directly then, so each would keep a Limiter of about 3 KB. Known denials and
// used shares outlive an eviction.
const outageKeys = 2 * keyShards

// evictInOutage evicts a key without a session from the shard of a new key, if there is an outage.
func (k *KeyedLimiter) evictInOutage(id string) {
	if k.table.count.Load() < outageKeys || !k.knowsOutage() {
		return
	}
	l := k.table.shard(k.table.hash(id)).oldestSessionless()
	if l == nil || !k.giveUp(l, (*Limiter).isSessionlessLocked, &k.evicted) {
		return
	}
	// The key ends here, because the scheduler's one goroutine falls behind thousands of callers.
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.session == 0 && l.call == nil { // another caller may have evicted it with a session
		l.giveUpLocked(nil)
		k.client.scheduler.forget(l)
	}
}

// oldestSessionless returns one of the least recently used keys that has no session, or nil.
func (s *keyShard) oldestSessionless() *Limiter {
	s.mu.Lock()
	defer s.mu.Unlock()
	for range min(maxPassed, len(s.byKey)) {
		l := s.order.first()
		s.moveUp(l) // so that concurrent callers choose different keys
		l.mu.Lock()
		found := l.isSessionlessLocked(l.clock.now())
		l.mu.Unlock()
		if found {
			return l
		}
	}
	return nil
}

// isSessionlessLocked reports whether a key has served its callers, and has no session, no
// request, and no override that it has learned from an earlier session.
func (l *Limiter) isSessionlessLocked(now lease.Reading) bool {
	return l.session == 0 && l.call == nil && (l.usage.counts != (Counters{}) || l.key.servedPart) &&
		l.isUnusedLocked(now, 0) &&
		slices.Equal(l.layout.Limits(), l.account.lower(l.key.terms.Session).Limits)
}
