// Package spendwatch reads the balances of dollar budgets from the cluster, for the LLM gateway. A
// [Reporter] tells a caller its own balances, and an [Alerter] finds the accounts that have spent a
// share of their limit. Neither takes part in admission.
package spendwatch

import (
	"context"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client/admin"
)

// Cluster reads budgets and their accounts.
type Cluster interface {
	GetBudget(ctx context.Context, name, key string) (admin.BudgetStatus, error)
	Accounts(ctx context.Context, name string, q admin.AccountQuery) (admin.AccountPage, error)
}

var _ Cluster = (*admin.Client)(nil)

// dollarBudget is a budget that limits money.
type dollarBudget struct {
	admin.BudgetStatus
	readAt time.Time
}

// readDollarBudgets returns those of a budget and its ancestors that limit money. With an error, it
// returns those that it has read so far.
func readDollarBudgets(ctx context.Context, c Cluster, name string) ([]dollarBudget, error) {
	var found []dollarBudget
	for level := 0; name != "" && level < budget.MaxLevels; level++ {
		b, err := c.GetBudget(ctx, name, "")
		if err != nil {
			return found, err
		}
		if slices.ContainsFunc(b.Limits, func(u admin.LimitUsage) bool {
			return u.Limit.Metric == money.Metric
		}) {
			found = append(found, dollarBudget{b, time.Now()})
		}
		name = b.Budget.Parent
	}
	return found, nil
}

// statusOf returns the status of an account's limit i. It reports false for a limit that does not
// count spend, or that an edit has added since the budget was read.
func (b dollarBudget) statusOf(i int, l admin.AccountLimit) (admin.LimitUsage, bool) {
	// An AccountLimit has no zone, so the search starts at i, which is right unless there was an edit.
	want := budget.Selector{Metric: l.Metric, Per: l.Per, Kind: l.Kind}
	for n := range b.Limits {
		u := b.Limits[(i+n)%len(b.Limits)]
		if m := u.Limit; m.Selector() == want && m.Align == l.Align {
			return u, l.Metric == money.Metric && !m.Concurrent()
		}
	}
	return admin.LimitUsage{}, false
}

// spent returns an account's spend, including that beyond the limit and excluding reservations.
func spent(l admin.AccountLimit) budget.Credits { return l.Spent + l.Debt }
