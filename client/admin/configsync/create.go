package configsync

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission"
)

// failureTTL is how long a rejected creation is remembered, so that a flood of requests for its
// budget does not reach the cluster.
const failureTTL = time.Second

// keeper lets the admission service find and create the budgets of a version.
type keeper struct {
	*Syncer
	version *version
}

var _ admission.Keeper = keeper{}

// creation is one attempt to create a budget, which concurrent callers share.
type creation struct {
	done chan struct{}
	// These are set before done is closed, under the Syncer's mu.
	err      error
	failedAt time.Time
}

// Origin implements admission.Keeper.
func (k keeper) Origin(name string) string {
	if d := k.version.definitions[name]; d != nil {
		return d.Source.Name
	}
	return ""
}

// Create implements admission.Keeper. The attempt outlives ctx, so that a caller's timeout does not
// leave a budget without its blocks.
func (k keeper) Create(ctx context.Context, name string) error {
	k.mu.Lock()
	c := k.creating[name]
	if last := c; last == nil || last.err != nil && time.Since(last.failedAt) >= failureTTL {
		c = &creation{done: make(chan struct{})}
		if k.stopped {
			k.mu.Unlock()
			return fmt.Errorf("create budget %q: %w", name, admin.ErrUnavailable)
		}
		k.creating[name] = c
		k.creators.Go(func() { k.run(name, c) })
	}
	k.mu.Unlock()
	select {
	case <-c.done:
		return c.err
	case <-ctx.Done():
		return fmt.Errorf("create budget %q: %w: %w", name, admin.ErrUnavailable, ctx.Err())
	}
}

// run writes the document of a budget, after its parents.
func (k keeper) run(name string, c *creation) {
	defer close(c.done)
	ctx, cancel := k.newAttempt(k.version)
	defer cancel()
	w := *k.version.definitions[name]
	w.Source = k.sourceOf(k.version, &w)
	var result admin.MergeResult
	var err error
	if parent := w.Budget.Parent; k.version.definitions[parent] != nil {
		if _, err = k.client.GetBudget(ctx, parent, ""); errors.Is(err, admin.ErrUnknownBudget) {
			err = k.Create(ctx, parent)
		}
	}
	if err == nil {
		result, err = k.client.Merge(ctx, w, admin.MergeOptions{})
	}
	if result.Created {
		k.log.Info("created a missing budget", "budget", name)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	c.err, c.failedAt = err, time.Now()
	if err == nil && k.creating[name] == c {
		delete(k.creating, name)
	}
}

// unfinished returns the budgets whose creation has failed, and which may lack keys.
func (s *Syncer) unfinished() (names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, c := range s.creating {
		if c.err != nil {
			names = append(names, name)
		}
	}
	return names
}
