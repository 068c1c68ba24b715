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
		if p.Steps[i].Result != nil {
			a.done++
		}
	}
	for wave := range p.waves {
		var group errgroup.Group
		group.SetLimit(maxConcurrent)
		for i := range p.Steps {
			if s := &p.Steps[i]; s.wave == wave && s.Result == nil && !a.failed.Load() {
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
	return nil
}

// run applies one step and publishes its result.
func (a *applier) run(ctx context.Context, s *Step) error {
	m, err := a.write(ctx, s)
	if m.Changed {
		a.wrote.Store(true)
	}
	if err != nil {
		a.failed.Store(true)
		return err
	}
	result := &Result{m.PutResult, m.ChangedKeys, s.capacityAfter(ctx, a.client, m.PutResult)}
	a.mu.Lock()
	defer a.mu.Unlock()
	if !s.Delete { // another client may have changed the budget since the dry run
		s.current, s.Desired, s.unchanged = m.Before, m.After, sameDefinition(m.Before, m.After)
	}
	s.merge, s.Result = m, result
	a.done++
	if a.OnResult != nil {
		a.OnResult(a.done)
	}
	return nil
}

// write makes the changes of a step.
func (a *applier) write(ctx context.Context, s *Step) (m merge, err error) {
	name := s.Desired.Name
	if s.Delete {
		err = a.client.DeleteBudget(ctx, name, a.plan.conditions(s)...)
		if errors.Is(err, admin.ErrUnknownBudget) {
			err = nil // another client was faster
		}
		a.responded(name, 0, 0)
		m.Changed = err == nil
		return m, err
	}
	m, err = runMerge(ctx, a.client, s.write, admin.MergeOptions{Conditions: a.plan.conditions(s)},
		func(done int) { a.responded(name, done, s.ChangedKeys) })
	if err == nil && m.Repeated { // the lost response would have reported what the dry run has
		revision, complies := m.Revision, m.Complies
		m = s.merge
		m.Revision, m.Complies = revision, complies
	}
	return m, err
}

// responded reports progress.
func (a *applier) responded(name string, keysDone, keysTotal int) {
	if a.OnResponse != nil {
		a.OnResponse()
	}
	if a.OnKeys != nil && keysDone > 0 {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.OnKeys(name, keysDone, keysTotal)
	}
}
