package plan

import (
	"context"
	"errors"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
)

// keysPerReport is how many keys are read between two calls of onResponse: less than a page.
const keysPerReport = 256

// reader reads a cluster's configuration, and reports progress.
type reader struct {
	client     *admin.Client
	onResponse func()
	budgets    []admin.BudgetStatus // those that the client may see
	statuses   map[string]admin.BudgetStatus
}

func newReader(ctx context.Context, c *admin.Client, onResponse func()) (*reader, error) {
	budgets, err := c.Budgets(ctx)
	if err != nil {
		return nil, err
	}
	onResponse()
	return &reader{c, onResponse, budgets, byName(budgets)}, nil
}

func byName(budgets []admin.BudgetStatus) map[string]admin.BudgetStatus {
	statuses := make(map[string]admin.BudgetStatus, len(budgets))
	for _, st := range budgets {
		statuses[st.Budget.Name] = st
	}
	return statuses
}

// eachKey calls visit with the settings of each key of b, in the order of the keys.
func (r *reader) eachKey(
	ctx context.Context, b budget.Budget, visit func(budget.KeySettings) error,
) error {
	if !b.Keyed {
		return nil
	}
	n := 0
	for k, err := range r.client.Keys(ctx, b.Name) {
		if err != nil {
			return err
		}
		if n++; n%keysPerReport == 0 {
			r.onResponse()
		}
		if err := visit(k); err != nil {
			return err
		}
	}
	r.onResponse()
	return nil
}

// keyCounts returns the numbers of b's keys with settings.
func (r *reader) keyCounts(ctx context.Context, b budget.Budget) (admin.KeyCounts, error) {
	if !b.Keyed && r.statuses[b.Name].Idle { // or else it may have dormant settings
		return admin.KeyCounts{}, nil
	}
	defer r.onResponse()
	return r.client.KeyCounts(ctx, b.Name)
}

// overrides returns b's overrides for everybody, and a bounded number of those for single keys.
func (r *reader) overrides(ctx context.Context, b budget.Budget) (admin.BudgetStatus, error) {
	if !b.Keyed {
		return r.statuses[b.Name], nil
	}
	defer r.onResponse()
	st, err := r.client.GetBudget(ctx, b.Name, "")
	if errors.Is(err, admin.ErrUnknownBudget) || err == nil && !st.Budget.Equal(b) {
		return r.statuses[b.Name], nil // another client has changed the budget since it was listed
	}
	return st, err
}
