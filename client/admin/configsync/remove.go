package configsync

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admin/plan"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/documents"
)

// recheckKeptAfter is how often a dropped budget is checked again while it has settings of others,
// which may expire.
const recheckKeptAfter = time.Hour

// ErrNoRoom is returned by Store when the cluster is full of dropped budgets that cannot be deleted
// yet.
var ErrNoRoom = errors.New("the cluster has no room for the new budgets")

// remove removes documents, and returns how many budgets have ended with them.
func (s *Syncer) remove(ctx context.Context, stale []staleDocument) (int, error) {
	var mu sync.Mutex // guards deleted and s.keptAt
	var deleted []string
	err := forEach(ctx, stale, func(ctx context.Context, d staleDocument) error {
		result, err := s.client.Merge(ctx,
			documents.Write{Source: d.source, Budget: budget.Budget{Name: d.budget}, Remove: true},
			admin.MergeOptions{})
		mu.Lock()
		defer mu.Unlock()
		switch {
		case result.Outcome == documents.Deleted:
			deleted = append(deleted, d.budget)
		case result.Changed:
			s.log.Warn("removed the settings of a file that no process has any more", "budget", d.budget,
				"file", d.source.Name, "keys", result.ChangedKeys)
		}
		if isOutage(err) || err == nil && result.Outcome != documents.Retained && !result.Unrecorded {
			return err
		}
		s.keptAt[d.budget] = time.Now()
		if err != nil {
			s.log.Warn("a dropped budget stays", "budget", d.budget, "error", err)
		} else if !result.Unrecorded {
			s.log.Info("a dropped budget stays while it has settings that are not from the files",
				"budget", d.budget)
		}
		return nil
	})
	if len(deleted) > 0 {
		slices.Sort(deleted)
		s.log.Warn("deleted budgets that the files no longer have", "count", len(deleted),
			"budgets", sample(deleted))
	}
	return len(deleted), err
}

// makeRoom deletes the dropped budgets ahead of time if the cluster has no room for those of v.
func (s *Syncer) makeRoom(ctx context.Context, v *version, all []admin.BudgetStatus) error {
	f := s.inspect(v, all, admin.ClaimsStatus{})
	if len(f.missing) == 0 || len(v.dropped) == 0 {
		return nil
	}
	// The dry run checks the permission before anything is deleted. Its count includes budgets that
	// the agent cannot see.
	put := []admin.BudgetChange{{Budget: v.definitions[f.missing[0]].Budget, Dependent: true}}
	free, err := s.client.CheckChanges(ctx, put, nil)
	need := len(f.missing) - min(free.Budgets, fsm.MaxBudgets-len(all))
	if err != nil || need <= 0 || need > len(v.dropped) {
		return err // or else the plan reports that the files do not fit
	}
	// Nothing is deleted in vain.
	if err := plan.CheckResult(v.Files, all, slices.Collect(maps.Keys(v.dropped))); err != nil {
		return err
	}
	due, err := s.unclaimed(ctx, f)
	var deleted int
	if err == nil && len(due.remove) >= need {
		s.activatePending(v) // or else requests would create the deleted budgets again
		deleted, err = s.remove(ctx, due.remove)
	}
	if err == nil && deleted < need {
		return fmt.Errorf("%w: %d budgets that the files no longer have are still in use", ErrNoRoom,
			len(v.dropped)-deleted)
	}
	return err
}
