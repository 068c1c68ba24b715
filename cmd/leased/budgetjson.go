package main

import (
	"time"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/core/budget"
)

// budgetView is how a budget is printed as JSON. Periods are as in budget files.
type budgetView struct {
	Name     string      `json:"name"`
	Keyed    bool        `json:"keyed"`
	Key      string      `json:"key,omitempty"` // the template, of several labels
	Parent   string      `json:"parent,omitempty"`
	Account  string      `json:"account,omitempty"` // the key of the account that is shown
	Revision uint64      `json:"revision"`
	Limits   []limitView `json:"limits"`
	// Weights are of costs, by metric.
	Weights map[string]map[string]int64 `json:"weights,omitempty"`
	// Above are the budgets above, its parent first, with the accounts that are drawn on.
	Above []budgetView `json:"above,omitempty"`
	// The rules, each named also where it is the default.
	Mode      string   `json:"mode"`
	Degraded  string   `json:"degraded"`
	Share     int64    `json:"share,omitempty"` // of degraded "share"
	Unlimited []string `json:"unlimited,omitempty"`
	// Overrides are what set-limit has set; in a list of budgets without those of keys.
	Overrides []overrideView `json:"overrides,omitempty"`
	// Sharing is how tenants divide the accounts, as the budget says it.
	Sharing *budget.Sharing `json:"sharing,omitempty"`
	History *budget.History `json:"history,omitempty"`
	Plans   []planView      `json:"plans,omitempty"`
	// OmittedOverrides counts the overrides of keys that Overrides does not list.
	OmittedOverrides int `json:"omitted_overrides,omitempty"`
	// Keys and BlockedKeys count the keys with settings, if no account was requested.
	Keys        int `json:"keys,omitempty"`
	BlockedKeys int `json:"blocked_keys,omitempty"`
	// Plan and Blocked are the settings of the requested account's key.
	Plan    string `json:"plan,omitempty"`
	Blocked bool   `json:"blocked,omitempty"`
}

type limitView struct {
	Metric   string         `json:"metric"`
	Kind     budget.Kind    `json:"kind"`
	Amount   budget.Credits `json:"amount"`
	Per      string         `json:"per"`
	Slots    int            `json:"slots,omitempty"` // of kind sliding
	Burst    budget.Credits `json:"burst,omitempty"` // of kind bucket
	Align    budget.Align   `json:"align,omitempty"` // and Zone and Began, of limits that follow the
	Zone     string         `json:"zone,omitempty"`  // calendar
	Began    string         `json:"began,omitempty"`
	Window   budget.Window  `json:"window"`
	EndsInMS int64          `json:"ends_in_ms"`
	*UsageView
}

// UsageView is what is charged to an account. It is left out of a keyed budget whose account was
// not asked for.
type UsageView struct {
	Used      budget.Credits `json:"used"`
	Left      budget.Credits `json:"left"`
	OpensInMS int64          `json:"opens_in_ms"`
}

// overrideView is how an override is printed as JSON.
type overrideView struct {
	Metric   string         `json:"metric"`
	Kind     budget.Kind    `json:"kind"`
	Per      string         `json:"per"`
	Key      string         `json:"key,omitempty"` // empty: of everybody who has none of his own
	Amount   budget.Credits `json:"amount"`
	Burst    budget.Credits `json:"burst,omitempty"`
	Instead  budget.Credits `json:"instead_of"` // what the budget says
	EndsInMS int64          `json:"ends_in_ms,omitempty"`
}

// viewOf returns the view of a budget and of the account that has a key; empty: none was asked for.
func viewOf(b admin.BudgetStatus, account string) budgetView {
	rules := b.Budget.Rules
	view := budgetView{Name: b.Budget.Name, Keyed: b.Budget.Keyed, Revision: b.Revision,
		Key: b.Budget.Template, Parent: b.Budget.Parent, Weights: weightViews(b.Budget.Weights),
		Limits: []limitView{}, Mode: rules.Mode.String(), Degraded: rules.Degraded.String(),
		Share: rules.Share, Unlimited: rules.Unlimited, Overrides: overrideViews(b),
		Sharing: b.Budget.Sharing, Account: account, History: b.Budget.History,
		Plans: planViews(b.Budget), OmittedOverrides: max(0, b.OverridesTotal-len(b.Overrides))}
	for _, u := range b.Limits {
		limit := limitView{
			Metric: u.Limit.Metric, Kind: u.Limit.Kind, Amount: u.Limit.InForce(),
			Per: budget.FormatPer(u.Limit.Per), Slots: u.Limit.Slots, Burst: u.Limit.Burst,
			Align: u.Limit.Align, Zone: u.Limit.Zone, Began: beganAt(u),
			Window: u.Window, EndsInMS: u.EndsIn.Milliseconds(),
		}
		if !b.Budget.Keyed || account != "" {
			limit.UsageView = &UsageView{u.Used, u.Left, u.OpensIn.Milliseconds()}
		}
		view.Limits = append(view.Limits, limit)
	}
	return view
}

func overrideViews(b admin.BudgetStatus) (views []overrideView) {
	for _, o := range b.Overrides {
		l := b.Budget.Limits[o.Limit]
		views = append(views, overrideView{
			Metric: l.Metric, Kind: l.Kind, Per: budget.FormatPer(l.Per), Key: o.Key,
			Amount: o.Amount, Burst: o.Burst, Instead: l.InForce(), EndsInMS: o.EndsIn.Milliseconds(),
		})
	}
	return views
}

// weightViews returns weights as budget files have them: by metric, then by cost.
func weightViews(weights []budget.Weight) map[string]map[string]int64 {
	if len(weights) == 0 {
		return nil
	}
	views := map[string]map[string]int64{}
	for _, w := range weights {
		if views[w.Metric] == nil {
			views[w.Metric] = map[string]int64{}
		}
		views[w.Metric][w.Cost] = w.Times
	}
	return views
}

// beganAt returns when the window of a limit on calendar time began, as RFC 3339 in UTC. Of other
// limits it is empty.
func beganAt(u admin.LimitUsage) string {
	if u.Limit.Align == "" {
		return ""
	}
	return budget.Calendar(int64(u.Window) * int64(time.Second)).UTC().Format(time.RFC3339)
}
