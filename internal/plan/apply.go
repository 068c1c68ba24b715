package plan

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/leased-io/leased/client/admin"
)

// maxConcurrent bounds the requests in flight. Concurrent changes share log entries.
const maxConcurrent = 64

// Result is the outcome of a step.
type Result struct {
	admin.PutResult
	// Capacity has a line for each replacement limit: how much it can grant now.
	Capacity []string
}

// ApplyOptions configure Apply. Both callbacks are required.
type ApplyOptions struct {
	// Conditions apply to every change.
	Conditions []admin.Condition
	// OnResponse is called, perhaps concurrently, whenever the cluster has accepted a change.
	OnResponse func()
	// OnResult is called after each applied step, with the number of steps that have a result.
	// Calls are serialized, and may read the results.
	OnResult func(done int)
}

// Apply applies the steps and sets their results. After an error it starts no further step.
func (p *Plan) Apply(ctx context.Context, c *admin.Client, o ApplyOptions) error {
	var (
		mu     sync.Mutex // guards done and the results
		done   int
		failed atomic.Bool
	)
	for i := range p.Steps {
		if p.Steps[i].unchanged {
			done++
		}
	}
	for wave := range p.waves {
		var group errgroup.Group
		group.SetLimit(maxConcurrent)
		for i := range p.Steps {
			s := &p.Steps[i]
			if s.unchanged || s.wave != wave || failed.Load() {
				continue
			}
			group.Go(func() error {
				put, err := c.PutBudget(ctx, s.Desired, o.Conditions...)
				if err != nil {
					failed.Store(true)
					return err
				}
				o.OnResponse()
				result := &Result{put, s.capacityAfter(ctx, c, put)}
				mu.Lock()
				defer mu.Unlock()
				s.Result = result
				done++
				o.OnResult(done)
				return nil
			})
		}
		if err := group.Wait(); err != nil {
			why := "%w: %d of %d budgets were applied"
			if errors.Is(err, admin.ErrMisfit) {
				why += "; another client changed other budgets concurrently"
			}
			return fmt.Errorf(why, err, done, len(p.Steps))
		}
	}
	return nil
}
