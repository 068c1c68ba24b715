package spendwatch

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client/admin"
)

// maxReportAccounts bounds the accounts of one budget in a report, such as a team's models.
const maxReportAccounts = 200

// Scope selects a caller's accounts in a budget and its ancestors.
type Scope struct {
	Budget string
	// Caller has the labels that identify the caller.
	Caller map[string]string
	// Request has the labels that depend on the request, such as the model. An empty value selects
	// every account. A budget with a label that is in neither map is left out.
	Request map[string]string
}

// Report is a caller's balances. docs/reference/llm-gateway.md describes the fields.
type Report struct {
	Key       string    `json:"key"`
	Budgets   []Balance `json:"budgets"`
	Truncated bool      `json:"truncated,omitempty"`
}

// Balance is the state of one account in one limit.
type Balance struct {
	Budget    string            `json:"budget"`
	Labels    map[string]string `json:"labels,omitempty"`
	Shared    bool              `json:"shared,omitempty"`
	Shadow    bool              `json:"shadow,omitempty"`
	Kind      budget.Kind       `json:"kind"`
	Per       string            `json:"per"`
	Limit     json.Number       `json:"limit_dollars"`
	Spent     json.Number       `json:"spent_dollars"`
	Reserved  json.Number       `json:"reserved_dollars"`
	Remaining json.Number       `json:"remaining_dollars"`
	ResetsAt  time.Time         `json:"resets_at,omitzero"`
}

func readReport(ctx context.Context, c Cluster, key string, scopes []Scope) (Report, error) {
	report := Report{Key: key, Budgets: []Balance{}}
	seen := map[string]bool{} // deployments and limits may share a budget or an ancestor
	for _, scope := range scopes {
		budgets, err := readDollarBudgets(ctx, c, scope.Budget)
		if err != nil {
			return Report{}, err
		}
		for _, b := range budgets {
			labels, shared, ok := scope.labelsIn(b.Budget.KeyTemplate())
			id := fmt.Sprintf("%q %q", b.Budget.Name, labels)
			if !ok || seen[id] {
				continue
			}
			seen[id] = true
			base := Balance{Budget: b.Budget.Name, Labels: labels, Shared: shared,
				Shadow: b.Budget.Mode == budget.ModeShadow}
			if err := report.add(ctx, c, b, base); err != nil {
				return Report{}, err
			}
		}
	}
	return report, nil
}

// labelsIn returns the scope's values for the labels of a template. Shared reports that none of
// them identifies the caller.
func (s Scope) labelsIn(t budget.Template) (labels map[string]string, shared, ok bool) {
	labels, shared = map[string]string{}, true
	for _, name := range t.Labels() {
		switch value, ofRequest := s.Request[name]; {
		case s.Caller[name] != "":
			labels[name], shared = s.Caller[name], false
		case !ofRequest:
			return nil, false, false
		case value != "":
			labels[name] = value
		}
	}
	return labels, shared, true
}

// add adds a copy of base for each limit of each account that has its labels.
func (r *Report) add(ctx context.Context, c Cluster, b dollarBudget, base Balance) error {
	page, err := readAccounts(ctx, c, b, base.Labels)
	if err != nil {
		return err
	}
	r.Truncated = r.Truncated || page.Next != ""
	for _, account := range page.Accounts {
		row := base
		row.Labels = maps.Clone(base.Labels)
		labels, _ := b.Budget.KeyTemplate().Match(account.Key)
		for _, l := range labels {
			row.Labels[l.Name] = l.Value
		}
		for i, l := range account.Limits {
			status, ok := b.statusOf(i, l)
			if !ok {
				continue
			}
			if row.ResetsAt, err = resetTime(ctx, c, b, account.Key, i, l); err != nil {
				return err
			}
			row.Kind, row.Per = l.Kind, status.Limit.ID().Period()
			row.ResetsAt = row.ResetsAt.Round(time.Second).UTC()
			row.Limit, row.Spent = money.JSON(l.Amount, l.Metric), money.JSON(spent(l), l.Metric)
			row.Reserved, row.Remaining = money.JSON(l.Leased, l.Metric), money.JSON(l.Left, l.Metric)
			r.Budgets = append(r.Budgets, row)
		}
	}
	return nil
}

// readAccounts returns the accounts with some labels. If there are none yet, it returns an unused
// account that has "*" for the other labels.
func readAccounts(
	ctx context.Context, c Cluster, b dollarBudget, labels map[string]string,
) (page admin.AccountPage, err error) {
	template := b.Budget.KeyTemplate()
	open := slices.DeleteFunc(template.Labels(), func(name string) bool { return labels[name] != "" })
	if len(open) > 0 {
		page, err = c.Accounts(ctx, b.Budget.Name,
			admin.AccountQuery{KeyFilter: admin.KeyFilter{Labels: labels}, PageSize: maxReportAccounts})
		if err != nil || len(page.Accounts) > 0 {
			return page, err
		}
		labels = maps.Clone(labels)
		for _, name := range open {
			labels[name] = "*"
		}
	}
	var q admin.AccountQuery
	if b.Budget.Keyed {
		if q.Key, err = template.Key(budget.LabelsOf(labels)); err != nil {
			return page, err
		}
	}
	return c.Accounts(ctx, b.Budget.Name, q)
}

// resetTime returns the end of a fixed window, or when all of a rolling limit is available again.
// It returns the zero time for a rolling limit that is unused or blocked.
func resetTime(
	ctx context.Context, c Cluster, b dollarBudget, key string, i int, l admin.AccountLimit,
) (_ time.Time, err error) {
	if status, _ := b.statusOf(i, l); l.Kind == budget.KindWindow && !status.Limit.FirstHit {
		return b.readAt.Add(status.EndsIn), nil
	}
	if l.Left >= l.Amount {
		return time.Time{}, nil
	}
	if b.BudgetStatus, err = c.GetBudget(ctx, b.Budget.Name, key); err != nil {
		return time.Time{}, err
	}
	status, _ := b.statusOf(i, l)
	return time.Now().Add(status.OpensIn), nil
}
