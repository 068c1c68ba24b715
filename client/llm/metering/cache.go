package metering

import "sync"

// maxCached bounds the entries of a stringCache.
const maxCached = 1024

// stringCache is a concurrent map that is cleared when it is full. The zero value is empty.
type stringCache struct {
	mu      sync.Mutex
	entries map[string]string
}

func (c *stringCache) has(key string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, ok := c.entries[key]
	return ok
}

// swap stores a value and returns the previous one, or "".
func (c *stringCache) swap(key, value string) (previous string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	previous, ok := c.entries[key]
	if ok && previous == value {
		return previous
	}
	if c.entries == nil || len(c.entries) >= maxCached {
		c.entries = make(map[string]string)
	}
	c.entries[key] = value
	return previous
}
