package plan

import (
	"context"
	"errors"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
)

// maxPutAttempts bounds the retries of a conditional write while other clients change keys.
const maxPutAttempts = 10

// putUnlessEdited puts b unless another client has edited the budget's definition or sources since
// the plan was made. Changes of keys also assign revisions, but are no conflict.
func (s *Step) putUnlessEdited(
	ctx context.Context, c *admin.Client, b budget.Budget,
) (result admin.PutResult, err error) {
	if s.current.Name == "" {
		return c.PutBudget(ctx, b, admin.IfAbsent())
	}
	revision, isStale := s.revision, s.unchanged && s.keys.changed+len(s.keys.records) > 0
	for range maxPutAttempts {
		if isStale {
			st, err := c.GetBudget(ctx, b.Name, "")
			if err != nil && !errors.Is(err, admin.ErrUnknownBudget) {
				return result, err
			}
			if !st.Budget.Equal(s.current) || !slices.Equal(st.Budget.Sources, s.current.Sources) {
				return result, &admin.ConflictError{Revision: st.Revision}
			}
			revision = st.Revision
		}
		result, err = c.PutBudget(ctx, b, admin.IfRevision(revision))
		if !errors.Is(err, admin.ErrConflict) {
			break
		}
		isStale = true
	}
	return result, err
}

// record stores the owners and the records of the budgets and keys whose settings do not change. A
// source without the permission does without: it then removes none of these settings later.
func (a *applier) record(ctx context.Context) error {
	var group errgroup.Group
	group.SetLimit(maxConcurrent)
	for i := range a.plan.Steps {
		s := &a.plan.Steps[i]
		if len(s.keys.records) == 0 && (!s.unchanged || !s.newRecord) {
			continue
		}
		group.Go(func() error {
			err := a.recordStep(ctx, s)
			switch {
			case errors.Is(err, admin.ErrNotAllowed):
				a.mu.Lock()
				defer a.mu.Unlock()
				a.plan.Unrecorded = err
			case errors.Is(err, admin.ErrConflict), errors.Is(err, admin.ErrUnknownBudget):
			default:
				return err
			}
			return nil
		})
	}
	return group.Wait()
}

func (a *applier) recordStep(ctx context.Context, s *Step) (err error) {
	if len(s.keys.records) > 0 {
		_, err = a.client.SetKeys(ctx, s.Desired.Name, s.keys.records, admin.SetKeysOptions{
			Fields: budget.KeyRecord, Progress: func(int, int) { a.responded() }})
	}
	if err == nil && s.unchanged && s.newRecord {
		_, err = s.putUnlessEdited(ctx, a.client, s.Desired)
		a.responded()
	}
	return err
}
