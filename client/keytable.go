package client

import (
	"hash/maphash"
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
)

const (
	// keyShards is how many parts the table of keys has, each with a lock of its own: several times
	// the processors of a large machine, so that two callers seldom meet.
	keyShards = 64
	// cachedKeys is how many keys of a shard can be found without its lock.
	cachedKeys = 64
)

// keyTable has the limiters of keys, by key and in the order of their use.
type keyTable struct {
	seed   maphash.Seed
	count  atomic.Int64 // of the keys, and of those that are about to be opened
	shards [keyShards]keyShard
	// cache has some of the keys that were used lately, each in the one place that its hash says. A
	// key is put in and taken out under the lock of its shard. A key that is found here does not
	// move up in the order of use: whoever looks for the oldest key moves it up then.
	//
	// A shard without keys has no cache and no map, because a client may have thousands of tables.
	cache [keyShards]atomic.Pointer[keyCache]
}

type keyCache [cachedKeys]atomic.Pointer[leaseCache]

// place uses other bits of the hash than keyTable.shard does.
func (c *keyCache) place(hash uint64) *atomic.Pointer[leaseCache] {
	return &c[hash/keyShards%cachedKeys]
}

// keyShard is a part of the table.
type keyShard struct {
	mu    sync.Mutex
	byKey map[string]*leaseCache
	order list[leaseCache] // from the least to the most recently used
}

func (t *keyTable) init() { t.seed = maphash.MakeSeed() }

func (t *keyTable) hash(key string) uint64 { return maphash.String(t.seed, key) }

func (t *keyTable) shard(hash uint64) *keyShard { return &t.shards[hash%keyShards] }

func (t *keyTable) cacheOf(hash uint64) *atomic.Pointer[keyCache] {
	return &t.cache[hash%keyShards]
}

// cached returns a key's limiter if it is in the cache, or nil.
func (t *keyTable) cached(key string) *leaseCache {
	hash := t.hash(key)
	if cache := t.cacheOf(hash).Load(); cache != nil {
		if l := cache.place(hash).Load(); l != nil && l.key.id == key {
			return l
		}
	}
	return nil
}

// use returns a key's limiter, as the one that is used last in its shard, or nil.
func (t *keyTable) use(key string) *leaseCache {
	hash := t.hash(key)
	s := t.shard(hash)
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.byKey[key]
	if l != nil {
		if t.cacheOf(hash).Load() == nil {
			t.cacheOf(hash).Store(new(keyCache))
		}
		t.cacheOf(hash).Load().place(hash).Store(l)
		s.moveUp(l)
	}
	return l
}

// get returns a key's limiter without using it, or nil.
func (t *keyTable) get(key string) *leaseCache {
	s := t.shard(t.hash(key))
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byKey[key]
}

// add puts in what open returns, unless the key is there already or open returns nil. It returns
// the key's limiter.
func (t *keyTable) add(key string, open func() *leaseCache) (l *leaseCache, added bool) {
	s := t.shard(t.hash(key))
	s.mu.Lock()
	defer s.mu.Unlock()
	if l = s.byKey[key]; l != nil {
		return l, false
	}
	if l = open(); l == nil {
		return nil, false
	}
	if s.byKey == nil {
		s.byKey = make(map[string]*leaseCache)
	}
	s.byKey[key] = l
	s.order.push(l, &l.key.byUse)
	return l, true
}

// remove takes l out if shut agrees. It reports whether l is out, whoever did it.
func (t *keyTable) remove(l *leaseCache, shut func() bool) (removed, gone bool) {
	hash := t.hash(l.key.id)
	s := t.shard(hash)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byKey[l.key.id] != l {
		return false, true
	}
	if !shut() {
		return false, false
	}
	delete(s.byKey, l.key.id)
	if len(s.byKey) == 0 {
		s.byKey = nil
		t.cacheOf(hash).Store(nil)
	} else if cache := t.cacheOf(hash).Load(); cache != nil {
		cache.place(hash).CompareAndSwap(l, nil)
	}
	s.order.remove(&l.key.byUse)
	t.count.Add(-1)
	return true, true
}

// all returns the limiters that are in the table, shard after shard.
func (t *keyTable) all() iter.Seq[*leaseCache] {
	return func(yield func(*leaseCache) bool) {
		for i := range t.shards {
			s := &t.shards[i]
			s.mu.Lock()
			limiters := slices.Collect(maps.Values(s.byKey))
			s.mu.Unlock()
			for _, l := range limiters {
				if !yield(l) {
					return
				}
			}
		}
	}
}

// moveUp makes l, which is in the order, the most recently used key.
func (s *keyShard) moveUp(l *leaseCache) {
	if s.order.tail != &l.key.byUse {
		s.order.remove(&l.key.byUse)
		s.order.push(l, &l.key.byUse)
	}
}
