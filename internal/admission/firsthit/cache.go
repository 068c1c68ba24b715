package firsthit

import (
	"maps"
	"sync"
	"time"

	"github.com/leased-io/leased/core/budget"
)

const (
	// maxAge is how long a busy key may miss a block, or a reset through another agent.
	maxAge = time.Second
	// busyAfter is the number of reads within maxAge that make a key busy. Other keys are read for
	// each request.
	busyAfter = 8
	// exhaustedAfter is the number of denials in one window after which more are expected.
	exhaustedAfter = 2
	// maxExhaustedAge is how long such denials may miss a block, and report too early a retry time.
	maxExhaustedAge = 10 * time.Second
	// maxWindows bounds each half of a Cache.
	maxWindows = 32_768
)

// ID identifies a key under a limit.
type ID struct {
	Name, Key string
	Per       time.Duration
	Amount    budget.Credits
}

// Window is what the cluster has reported about a key. The base budget is that of the ordinary
// fixed window with the same name and period.
type Window struct {
	// Marker is 0 if no window is open. Otherwise the window lasts until End.
	Marker budget.Credits
	End    time.Time

	// Base is the name of the base budget.
	Base string
	// UseBase says that the base budget decides: the key is blocked there, an operator has edited
	// that budget, or requests cannot carry their amount.
	UseBase bool
	// Amount is the key's amount in the base budget, which an override may have lowered.
	Amount budget.Credits
	// Carried is what other callers have used in the base budget. It counts until CarriedEnd.
	Carried    budget.Credits
	CarriedEnd time.Time
}

// Cache holds the latest window of recent keys. The zero value is empty. It is safe for concurrent
// use.
type Cache struct {
	mu sync.Mutex
	// When recent is full, it replaces older.
	recent, older map[ID]entry
}

type entry struct {
	Window
	// reads counts the reads since the first one that is still fresh, which began at since.
	reads int
	since time.Time
	// denials counts the checks that have found no credits left in this window.
	denials int
}

// isFresh has a short window read again before it ends, because a confirmation moves its end.
func (e entry) isFresh(id ID, now time.Time) bool {
	return now.Sub(e.since) < min(maxAge, id.Per/4)
}

// Get returns a key's window. Found is false if it is unknown or over. Unless busy is true, the
// caller should use it only if the cluster does not respond.
func (c *Cache) Get(id ID, now time.Time) (w Window, found, busy bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.getLocked(id)
	found = e.UseBase || e.Marker != 0 && now.Before(e.End)
	return e.Window, found, found && e.reads >= busyAfter && e.isFresh(id, now)
}

// Put stores the result of a read that began at readAt.
func (c *Cache) Put(id ID, w Window, readAt time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.getLocked(id)
	if !e.isFresh(id, readAt) {
		e.reads, e.since = 0, readAt
	}
	if e.Marker != w.Marker || !readAt.Before(e.End) {
		e.denials = 0
	}
	e.Window = w
	e.reads++
	c.putLocked(id, e)
}

// Exhausted returns a key's window if its count alone has recently denied requests. The window may
// have been reset since, so it is good only for another denial.
func (c *Cache) Exhausted(id ID, now time.Time) (Window, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.getLocked(id)
	return e.Window, e.denials >= exhaustedAfter && e.Amount == id.Amount && e.Carried == 0 &&
		e.Marker != 0 && now.Before(e.End) && now.Sub(e.since) < min(maxExhaustedAge, id.Per/4)
}

// RecordDenial counts a check that has found no credits left in a key's window.
func (c *Cache) RecordDenial(id ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.getLocked(id)
	e.denials++
	c.putLocked(id, e)
}

// Invalidate makes a key neither busy nor exhausted. It keeps the window for an outage.
func (c *Cache) Invalidate(id ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.putLocked(id, entry{Window: c.getLocked(id).Window})
}

func (c *Cache) putLocked(id ID, e entry) {
	if c.recent == nil || len(c.recent) >= maxWindows {
		c.recent, c.older = map[ID]entry{}, c.recent
	}
	c.recent[id] = e
}

func (c *Cache) getLocked(id ID) entry {
	if e, found := c.recent[id]; found {
		return e
	}
	return c.older[id]
}

// Forget drops the window of a key that was reset.
func (c *Cache) Forget(id ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.recent, id)
	delete(c.older, id)
}

// ForgetAll drops the windows of all limits with a name.
func (c *Cache) ForgetAll(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	hasName := func(id ID, _ entry) bool { return id.Name == name }
	maps.DeleteFunc(c.recent, hasName)
	maps.DeleteFunc(c.older, hasName)
}
