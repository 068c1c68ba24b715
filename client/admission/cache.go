package admission

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission/errs"
	"github.com/leased-io/leased/client/internal/rpc"
)

const (
	// openTimeout bounds an attempt to open a limiter while the cluster responds.
	openTimeout = 2 * time.Second
	// failureTTL is how long a failed attempt is cached, so that a flood of requests for an unknown
	// budget does not reach the cluster.
	failureTTL = time.Second
	// maxLookups bounds how often a request opens a limiter that others evict before it can use it.
	maxLookups = 3
	// evictKeysAfter is so short that a full key table costs round trips, and rejects no request.
	evictKeysAfter = 20 * time.Millisecond
)

// limiterCache opens limiters on demand. When it is full, it evicts the least recently used one.
type limiterCache struct {
	client     *client.Client
	changes    *rpc.ChangeTracker // of the client
	capacity   int
	failOpen   bool
	options    []client.LimiterOption // of every limiter
	keyOptions []client.LimiterOption // of a KeyedLimiter, which include options
	workers    sync.WaitGroup

	mu      sync.RWMutex
	entries map[limiterID]*cacheEntry // nil once the cache is closed
	// attempts are in progress or have failed. They are kept apart from the entries, so that requests
	// for unknown budgets evict no limiter. Twice the capacity bounds them, and also running.
	attempts   map[limiterID]*openAttempt
	running    int    // workers
	generation uint64 // counts the insertions
}

// openAttempt is one attempt to open a limiter, which concurrent requests share.
type openAttempt struct {
	budget   string
	version  uint64 // of the client's changes when it began
	cancel   context.CancelFunc
	done     chan struct{}
	err      error     // set before done is closed
	failedAt time.Time // guarded by the cache's mu; zero while the attempt is in progress
}

// wait returns the attempt's error. If the attempt is over, it does not ask for ctx.Done.
func (a *openAttempt) wait(ctx context.Context, name string) error {
	select {
	case <-a.done:
		return a.err
	default:
	}
	select {
	case <-a.done:
		return a.err
	case <-ctx.Done():
		return fmt.Errorf("%w: open budget %q: %w", client.ErrUnavailable, name, ctx.Err())
	}
}

func newLimiterCache(c Config) *limiterCache {
	var options []client.LimiterOption
	if c.FailOpen {
		options = append(options, client.FailOpen())
	}
	if c.FailFast {
		options = append(options, client.FailFast())
	}
	internal := c.Client.Internal()
	return &limiterCache{client: c.Client, capacity: c.MaxLimiters, options: options,
		failOpen: c.FailOpen, changes: internal.Changes(),
		keyOptions: append([]client.LimiterOption{client.MaxKeys(c.MaxKeys),
			internal.ForgetAfter(c.ForgetKeysAfter), internal.EvictAfter(evictKeysAfter)},
			options...),
		entries: map[limiterID]*cacheEntry{}, attempts: map[limiterID]*openAttempt{}}
}

func (c *limiterCache) attach(id limiterID, e *cacheEntry) {
	e.attached = true
	e.pinned.Store(true)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries[id] = e
}

// acquire returns the entry that serves an account, and opens it if necessary. The caller must
// release the entry.
func (c *limiterCache) acquire(
	ctx context.Context, name string, labels map[string]string,
) (*cacheEntry, error) {
	if e := c.cached(name, labels); e != nil {
		return e, nil
	}
	sorted, err := validateAccount(name, labels)
	if err != nil {
		return nil, err
	}
	if len(labels) > 0 {
		e, err := c.open(ctx, limiterID{budget: name, keyed: true}, nil)
		if !errors.Is(err, client.ErrInvalid) {
			return e, err
		}
		// The budget has no keys, but the labels may name a tenant of a shared budget.
	}
	return c.open(ctx, limiterID{budget: name, labels: encodeLabels(sorted)}, maps.Clone(labels))
}

// validateAccount checks the size and syntax of a budget name and labels, and sorts the labels.
func validateAccount(name string, labels map[string]string) (budget.Labels, error) {
	if name == "" || len(name) > budget.MaxNameLen {
		return nil, invalidf("budget: has %d bytes, must have 1..%d", len(name), budget.MaxNameLen)
	}
	sorted := budget.LabelsOf(labels)
	if err := sorted.Validate(); err != nil {
		return nil, invalidf("%v", err)
	}
	return sorted, nil
}

// cached is like acquire, but returns nil instead of opening a limiter.
func (c *limiterCache) cached(name string, labels map[string]string) *cacheEntry {
	if e := c.find(limiterID{budget: name, keyed: len(labels) > 0}); e != nil || len(labels) == 0 {
		return e
	}
	sorted, err := validateAccount(name, labels)
	if err != nil {
		return nil
	}
	return c.find(limiterID{budget: name, labels: encodeLabels(sorted)})
}

// find returns the entry for id with one more reference, or nil.
func (c *limiterCache) find(id limiterID) *cacheEntry {
	c.mu.RLock()
	defer c.mu.RUnlock()
	e := c.entries[id]
	if e == nil {
		return nil
	}
	e.refs.Add(1)
	if e.lastUsed.Load() != c.generation {
		e.lastUsed.Store(c.generation)
	}
	return e
}

// open waits until the limiter for id is open, and returns its entry as find does.
func (c *limiterCache) open(
	ctx context.Context, id limiterID, labels map[string]string,
) (*cacheEntry, error) {
	for i := range maxLookups {
		attempt, err := c.attempt(id, labels)
		if err != nil {
			return nil, err
		}
		if attempt != nil {
			err := attempt.wait(ctx, id.budget)
			if err != nil && (i == maxLookups-1 || !c.isOvertaken(attempt, err)) {
				return nil, err
			}
		}
		if e := c.find(id); e != nil {
			return e, nil
		}
	}
	return nil, c.errFull()
}

// attempt returns the attempt to open id, which it starts if there is none. The attempt is nil if
// the limiter is open already.
func (c *limiterCache) attempt(id limiterID, labels map[string]string) (*openAttempt, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch a := c.attempts[id]; {
	case c.entries == nil:
		return nil, errs.ErrClosed
	case c.entries[id] != nil:
		return nil, nil
	case a != nil && (a.failedAt.IsZero() || c.stillFails(a)):
		return a, nil
	case c.running >= 2*c.capacity: // a worker may still be closing the limiter that it evicted
		return nil, c.errFull()
	}
	if len(c.attempts) >= 2*c.capacity {
		maps.DeleteFunc(c.attempts, func(_ limiterID, a *openAttempt) bool {
			return !a.failedAt.IsZero()
		})
	}
	ctx, cancel := context.WithTimeout(context.Background(), openTimeout)
	a := &openAttempt{budget: id.budget, version: c.changes.Version(),
		cancel: cancel, done: make(chan struct{})}
	c.attempts[id] = a
	c.running++
	c.workers.Go(func() { c.run(ctx, a, id, labels) })
	return a, nil
}

// stillFails reports whether the error of a failed attempt is recent enough to be repeated.
func (c *limiterCache) stillFails(a *openAttempt) bool {
	return time.Since(a.failedAt) < failureTTL && !c.isOvertaken(a, a.err) &&
		(isDown(c.client) || !errors.Is(a.err, errs.ErrOutage))
}

// isOvertaken reports whether the cluster has refused an attempt because of the budget, which the
// client may have changed since.
func (c *limiterCache) isOvertaken(a *openAttempt, err error) bool {
	return (errors.Is(err, client.ErrUnknownBudget) || errors.Is(err, client.ErrInvalid)) &&
		c.changes.ChangedSince(a.version, func(name string) bool { return name == a.budget })
}

// run performs an attempt, and then closes the limiter for which the cache has no room.
func (c *limiterCache) run(
	ctx context.Context, a *openAttempt, id limiterID, labels map[string]string,
) {
	defer a.cancel()
	ctx, stop := c.client.UntilOutage(ctx) // the client then opens the budgets that it assumes
	defer stop()
	e, err := c.openEntry(ctx, id, labels)
	err = explainNoDecision(c.client, err)
	var surplus *cacheEntry
	c.mu.Lock()
	if err == nil {
		surplus, err = c.insertLocked(id, e)
	}
	if a.err = err; err != nil {
		a.failedAt = time.Now()
	} else {
		delete(c.attempts, id)
	}
	c.mu.Unlock()
	close(a.done)
	if surplus != nil {
		_ = surplus.close(context.Background()) // credits that are not returned expire
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running--
}

// insertLocked adds an entry. It returns the entry to close: an evicted one, or e with an error.
func (c *limiterCache) insertLocked(id limiterID, e *cacheEntry) (surplus *cacheEntry, err error) {
	if c.entries == nil {
		return e, errs.ErrClosed
	}
	if len(c.entries) >= c.capacity {
		var oldest limiterID
		for other, candidate := range c.entries {
			if candidate.refs.Load() == 0 && !candidate.pinned.Load() &&
				(surplus == nil || candidate.lastUsed.Load() < surplus.lastUsed.Load()) {
				oldest, surplus = other, candidate
			}
		}
		if surplus == nil {
			return e, c.errFull()
		}
		delete(c.entries, oldest)
	}
	c.generation++
	e.lastUsed.Store(c.generation)
	c.entries[id] = e
	return surplus, nil
}

// forgetOutage drops the cached failures that an outage has caused.
func (c *limiterCache) forgetOutage() {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.attempts, func(_ limiterID, a *openAttempt) bool {
		return errors.Is(a.err, errs.ErrOutage)
	})
}

func (c *limiterCache) errFull() error {
	return errs.Errorf(client.ErrOverloaded, "the maximum of %d limiters is in use", c.capacity)
}

// close ends all attempts, and closes all limiters concurrently.
func (c *limiterCache) close(ctx context.Context) error {
	c.mu.Lock()
	entries := c.entries
	c.entries = nil
	for _, a := range c.attempts {
		a.cancel()
	}
	c.mu.Unlock()
	var closing sync.WaitGroup
	results := make([]error, len(entries))
	i := 0
	for _, e := range entries {
		result := &results[i]
		closing.Go(func() { *result = e.close(ctx) })
		i++
	}
	closing.Wait()
	c.workers.Wait()
	return errors.Join(results...)
}
