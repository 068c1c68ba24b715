// Package hierarchy reads a budget's ancestors from the cluster.
//
// The package owns no state. A result starts with the budget, continues with its parent, and has at
// most budget.MaxLevels entries. Each level is a separate read, so the result is not a snapshot.
//
// The keyed limiter, the admission service, the gateway and "leased budget get" call it.
//
// The Go API of this package may change in any release.
package hierarchy

import (
	"context"
	"maps"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
)

// Read returns b followed by its ancestors, each with the account that labels select. The error is
// that of the first read that fails.
func Read(
	ctx context.Context, c *admin.Client, b admin.BudgetStatus, labels map[string]string,
) (levels []admin.BudgetStatus, err error) {
	levels = append(levels, b)
	for b.Budget.Parent != "" && len(levels) < budget.MaxLevels {
		if b, err = ReadAccount(ctx, c.Exact(), b.Budget.Parent, labels); err != nil {
			return nil, err
		}
		levels = append(levels, b)
	}
	return levels, nil
}

// ReadAccount reads a budget with the account that labels select, and ignores the labels that its
// key template does not use. Without labels, the account is that of the empty key.
func ReadAccount(
	ctx context.Context, c *admin.Client, name string, labels map[string]string,
) (admin.BudgetStatus, error) {
	b, err := c.GetBudget(ctx, name, "")
	if err != nil || !b.Budget.Keyed || len(labels) == 0 {
		return b, err
	}
	used := b.Budget.KeyTemplate().Labels()
	labels = maps.Clone(labels)
	maps.DeleteFunc(labels, func(label, _ string) bool { return !slices.Contains(used, label) })
	return c.GetBudgetOf(ctx, name, labels)
}
