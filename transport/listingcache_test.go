package transport

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/fsm"
)

func TestListingCacheIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c listingCache
		var stored [maxListings + 1]fsm.AccountListing
		for id := range stored {
			c.put(uint64(id), &stored[id])
		}
		if c.take(0) == &stored[0] {
			t.Error("the oldest listing was not evicted")
		}
		if c.take(1) != &stored[1] || c.take(1) == &stored[1] {
			t.Error("a listing was not returned exactly once")
		}
		time.Sleep(listingTTL + time.Second) //nolint:forbidigo // virtual time: a synctest bubble
		if c.take(2) == &stored[2] {
			t.Error("an abandoned listing did not expire")
		}
	})
}
