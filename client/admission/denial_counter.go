package admission

import (
	"context"
	"crypto/rand"
	"hash/maphash"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/leased-io/leased/budget"
)

// maxDenialCounts bounds the accounts of a DenialCounter, which then takes about 10 MB. The
// least recently used count is dropped first.
const maxDenialCounts = 65_536

// DenialCounter counts the requests that an account has denied since its last admission, for
// callers that need a hit count beyond the limit. The counts are local to the process, so a denial
// writes nothing to the cluster and is not recorded as usage. They affect no decision.
type DenialCounter struct {
	id   string
	seed maphash.Seed

	mu     sync.Mutex
	counts *simplelru.LRU[uint64, denialCount] // by accountHash
	serial uint64                              // of the newest count
}

type denialCount struct {
	denials   int64
	serial    uint64
	expiresAt time.Time // when the whole limit is available again
}

// Denials is an account's count in a DenialCounter.
type Denials struct {
	Count int64
	// ID is empty if the account has no count. While it stays the same, a denial leaves the count only
	// by a refund, or because the account has restarted from 0. A caller that finds the count at 0 so
	// knows that its own denials are gone, and that its next refund is due from the account.
	ID string
}

// NewDenialCounter returns an empty counter.
func NewDenialCounter() *DenialCounter {
	return &DenialCounter{id: rand.Text(), seed: maphash.MakeSeed(),
		counts: newLRU[uint64, denialCount](maxDenialCounts)}
}

// Decide calls decide. If that denies the request, Decide counts the denial and returns the
// account's count. An admission clears the count.
func (c *DenialCounter) Decide(
	ctx context.Context, r Request, decide func(context.Context, Request) Decision,
) (Decision, Denials) {
	account := c.accountHash(r)
	c.mu.Lock()
	before := c.currentLocked(account)
	c.mu.Unlock()
	d := decide(ctx, r)
	c.mu.Lock()
	defer c.mu.Unlock()
	count := c.currentLocked(account)
	switch {
	case d.Outcome == Denied:
		if count.serial == 0 {
			c.serial++
			count.serial = c.serial
		}
		count.denials++
		if count.denials == 1 {
			count.expiresAt = time.Now().Add(max(d.Reset, d.RetryAfter))
		}
		c.counts.Add(account, count)
		return d, c.export(count)
	case d.Outcome != Allowed || before.denials == 0 || count.denials == 0:
		// In a burst, an admission can return after the first denials, which it must not clear.
	case d.Remaining >= d.Limit-1: // the account was empty, as after a reset
		count.denials = 0
		c.counts.Add(account, count)
	default:
		c.counts.Remove(account)
	}
	return d, Denials{}
}

// Get returns the count of a request's account. The caller must have authorized the request.
func (c *DenialCounter) Get(r Request) Denials {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.export(c.currentLocked(c.accountHash(r)))
}

// decrement subtracts one denial from an account's count, and returns the count before that.
func (c *DenialCounter) decrement(account uint64) Denials {
	c.mu.Lock()
	defer c.mu.Unlock()
	count := c.currentLocked(account)
	before := c.export(count)
	if count.denials > 0 {
		count.denials--
		c.counts.Add(account, count)
	}
	return before
}

// currentLocked returns an account's count. An expired count loses its ID too, because expiry does
// not mean that the account is empty: the count of a block without an end expires at once.
func (c *DenialCounter) currentLocked(account uint64) denialCount {
	count, _ := c.counts.Get(account)
	if !time.Now().Before(count.expiresAt) {
		c.counts.Remove(account)
		return denialCount{}
	}
	return count
}

func (c *DenialCounter) export(count denialCount) Denials {
	if count.serial == 0 {
		return Denials{}
	}
	return Denials{Count: count.denials, ID: c.id + "-" + strconv.FormatUint(count.serial, 10)}
}

// accountHash identifies the account of a request whose inline limit is not resolved yet. It
// includes the amount, because a larger amount admits what a smaller one denies.
func (c *DenialCounter) accountHash(r Request) uint64 {
	id := struct {
		name, labels string
		limit        budget.Limit
	}{name: r.Budget, labels: encodeLabels(budget.LabelsOf(r.Labels))}
	if r.Limit != nil {
		id.limit = *r.Limit
	}
	return maphash.Comparable(c.seed, id)
}
