package rpc

import (
	"context"
	"sync"

	"github.com/leased-io/leased/budget"
)

// maxRemembered bounds the changes whose budgets are known. Older ones concern every budget.
const maxRemembered = 256

// Change is a committed change of a budget or of its accounts.
type Change struct {
	Budget string
	// Keys and Labels name the accounts that have changed. Without either, all may have.
	Keys   []string
	Labels budget.Labels
	// Revision is set if the call has found the budget as it was wanted. Only limiters that do not
	// know this revision are then out of date.
	Revision uint64
}

// ChangeTracker gives a client read-your-writes consistency: a change that the cluster has
// confirmed to its admin client is seen by whatever decides on requests in the same process.
//
// It has the names of the budgets that were changed last, numbered in order. A change has its
// number before any limiter is told. So code that reads the cluster's state and caches it takes
// Version before the read, and asks ChangedSince before it relies on the result.
//
// Package admin reports changes, and package client updates its limiters. The admission service
// drops the failures to open a limiter that a change has overtaken.
//
// It is safe for concurrent use. A nil ChangeTracker ignores all changes.
type ChangeTracker struct {
	update func(context.Context, Change)

	mu      sync.Mutex
	version uint64
	budgets [maxRemembered]string // of change n at index n modulo the length
}

// NewChangeTracker returns a tracker that passes each change to update, which blocks for a bounded
// time.
func NewChangeTracker(update func(context.Context, Change)) *ChangeTracker {
	return &ChangeTracker{update: update}
}

// Report records a change, and blocks until the client's limiters know it or ctx is done.
func (t *ChangeTracker) Report(ctx context.Context, c Change) {
	if t == nil {
		return
	}
	t.mu.Lock()
	t.version++
	t.budgets[t.version%maxRemembered] = c.Budget
	t.mu.Unlock()
	t.update(ctx, c)
}

// Version returns the number of changes so far.
func (t *ChangeTracker) Version() uint64 {
	if t == nil {
		return 0
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.version
}

// ChangedSince reports whether a budget for which concerns is true may have changed since a
// Version. concerns must not call the ChangeTracker.
func (t *ChangeTracker) ChangedSince(version uint64, concerns func(budget string) bool) bool {
	if t == nil {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for n := t.version; n > version; n-- {
		if t.version-n >= maxRemembered || concerns(t.budgets[n%maxRemembered]) {
			return true
		}
	}
	return false
}
