package spendwatch

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"sync"
	"time"
)

const (
	// cacheTTL is how long a report or an error is reused. It is also the pause between two reads for
	// one key, so that no key can load the leader.
	cacheTTL = time.Second
	// reportTimeout bounds the wait for a report.
	reportTimeout = 3 * time.Second
	// maxCached bounds the keys that have asked within cacheTTL.
	maxCached = 1024
)

// ErrBusy is returned when a report would need more reads than the Reporter allows.
var ErrBusy = errors.New("too many requests for spend")

// Reporter reads and caches the reports of callers. It is safe for concurrent use.
type Reporter struct {
	cluster Cluster

	mu    sync.Mutex
	cache map[string]*cached // by key
}

type cached struct {
	scopes []Scope
	done   chan struct{} // closed once the fields below are set
	report Report
	err    error
	readAt time.Time
}

// NewReporter returns a reporter with an empty cache.
func NewReporter(c Cluster) *Reporter {
	return &Reporter{cluster: c, cache: map[string]*cached{}}
}

// Report returns the balances of a key, which the caller must not modify. It blocks for at most
// three seconds, even if ctx ends earlier, because concurrent calls share one read. The error is
// ErrBusy or that of the cluster.
func (r *Reporter) Report(ctx context.Context, key string, scopes []Scope) (Report, error) {
	entry, isNew := r.entry(key, scopes)
	if entry == nil {
		return Report{}, ErrBusy
	}
	if isNew {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), reportTimeout)
		defer cancel()
		entry.report, entry.err = readReport(ctx, r.cluster, key, scopes)
		entry.readAt = time.Now()
		close(entry.done)
	}
	<-entry.done
	return entry.report, entry.err
}

// entry returns a key's cache entry, which the caller must fill if it is new. It returns nil if the
// cache is full, or if the key has just asked for other scopes.
func (r *Reporter) entry(key string, scopes []Scope) (_ *cached, isNew bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if entry := r.cache[key]; entry != nil && !entry.expired() {
		if !reflect.DeepEqual(entry.scopes, scopes) {
			return nil, false
		}
		return entry, false
	}
	maps.DeleteFunc(r.cache, func(_ string, entry *cached) bool { return entry.expired() })
	if len(r.cache) >= maxCached {
		return nil, false
	}
	r.cache[key] = &cached{scopes: scopes, done: make(chan struct{})}
	return r.cache[key], true
}

func (c *cached) expired() bool {
	select {
	case <-c.done:
		return time.Since(c.readAt) >= cacheTTL
	default:
		return false
	}
}
