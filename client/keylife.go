package client

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
)

// Keys come with their first use and go when they are idle, when they make room for others, and
// when the KeyedLimiter is closed.

const (
	// evictAfter is how long a key must not have been used to make room for another.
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

// find returns the limiter of a key, and opens it if there is none. If it is nil, the decision says
// why the key cannot be opened.
func (k *KeyedLimiter) find(key string) (*Limiter, Decision) {
	if !k.opens() {
		return nil, unopened
	}
	if l := k.table.use(key); l != nil {
		return l, Decision{}
	}
	if err := budget.ValidateKey(true, key); err != nil {
		k.countRefusal(Invalid)
		return nil, Decision{Verdict: Invalid, Decider: &Decider{Budget: k.budget, cause: err}}
	}
	if !k.reserve() {
		k.countRefusal(TooManyKeys)
		return nil, Decision{Verdict: TooManyKeys, Decider: k.by}
	}
	l, opened := k.table.add(strings.Clone(key), k.open)
	if !opened {
		k.table.count.Add(-1)
	}
	return l, Decision{Verdict: Closed, Decider: k.by}
}

// countRefusal counts a decision on a key that was not opened.
func (k *KeyedLimiter) countRefusal(v Verdict) {
	k.mu.Lock()
	k.gone.count(v, 1)
	k.mu.Unlock()
	k.record.mu.Lock()
	k.record.gone.count(v, 1)
	k.record.mu.Unlock()
}

// open returns the limiter of a new key, or nil once all is closed. It begins without a session,
// which it asks for at once.
func (k *KeyedLimiter) open(key string) *Limiter {
	if k.closed.Load() {
		return nil
	}
	k.mu.Lock()
	known, cause := k.known, k.outage.last
	k.mu.Unlock()
	l := newLimiter(k.setup, account{key: key}, known, k.options.sizer(k.opened.Add(1)))
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lost = true
	l.usage.last = l.clock.now().Mono
	if !knows(known) {
		l.startWithoutLocked(cause)
		return l
	}
	l.wakeLocked()
	return l
}

// reserve makes room for one key, and reports whether there is: if need be, the key that was idle
// for longest goes.
func (k *KeyedLimiter) reserve() bool {
	for {
		if k.table.count.Add(1) <= int64(k.options.maxKeys) {
			return true
		}
		k.table.count.Add(-1)
		if !k.evict() {
			return false
		}
	}
}

// evict gives up the key that was idle for longest, of those at which nobody waits. It reports
// false if none was idle for evictAfter.
func (k *KeyedLimiter) evict() bool {
	if k.leaving.Load() >= maxLeaving {
		return false
	}
	var longest *Limiter
	var since int64
	for i := range k.table.shards {
		l, used := k.table.shards[i].oldestIdle()
		if l != nil && (longest == nil || used < since) {
			longest, since = l, used
		}
	}
	return longest != nil && k.giveUp(longest, evictAfter, &k.evicted)
}

// oldestIdle returns the key of a shard that was idle for longest, and when it was used last; nil:
// none was idle for evictAfter.
func (s *keyShard) oldestIdle() (l *Limiter, used int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for range maxPassed {
		l := s.order.first()
		if l == nil {
			break
		}
		if used, idle := l.idleSince(evictAfter); idle {
			return l, used
		}
		s.moveUp(l) // it was used since it was looked up in the table
	}
	return nil, 0
}

// idleSince returns when the limiter was last used, and reports whether it was idle for so long.
func (l *Limiter) idleSince(d time.Duration) (used int64, idle bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	idle = l.idleLocked(l.clock.now(), d)
	return l.usage.last, idle
}

// forget gives up a key that nobody has used for a while.
func (k *KeyedLimiter) forget(l *Limiter) { k.giveUp(l, k.options.forgetAfter, &k.forgotten) }

// giveUp takes a key out of the table if it was idle for so long, and has it give back what it has.
// It reports false if the key was used just now, and true if it is gone, whoever did it.
func (k *KeyedLimiter) giveUp(l *Limiter, idle time.Duration, count *atomic.Uint64) bool {
	removed, gone := k.table.remove(l, func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.closed || !l.idleLocked(l.clock.now(), idle) {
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

// leave notes that a key begins to give back what it has, and returns when it is over at the
// latest.
func (k *KeyedLimiter) leave() time.Duration {
	return k.client.scheduler.uptime() + leaveCalls*k.client.cluster.CallTimeout() +
		batchesTime(k.leaving.Add(1))
}

// batchesTime is how long the batches may take in which n keys give back.
func batchesTime(n int64) time.Duration { return time.Duration(n/rpc.MaxBatch) * batchTime }

// left notes that a key is over. err says why it may not have given everything back.
func (k *KeyedLimiter) left(usage Counters, err error) {
	if err != nil {
		k.unreturned.Add(1)
	}
	k.mu.Lock()
	k.gone.add(usage)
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
	if k.closed.Swap(true) {
		select {
		case <-k.ended:
			return k.closeErr
		case <-ctx.Done():
			return rpc.Named("close limiter on", k.budget, ctx.Err())
		}
	}
	before := k.unreturned.Load()
	var keys []*Limiter
	for l := range k.table.all() {
		k.table.remove(l, func() bool {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.shutLocked()
			return true
		})
		keys = append(keys, l)
	}
	closing, cancel := closingContext(ctx, closeTime+batchesTime(k.leaving.Load()))
	defer cancel()
	for k.leaving.Load() > 0 && closing.Err() == nil {
		select {
		case <-k.allLeft:
		case <-closing.Done():
		}
	}
	for _, l := range keys {
		l.mu.Lock()
		l.giveUpLocked(ErrUnavailable)
		l.mu.Unlock()
	}
	if n := uint64(k.leaving.Load()) + k.unreturned.Load() - before; n > 0 {
		k.closeErr = rpc.Named("close limiter on", k.budget,
			rpc.Errorf("%w: %d keys may not have returned their credits", ErrUnavailable, n))
	}
	k.client.forget(k)
	close(k.ended)
	return k.closeErr
}
