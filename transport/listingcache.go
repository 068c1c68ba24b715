package transport

import (
	"slices"
	"sync"
	"time"

	"github.com/leased-io/leased/fsm"
)

const (
	// maxListings bounds the memory of a listingCache. An evicted listing only costs another scan.
	maxListings = 8
	// listingTTL is how long a listing waits for the request of its next page.
	listingTTL = time.Minute
)

// listingCache keeps lists of accounts between their pages. The zero value is empty.
type listingCache struct {
	mu      sync.Mutex
	entries []cachedListing // the least recently used first
}

type cachedListing struct {
	id      uint64
	listing *fsm.AccountListing
	expiry  *time.Timer
}

// take removes the listing with an ID and returns it, or else a new one.
func (c *listingCache) take(id uint64) *fsm.AccountListing {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.IndexFunc(c.entries, func(e cachedListing) bool { return e.id == id })
	if i < 0 {
		return &fsm.AccountListing{}
	}
	return c.removeLocked(i)
}

// put stores a listing, which the caller must no longer use.
func (c *listingCache) put(id uint64, listing *fsm.AccountListing) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.entries) == maxListings {
		c.removeLocked(0)
	}
	expiry := time.AfterFunc(listingTTL, func() { c.take(id) })
	c.entries = append(c.entries, cachedListing{id, listing, expiry})
}

func (c *listingCache) removeLocked(i int) *fsm.AccountListing {
	e := c.entries[i]
	e.expiry.Stop()
	c.entries = slices.Delete(c.entries, i, i+1)
	return e.listing
}
