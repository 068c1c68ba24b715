package admin

import (
	"context"
	"maps"
	"slices"

	"github.com/leased-io/leased/budget"
)

// GetHierarchy returns b followed by its ancestors, each with the account that labels select. Each
// level is a separate read, so the result is not a snapshot. The errors are those of GetBudget.
func (c *Client) GetHierarchy(
	ctx context.Context, b BudgetStatus, labels map[string]string,
) (levels []BudgetStatus, err error) {
	levels = append(levels, b)
	for b.Budget.Parent != "" && len(levels) < budget.MaxLevels {
		if b, err = c.Exact().GetLevel(ctx, b.Budget.Parent, labels); err != nil {
			return nil, err
		}
		levels = append(levels, b)
	}
	return levels, nil
}

// GetLevel reads a budget with the account that labels select, and ignores the labels that its
// key template does not use. Without labels, the account is that of the empty key.
func (c *Client) GetLevel(
	ctx context.Context, name string, labels map[string]string,
) (BudgetStatus, error) {
	b, err := c.GetBudget(ctx, name, "")
	if err != nil || !b.Budget.Keyed || len(labels) == 0 {
		return b, err
	}
	used := b.Budget.KeyTemplate().Labels()
	labels = maps.Clone(labels)
	maps.DeleteFunc(labels, func(label, _ string) bool { return !slices.Contains(used, label) })
	return c.GetBudgetOf(ctx, name, labels)
}
