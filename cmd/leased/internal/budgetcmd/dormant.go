package budgetcmd

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/display"
)

// dormantView has dormant settings in JSON output: those of one key, or a budget's counts.
type dormantView struct {
	Plan      string          `json:"plan,omitempty"`
	Blocked   bool            `json:"blocked,omitempty"`
	Overrides []planLimitView `json:"overrides,omitempty"`

	Keys          int            `json:"keys,omitempty"`  // in a budget without keys
	Plans         map[string]int `json:"plans,omitempty"` // the assigned keys of each removed plan
	OverrideCount int            `json:"override_count,omitempty"`

	text string // the same in one line, or "" if nothing is dormant
}

// dormantKey describes the dormant settings of a key.
func dormantKey(k budget.KeySettings) (view dormantView) {
	if k.Empty() {
		return view
	}
	view = dormantView{Plan: k.Plan, Blocked: k.Blocked}
	var removed budget.Budget // it names the limits of the overrides
	for _, o := range k.Overrides {
		l := budget.Limit{Metric: o.Metric, Kind: o.Kind, Per: o.Per}
		if o.Zone != budget.NoZone {
			l.Zone = o.Zone
		}
		removed.Limits = append(removed.Limits, l)
		view.Overrides = append(view.Overrides,
			planLimitView{o.Metric, o.Kind, budget.FormatPer(o.Per), o.Zone, o.Amount, o.Burst})
	}
	view.text = describeKey(removed, k)
	return view
}

// dormantCounts summarizes the dormant settings of a budget.
func dormantCounts(b budget.Budget, c admin.KeyCounts) dormantView {
	view := dormantView{Plans: c.DormantPlans, OverrideCount: c.DormantOverrides}
	if !b.Keyed && c.Keys > 0 {
		view.Keys = c.Keys
		view.text = fmt.Sprintf("the settings of %s (%d blocked)", display.Count(c.Keys, "key"),
			c.Blocked)
		return view
	}
	var parts []string
	for _, plan := range slices.Sorted(maps.Keys(c.DormantPlans)) {
		parts = append(parts, "plan "+plan+" of "+display.Count(c.DormantPlans[plan], "key"))
	}
	if c.DormantOverrides > 0 {
		parts = append(parts, display.Count(c.DormantOverrides, "override")+" of removed limits")
	}
	view.text = strings.Join(parts, ", ")
	return view
}

// IsZero makes JSON output omit an empty view.
func (v dormantView) IsZero() bool { return v.text == "" }

// lines returns the view as text output.
func (v dormantView) lines(prefix string) []string {
	if v.IsZero() {
		return nil
	}
	return []string{prefix + v.text}
}

// readDormant summarizes the dormant settings of a budget, if the client may read all its keys.
func readDormant(ctx context.Context, c *admin.Client, b budget.Budget) (dormantView, error) {
	counts, err := c.KeyCounts(ctx, b.Name)
	if errors.Is(err, admin.ErrNotAllowed) {
		err = nil
	}
	return dormantCounts(b, counts), err
}

// readDormantKeys returns the dormant settings of a budget's keys, by key. It reads the keys only
// if there are any, which also rules out older nodes, which would list all settings instead.
func readDormantKeys(
	ctx context.Context, c *admin.Client, b budget.Budget, resetTimeout func(),
) (map[string]dormantView, error) {
	if summary, err := readDormant(ctx, c, b); err != nil || summary.IsZero() {
		return nil, err
	}
	views := map[string]dormantView{}
	for k, err := range c.DormantKeys(ctx, b.Name) {
		if err != nil {
			return nil, err
		}
		resetTimeout()
		views[k.Key] = dormantKey(k)
	}
	return views, nil
}

// dormantNote returns the note about the dormant settings that an export omits, if there are any.
func dormantNote(ctx context.Context, c *admin.Client, b budget.Budget) ([]string, error) {
	summary, err := readDormant(ctx, c, b)
	return summary.lines("budget " + b.Name + ": dormant settings are not exported: "), err
}
