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
	p, err := newPlan(&budgetfile.Parsed{Budgets: []budget.Budget{b}}, r.budgets, nil)
	if err != nil {
		return nil, FileError{err}
	}
	p.describeCallers(r, nil)
	if err := p.describe(ctx, r, &p.Steps[0]); err != nil {
		return nil, err
	}
	return p, p.check(ctx, c, onResponse)
}
