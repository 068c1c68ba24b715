package plan

import (
	"context"
	"fmt"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
)

// check fails if the cluster would reject a step now, or has no capacity for all steps together.
func (p *Plan) check(ctx context.Context, c *admin.Client, onResponse func()) error {
	var changes []admin.BudgetChange
	for i := range p.Steps {
		switch s := &p.Steps[i]; {
		case s.Forbidden != nil:
			return fmt.Errorf("put budget %q: %w", s.Desired.Name, s.Forbidden)
		case !s.unchanged:
			changes = append(changes, admin.BudgetChange{Budget: s.Desired, Delete: s.Delete,
				Conditions: p.conditions(s), Dependent: s.wave > 0})
		}
	}
	free, err := c.CheckChanges(ctx, changes, onResponse)
	if err != nil {
		return err
	}
	return p.checkCapacity(free)
}

// conditions returns the conditions of a step's first change. A budget is deleted only if nobody
// has changed it since the plan was made.
func (p *Plan) conditions(s *Step) []admin.Condition {
	if s.Delete {
		return []admin.Condition{admin.IfRevision(s.revision)}
	}
	return p.options.Conditions
}

// checkCapacity compares the peak demand of the steps with the free capacity.
func (p *Plan) checkCapacity(free admin.FreeCapacity) error {
	budgets, peakBudgets, limits, keys := 0, 0, 0, 0
	for i := range p.Steps {
		s := &p.Steps[i]
		switch {
		case s.Delete:
			budgets--
		case s.current.Name == "":
			budgets++
		}
		peakBudgets = max(peakBudgets, budgets)
		next := s.stored()
		keys += max(0, s.AddedKeys)
		limits += len(slices.DeleteFunc(slices.Clone(s.current.Limits), func(l budget.Limit) bool {
			return s.current.SameKeys(next) && slices.ContainsFunc(next.Limits, l.Same)
		}))
	}
	for _, c := range []struct {
		what       string
		need, free int
	}{
		{"new budgets", peakBudgets, free.Budgets},
		{"deleted or replaced limits, which it keeps until their leases expire", limits,
			free.RemovedLimits},
		{"new keys with settings", keys, free.KeySettings},
	} {
		if c.need > max(0, c.free) {
			return FileError{fmt.Errorf("the cluster has capacity for %d %s, and the files need %d",
				max(0, c.free), c.what, c.need)}
		}
	}
	return nil
}
