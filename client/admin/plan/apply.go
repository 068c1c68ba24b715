package plan

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/ownership"
)

// maxConcurrent bounds the steps in progress. Concurrent changes share log entries.
const maxConcurrent = 64

// Result is the outcome of a step.
type Result struct {
	admin.PutResult
	Keys int // the number of keys whose settings were written
	// Capacity has a line for each replacement limit: how much it can grant now.
	Capacity []string
}

// ApplyOptions configure Apply. Every callback may be nil.
type ApplyOptions struct {
	// OnResponse is called, perhaps concurrently, whenever the cluster has accepted a change.
	OnResponse func()
	// OnKeys reports the progress of a budget's keys.
	OnKeys func(budgetName string, done, total int)
	// OnResult is called after each applied step, with the number of steps that have a result. It may
	// read the results. Calls of OnKeys and OnResult are serialized.
	OnResult func(done int)
}

// applier is the state of one Apply.
type applier struct {
	ApplyOptions
	plan   *Plan
	client *admin.Client
	wrote  atomic.Bool // the cluster has accepted a change
	failed atomic.Bool

	mu   sync.Mutex // guards done, the results and the serialized callbacks
	done int
}

// PartialError reports that an apply failed after the cluster had accepted some of its changes.
type PartialError struct{ error }

// Unwrap returns the cause.
func (e PartialError) Unwrap() error { return e.error }

// Apply applies the steps and sets their results. After an error it starts no further step.
func (p *Plan) Apply(ctx context.Context, c *admin.Client, o ApplyOptions) error {
	a := &applier{ApplyOptions: o, plan: p, client: c}
	for i := range p.Steps {
		if p.Steps[i].isNoOp() {
			a.done++
		}
	}
	for wave := range p.waves {
		var group errgroup.Group
		group.SetLimit(maxConcurrent)
		for i := range p.Steps {
			if s := &p.Steps[i]; !s.isNoOp() && s.wave == wave && !a.failed.Load() {
				group.Go(func() error { return a.run(ctx, s) })
			}
		}
		if err := group.Wait(); err != nil {
			why := "%w: %d of %d budgets were applied"
			if errors.Is(err, admin.ErrMisfit) {
				why += "; another client changed other budgets concurrently"
			}
			if err = fmt.Errorf(why, err, a.done, len(p.Steps)); a.wrote.Load() {
				return PartialError{err}
			}
			return err
		}
	}
	return a.record(ctx)
}

// run applies one step and publishes its result.
func (a *applier) run(ctx context.Context, s *Step) error {
	put, err := a.write(ctx, s)
	if err != nil {
		a.failed.Store(true)
		return err
	}
	result := &Result{put, s.keys.changed, s.capacityAfter(ctx, a.client, put)}
	a.mu.Lock()
	defer a.mu.Unlock()
	s.Result = result
	if a.done++; a.OnResult != nil {
		a.OnResult(a.done)
	}
	return nil
}

// write makes the changes of a step: it adds plans, moves keys, and then removes plans.
func (a *applier) write(ctx context.Context, s *Step) (result admin.PutResult, err error) {
	name, first := s.Desired.Name, s.Desired
	if s.interim != nil {
		first = *s.interim
	}
	switch {
	case s.Delete:
		err = a.client.DeleteBudget(ctx, name, a.plan.conditions(s)...)
		if errors.Is(err, admin.ErrUnknownBudget) {
			err = nil // another client was faster
		}
		result.Changed = true
	case s.unchanged:
	case s.writer.Kind != ownership.Apply,
		hasOtherSource(s.current) && len(s.current.Sources) > 0 && len(a.plan.conditions(s)) == 0:
		// The budget has the values of other sources, which would not write a lost edit again.
		result, err = s.putUnlessEdited(ctx, a.client, first)
	default:
		result, err = a.client.PutBudget(ctx, first, a.plan.conditions(s)...)
	}
	if err != nil {
		return result, err
	}
	if !s.unchanged {
		a.accepted()
	}
	if s.keys.changed == 0 {
		return result, nil
	}
	result.Changed, result.Revision = true, 0 // each batch of keys makes a revision
	err = s.setKeys(ctx, a.client, false, func(done int) {
		if a.accepted(); a.OnKeys != nil {
			a.mu.Lock()
			defer a.mu.Unlock()
			a.OnKeys(name, done, s.keys.changed)
		}
	})
	if err != nil || s.interim == nil {
		return result, err
	}
	last, err := a.client.PutBudget(ctx, s.Desired)
	a.accepted()
	result.Revision, result.Complies = last.Revision, max(result.Complies, last.Complies)
	return result, err
}

func (a *applier) accepted() {
	a.wrote.Store(true)
	a.responded()
}

func (a *applier) responded() {
	if a.OnResponse != nil {
		a.OnResponse()
	}
}

// setKeys writes or checks the step's key changes. progress gets the number of finished keys.
func (s *Step) setKeys(
	ctx context.Context, c *admin.Client, dryRun bool, progress func(done int),
) error {
	finished := 0
	for _, batches := range []map[budget.KeyFields][]budget.KeySettings{s.keys.clears, s.keys.sets} {
		for _, fields := range slices.Sorted(maps.Keys(batches)) {
			_, err := c.SetKeys(ctx, s.Desired.Name, batches[fields], admin.SetKeysOptions{
				Fields: fields, DryRun: dryRun, Progress: func(done, _ int) { progress(finished + done) }})
			if err != nil {
				return err
			}
			finished += len(batches[fields])
		}
	}
	return nil
}
