package plan

import (
	"context"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/budgetfile"
)

// PreviewPut is Prepare for a command that replaces a whole definition with the canonical budget b,
// whichever sources have written it. The plan is for display only.
func PreviewPut(
	ctx context.Context, c *admin.Client, b budget.Budget, onResponse func(),
) (*Plan, error) {
	r, err := newReader(ctx, c, onResponse)
	if err != nil {
		return nil, err
	}
	files := &budgetfile.Parsed{Budgets: []budget.Budget{b}}
	p, err := newPlan(files, r.budgets, nil)
	if err != nil {
		return nil, FileError{err}
	}
	p.describeCallers(r, nil)
	// A pruning merge has the same effect on usage. If it fails, check says whether the put would.
	m, _ := c.Merge(ctx, Options{Prune: true}.writes(files)[0], admin.MergeOptions{DryRun: true})
	p.Steps[0].UsageWarnings, p.Steps[0].UsageNotes = m.UsageWarnings, m.UsageNotes
	if err := p.describe(ctx, r, &p.Steps[0]); err != nil {
		return nil, err
	}
	return p, p.check(ctx, c, onResponse)
}
