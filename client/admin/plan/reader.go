package plan

import (
	"context"
	"errors"
	"slices"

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

// keyRecords returns the record of each key of b that has one.
func (r *reader) keyRecords(ctx context.Context, b budget.Budget) (map[string]string, error) {
	records := map[string]string{}
	if !b.Keyed {
		return records, nil
	}
	for k, err := range r.client.KeyRecords(ctx, b.Name) {
		if err != nil {
			return nil, err
		}
		records[k.Key] = k.Record
		if len(records)%keysPerReport == 0 {
			r.onResponse()
		}
	}
	return records, nil
}

// overriddenLimits returns the index in b.Limits of each of k's overrides, or -1 if it has none.
// An ambiguous override matches several limits, so its index is read from the key's status.
func (r *reader) overriddenLimits(
	ctx context.Context, b budget.Budget, k budget.KeySettings,
) ([]int, error) {
	var indexed []admin.Override
	if _, ambiguous := k.SplitAmbiguous(b.Limits); len(ambiguous) > 0 {
		status, err := r.client.Exact().GetBudget(ctx, b.Name, k.Key)
		if err != nil {
			return nil, err
		}
		r.onResponse()
		indexed = status.Overrides
	}
	limits := slices.Repeat([]int{-1}, len(k.Overrides))
	for n, o := range k.Overrides {
		if i, err := o.Find(b.Limits); err == nil {
			limits[n] = i
			continue
		}
		for _, x := range indexed {
			if x.Key != k.Key || x.Amount != o.Amount || x.Limit >= len(b.Limits) ||
				slices.Contains(limits, x.Limit) {
				continue
			}
			if _, err := o.Find(b.Limits[x.Limit : x.Limit+1]); err == nil {
				limits[n] = x.Limit
				break
			}
		}
	}
	return limits, nil
}

// keyCounts returns the numbers of b's keys with settings.
func (r *reader) keyCounts(ctx context.Context, b budget.Budget) (admin.KeyCounts, error) {
	if !b.Keyed {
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
