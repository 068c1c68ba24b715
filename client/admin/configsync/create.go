package configsync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/internal/ownership"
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
	// needsKeys says that the budget may have been created, and its keys have not been set.
	needsKeys bool
}

// Origin implements admission.Keeper.
func (k keeper) Origin(name string) string {
	if d := k.version.definitions[name]; d != nil {
		return d.source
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
		needsKeys := last != nil && last.needsKeys
		k.creators.Go(func() { k.run(name, c, needsKeys) })
	}
	k.mu.Unlock()
	select {
	case <-c.done:
		return c.err
	case <-ctx.Done():
		return fmt.Errorf("create budget %q: %w: %w", name, admin.ErrUnavailable, ctx.Err())
	}
}

func (k keeper) run(name string, c *creation, needsKeys bool) {
	defer close(c.done)
	ctx, cancel := k.newAttempt()
	defer cancel()
	needsKeys, err := k.create(ctx, k.version.definitions[name], needsKeys)
	k.mu.Lock()
	defer k.mu.Unlock()
	if c.err, c.failedAt, c.needsKeys = err, time.Now(), needsKeys; err == nil &&
		k.creating[name] == c {
		delete(k.creating, name)
	}
}

// create creates a budget after its parents, unless it exists, and sets its keys.
func (k keeper) create(ctx context.Context, d *definition, needsKeys bool) (bool, error) {
	b, files := d.budget, k.version.Files
	w := k.writer(d)
	_, err := k.client.GetBudget(ctx, b.Name, "")
	if errors.Is(err, admin.ErrUnknownBudget) {
		if k.version.definitions[b.Parent] != nil {
			if err := k.Create(ctx, b.Parent); err != nil {
				return needsKeys, err
			}
		}
		b.Owner = k.ownerOf(k.version, d, b.Owner, true)
		b = w.Merge(budget.Budget{}, b, len(files.Keys[b.Name]) > 0).Budget
		var put admin.PutResult
		put, err = k.client.PutBudget(ctx, b, admin.IfAbsent())
		if errors.Is(err, admin.ErrConflict) {
			return false, nil // another client was faster
		}
		needsKeys = err == nil || isOutage(err)
		if put.Created {
			k.noteCreated(b)
			k.log.Info("created a missing budget", "budget", b.Name)
		}
	}
	if keys := files.Keys[b.Name]; err == nil && needsKeys && len(keys) > 0 {
		fields := cmp.Or(files.KeyFields[b.Name], budget.KeyAll) | budget.KeyRecord
		keys = slices.Clone(keys)
		for i, key := range keys {
			text := ownership.KeyText{Settings: key.Canonical(b), IsListed: true}
			keys[i].Record = w.MergeKey(budget.KeySettings{}, text).Record
		}
		_, err = k.client.SetKeys(ctx, b.Name, keys, admin.SetKeysOptions{Fields: fields})
	}
	return needsKeys && err != nil, err
}

// unfinished returns the budgets whose keys an interrupted creation has not set.
func (s *Syncer) unfinished() (names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, c := range s.creating {
		if c.needsKeys {
			names = append(names, name)
		}
	}
	return names
}
