package admission

import (
	"context"
	"crypto/rand"
	"hash/maphash"
	"sync"
	"time"

	"github.com/leased-io/leased/core/budget"
)

// maxDenialCounts bounds the accounts of a DenialCounter, which then takes about 5 MB.
const maxDenialCounts = 65_536

// DenialCounter counts the requests that an account has denied since its last admission, for
// callers that need a hit count beyond the limit. The counts are local to the process, so a denial
// writes nothing to the cluster and is not recorded as usage. They affect no decision.
type DenialCounter struct {
	id   string
	seed maphash.Seed

	mu     sync.Mutex
	counts map[uint64]denialCount // by accountHash
	serial uint64                 // of the newest count
}

type denialCount struct {
	denials   int64
	serial    uint64
	expiresAt time.Time // when the whole limit is available again
}

// NewDenialCounter returns an empty counter.
func NewDenialCounter() *DenialCounter {
	return &DenialCounter{id: rand.Text(), seed: maphash.MakeSeed(),
		counts: map[uint64]denialCount{}}
}

// ID identifies the counter, for callers that reach several agents at one address.
func (c *DenialCounter) ID() string { return c.id }

// Decide calls decide. If that denies the request, Decide counts the denial and returns the
// account's count. An admission clears the count: it follows a reset, a refund or a new window.
func (c *DenialCounter) Decide(
	ctx context.Context, r Request, decide func(context.Context, Request) Decision,
) (d Decision, denials int64) {
	account := c.accountHash(r)
	c.mu.Lock()
	serialAtStart := c.serial
	c.mu.Unlock()
	d = decide(ctx, r)
	c.mu.Lock()
	defer c.mu.Unlock()
	count := c.currentLocked(account)
	if d.Outcome != Denied {
		// In a burst, an admission can return after the first denials, which it must not clear.
		if d.Outcome == Allowed && count.serial <= serialAtStart {
			delete(c.counts, account)
		}
		return d, 0
	}
	if count.denials == 0 {
		c.evictLocked()
		c.serial++
		count = denialCount{serial: c.serial, expiresAt: time.Now().Add(max(d.Reset, d.RetryAfter))}
	}
	count.denials++
	c.counts[account] = count
	return d, count.denials
}

// Count returns the count of a request's account. The caller must have authorized the request.
func (c *DenialCounter) Count(r Request) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.currentLocked(c.accountHash(r)).denials
}

// decrement subtracts one denial from an account's count, and reports whether it had one.
func (c *DenialCounter) decrement(account uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	count := c.currentLocked(account)
	if count.denials == 0 {
		return false
	}
	count.denials--
	c.counts[account] = count
	return true
}

func (c *DenialCounter) currentLocked(account uint64) denialCount {
	if count := c.counts[account]; time.Now().Before(count.expiresAt) {
		return count
	}
	return denialCount{}
}

// evictLocked drops a random count if the table is full.
func (c *DenialCounter) evictLocked() {
	for account := range c.counts {
		if len(c.counts) < maxDenialCounts {
			return
		}
		delete(c.counts, account)
	}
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
