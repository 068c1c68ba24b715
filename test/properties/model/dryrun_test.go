package model

import (
	"context"
	"strings"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin/plan"
	"github.com/leased-io/leased/internal/budgetfile"
)

// dryRun returns what "leased budget apply --dry-run" predicts for a file with one budget (see
// outcome), and its warnings. With asPatch, it is the dry run of "leased budget patch".
func dryRun(
	ctx context.Context, c *client.Client, file *budgetfile.Parsed, asPatch bool,
) (change, warnings string) {
	p, err := plan.Options{}.Prepare(ctx, c.Admin(), file, func() {})
	if asPatch {
		p, err = plan.PreviewPut(ctx, c.Admin(), file.Budgets[0], func() {})
	}
	if err != nil {
		return "refused", ""
	}
	return p.Preview()[0].Change, strings.Join(p.OverrideWarnings, "\n")
}
