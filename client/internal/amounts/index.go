// Package amounts identifies the different amounts of a key, and finds the limiters that are open
// for them.
//
// An Index has one entry for each such limiter, from its opening until it has returned its credits,
// so the bounds of the key table also bound the index. No admission depends on it. Package client
// has one Index for each KeyedLimiter, and consults it when a key's amount may have changed.
package amounts

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// releaseEvery bounds how often the requests of one amount close the limiters of other amounts, so
	// that callers who use different amounts at once keep their leases.
	releaseEvery = time.Second
	// releaseSlots is the size of the table that enforces releaseEvery. A collision skips a release.
	releaseSlots = 256
)

// Index has the limiters, of type L, of each key. The zero Index is empty. It is safe for
// concurrent use, and calls nothing under its lock.
type Index[L comparable] struct {
	size atomic.Int64

	mu          sync.RWMutex
	byKey       map[string][]L
	nextRelease []int64 // on the caller's monotonic clock
}

// Add adds a limiter. It retains the key.
func (x *Index[L]) Add(key string, l L) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.byKey == nil {
		x.byKey = make(map[string][]L)
	}
	x.byKey[key] = append(x.byKey[key], l)
	x.size.Add(1)
}

// Remove removes a limiter that was added.
func (x *Index[L]) Remove(key string, l L) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if rest := slices.DeleteFunc(x.byKey[key], func(o L) bool { return o == l }); len(rest) > 0 {
		x.byKey[key] = rest
	} else {
		delete(x.byKey, key)
	}
	x.size.Add(-1)
}

// Limiters returns a copy of a key's limiters. It takes no lock if the index is empty.
func (x *Index[L]) Limiters(key string) []L {
	if x.size.Load() == 0 {
		return nil
	}
	x.mu.RLock()
	defer x.mu.RUnlock()
	return slices.Clone(x.byKey[key])
}

// MayRelease reports whether a request may close the limiters of its key's other amounts now. The
// hash is that of its key and amount.
func (x *Index[L]) MayRelease(hash uint64, now int64) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.nextRelease == nil {
		x.nextRelease = make([]int64, releaseSlots)
	}
	next := &x.nextRelease[hash%releaseSlots]
	if *next != 0 && now < *next {
		return false
	}
	*next = now + int64(releaseEvery)
	return true
}
