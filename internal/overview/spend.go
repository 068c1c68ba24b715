package overview

import (
	"cmp"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
)

// MoneyMetric is the metric that counts millionths of a US dollar.
const MoneyMetric = money.Metric

// Bounds of the spend reports of a document.
const (
	// MaxSpendReports bounds the budgets that have a report.
	MaxSpendReports = 8
	// MaxSpendRows bounds the rows of a breakdown.
	MaxSpendRows = 10
)

// Spend is a budget's usage of MoneyMetric in the current UTC month, by the keys that the viewer
// may read and the search matches.
type Spend struct {
	Budget       string `json:"budget"`
	Month        string `json:"month"` // such as 2026-03
	Microdollars int64  `json:"microdollars"`
	// Estimated is the part of Microdollars for which the provider has not reported the usage.
	Estimated int64 `json:"estimated_microdollars,omitempty"`
	Uncertain int64 `json:"uncertain,omitempty"` // leased beyond Microdollars, and possibly spent
	// Incomplete reports that the report may lack usage, because the history was full, is shorter
	// than the month so far, or has too many rows to read.
	Incomplete bool `json:"incomplete,omitempty"`
	// Breakdowns has one entry for each label of the budget's key. If there are several labels, a
	// last entry is by whole key.
	Breakdowns []Breakdown `json:"breakdowns,omitempty"`
	// Quota is the same report for the current month in the time zone of the budget's quota. It is nil
	// if that zone is UTC, or the history cannot give the month exactly. Only Quota has a Zone.
	Quota *Spend `json:"quota,omitempty"`
	Zone  string `json:"zone,omitempty"`
}

// Breakdown divides a Spend by the values of one label, or by key.
type Breakdown struct {
	By   string     `json:"by"`   // a label, or the key template
	Rows []SpendRow `json:"rows"` // the largest first
	// Omitted is the number of rows beyond MaxSpendRows.
	Omitted int `json:"omitted,omitempty"`
}

// SpendRow is the spend of one label value or key.
type SpendRow struct {
	Name         string `json:"name"`
	Microdollars int64  `json:"microdollars"`
	Estimated    int64  `json:"estimated_microdollars,omitempty"` // a part of Microdollars
}

// SpendSum is an amount of money, and its estimated part.
type SpendSum struct{ Used, Estimated budget.Credits }

// BreakDown groups the spend of keys. A key of an earlier template has no labels, so it appears
// only in the breakdown by key.
func BreakDown(template budget.Template, byKey map[string]SpendSum) (all []Breakdown) {
	names := template.Labels()
	if len(names) == 0 || len(byKey) == 0 {
		return nil
	}
	byLabel := map[string]map[string]SpendSum{}
	for _, name := range names {
		byLabel[name] = map[string]SpendSum{}
	}
	for key, used := range byKey {
		labels, _ := template.Match(key)
		for _, l := range labels {
			byLabel[l.Name][l.Value] = AddSpend(byLabel[l.Name][l.Value], used)
		}
	}
	for _, name := range names {
		all = append(all, newBreakdown(name, byLabel[name]))
	}
	if len(names) > 1 {
		all = append(all, newBreakdown(template.String(), byKey))
	}
	return all
}

// AddSpend adds two amounts, and saturates at the largest integer that JavaScript reads exactly.
func AddSpend(a, b SpendSum) SpendSum {
	return SpendSum{a.Used + min(b.Used, budget.MaxAmount-a.Used),
		a.Estimated + min(b.Estimated, budget.MaxAmount-a.Estimated)}
}

func newBreakdown(by string, sums map[string]SpendSum) Breakdown {
	top := NewTop(MaxSpendRows, func(a, b SpendRow) int {
		return cmp.Or(cmp.Compare(b.Microdollars, a.Microdollars), cmp.Compare(a.Name, b.Name))
	})
	for name, sum := range sums {
		top.Add(SpendRow{name, int64(sum.Used), int64(sum.Estimated)})
	}
	rows, total := top.Items()
	return Breakdown{By: by, Rows: rows, Omitted: total - len(rows)}
}
