package budgetcmd

import (
	"encoding/json"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/documents"
)

// budgetView is a budget in JSON output. Periods have the syntax of budget files.
type budgetView struct {
	Name     string      `json:"name"`
	Keyed    bool        `json:"keyed"`
	Key      string      `json:"key,omitempty"` // the key template
	Parent   string      `json:"parent,omitempty"`
	Account  string      `json:"account,omitempty"` // the key of the selected account
	Revision uint64      `json:"revision"`
	Limits   []limitView `json:"limits"`
	// Weights maps each metric to the weights of its costs.
	Weights map[string]map[string]int64 `json:"weights,omitempty"`
	// Ancestors has the parent first, and each budget's charged account.
	Ancestors []budgetView `json:"above,omitempty"`
	// Mode and Degraded are present even if they have the default value.
	Mode      string   `json:"mode"`
	Degraded  string   `json:"degraded"`
	Share     int64    `json:"share,omitempty"` // only if Degraded is "share"
	Unlimited []string `json:"unlimited,omitempty"`
	// DefaultMetric is omitted unless it was set, by a file or to keep a default cost.
	DefaultMetric string `json:"default_metric,omitempty"`
	// Regional is omitted unless the budget is regional.
	Regional regionalView `json:"regional,omitzero"`
	// Overrides come from set-limit. A list of budgets omits those of keys.
	Overrides []overrideView `json:"overrides,omitempty"`
	// Sharing configures how tenants divide an account.
	Sharing *budget.Sharing `json:"sharing,omitempty"`
	History *budget.History `json:"history,omitempty"`
	Owner   budget.Owner    `json:"owner,omitzero"`
	// Origins say who has written each setting.
	Origins []documents.Origin `json:"origins,omitempty"`
	Plans   []planView         `json:"plans,omitempty"`
	// OmittedOverrides counts the overrides of keys that Overrides does not list.
	OmittedOverrides int `json:"omitted_overrides,omitempty"`
	// Keys and BlockedKeys count the keys with settings, if no account was requested.
	Keys        int `json:"keys,omitempty"`
	BlockedKeys int `json:"blocked_keys,omitempty"`
	// Plan and Blocked are the settings of the requested account's key.
	Plan    string `json:"plan,omitempty"`
	Blocked bool   `json:"blocked,omitempty"`
	// Dormant has the dormant settings of that key, or else those of the budget.
	Dormant dormantView `json:"dormant,omitzero"`
}

type regionalView struct {
	Survive string `json:"survive"`
	Percent int    `json:"percent"`
}

type limitView struct {
	Metric      string         `json:"metric"`
	Kind        budget.Kind    `json:"kind"`
	Amount      budget.Credits `json:"amount"`
	Per         string         `json:"per"`
	Slots       int            `json:"slots,omitempty"` // sliding windows only
	Burst       budget.Credits `json:"burst,omitempty"` // token buckets only
	FirstHit    bool           `json:"first_hit,omitempty"`
	Align       budget.Align   `json:"align,omitempty"` // calendar limits only, like the next two
	Zone        string         `json:"zone,omitempty"`
	WindowStart string         `json:"began,omitempty"`
	Window      budget.Window  `json:"window"`
	EndsInMS    int64          `json:"ends_in_ms"`
	// The account's usage. It is omitted for a keyed budget if no account was selected.
	Used      *budget.Credits `json:"used,omitempty"`
	Left      *budget.Credits `json:"left,omitempty"`
	OpensInMS *int64          `json:"opens_in_ms,omitempty"`
	Parts     budget.Credits  `json:"parts,omitempty"` // included in Used
	// Only limits of money have the amounts in dollars.
	AmountDollars json.Number `json:"amount_dollars,omitempty"`
	UsedDollars   json.Number `json:"used_dollars,omitempty"`
	LeftDollars   json.Number `json:"left_dollars,omitempty"`
}

// overrideView is an override in JSON output.
type overrideView struct {
	Metric    string         `json:"metric"`
	Kind      budget.Kind    `json:"kind"`
	Per       string         `json:"per"`
	Key       string         `json:"key,omitempty"` // empty: all keys without their own override
	Amount    budget.Credits `json:"amount"`
	Burst     budget.Credits `json:"burst,omitempty"`
	InsteadOf budget.Credits `json:"instead_of"` // the amount in the budget
	EndsInMS  int64          `json:"ends_in_ms,omitempty"`
}

// newBudgetView returns the view of a budget. account is the selected account's key, or empty.
func newBudgetView(b admin.BudgetStatus, account string) budgetView {
	rules := b.Budget.Rules
	view := budgetView{Name: b.Budget.Name, Keyed: b.Budget.Keyed, Revision: b.Revision,
		Key: b.Budget.Template, Parent: b.Budget.Parent, Weights: weightViews(b.Budget.Weights),
		Limits: []limitView{}, Mode: rules.Mode.String(), Degraded: rules.Degraded.String(),
		Share: rules.Share, Unlimited: rules.Unlimited, Overrides: overrideViews(b),
		Sharing: b.Budget.Sharing, Account: account, History: b.Budget.History, Owner: b.Budget.Owner,
		Plans: planViews(b.Budget), OmittedOverrides: max(0, b.OverridesTotal-len(b.Overrides)),
		DefaultMetric: rules.DefaultMetric}
	if r := rules.Regional; r.Enabled() {
		view.Regional = regionalView{Survive: budget.FormatPer(r.Survive), Percent: r.Percent}
	}
	for _, u := range b.Limits {
		limit := limitView{
			Metric: u.Limit.Metric, Kind: u.Limit.Kind, Amount: u.Limit.InForce(),
			Per: budget.FormatPer(u.Limit.Per), Slots: u.Limit.Slots, Burst: u.Limit.Burst,
			Align: u.Limit.Align, Zone: u.Limit.Zone, WindowStart: windowStart(u),
			FirstHit: u.Limit.FirstHit,
			Window:   u.Window, EndsInMS: u.EndsIn.Milliseconds(), Parts: u.Parts,
			AmountDollars: money.JSON(u.Limit.InForce(), u.Limit.Metric),
		}
		if !b.Budget.Keyed || account != "" {
			limit.Used, limit.Left, limit.OpensInMS = &u.Used, &u.Left, new(u.OpensIn.Milliseconds())
			limit.UsedDollars = money.JSON(u.Used, limit.Metric)
			limit.LeftDollars = money.JSON(u.Left, limit.Metric)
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
			Amount: o.Amount, Burst: o.Burst, InsteadOf: l.InForce(), EndsInMS: o.EndsIn.Milliseconds(),
		})
	}
	return views
}

// weightViews groups weights as budget files do: by metric, then by cost.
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

// windowStart returns the start of a calendar limit's window, as RFC 3339 in UTC. It returns "" for
// other limits.
func windowStart(u admin.LimitUsage) string {
	if u.Limit.Align == "" {
		return ""
	}
	return budget.Calendar(int64(u.Window) * int64(time.Second)).UTC().Format(time.RFC3339)
}
