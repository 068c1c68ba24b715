package audit

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
)

// Budget is what the log records of a budget.
type Budget struct {
	Definition budget.Budget // without overrides
	Overrides  []Override
	// Keys counts the keys with settings, BlockedKeys the blocked ones, and KeyOverrides the overrides
	// of all keys.
	Keys, BlockedKeys, KeyOverrides int
}

// Override is an override of a limit for all keys.
type Override struct {
	Limit budget.Limit  // with the override applied
	For   time.Duration // the time until it expires, or 0 if it does not
}

// Settings is what a command that sets or clears an override can change: the settings of one key,
// or the overrides for all keys. At most one field is set.
type Settings struct {
	Key     budget.KeySettings
	AllKeys []Override
}

// BudgetChanges describes how a budget has changed, including the settings that ended with the
// change. A nil Budget does not exist.
func BudgetChanges(name string, before, after *Budget) []Record {
	r := Record{Category: budgetCategory(name, CategoryBudget), Budget: name,
		Action: lifecycleAction("budget", before != nil, after != nil)}
	return appendDiff(nil, r, before.fields(), after.fields())
}

// OverrideChanges describes an override that was set or cleared. An empty key means all keys.
func OverrideChanges(name, key string, cleared bool, before, after Settings) []Record {
	r := Record{Category: CategoryOverride, Action: "override.set", Budget: name, Key: key}
	if key != "" {
		r.Category = CategoryKey
	}
	if cleared {
		r.Action = "override.clear"
	}
	r.Category = budgetCategory(name, r.Category)
	return appendDiff(nil, r, before.fields(), after.fields())
}

// budgetCategory returns the category for a change of a budget. Agents create and delete derived
// budgets on request, so those have a separate category.
func budgetCategory(name string, usual Category) Category {
	if strings.HasSuffix(name, ":inline") || strings.HasPrefix(name, "envoy/") ||
		strings.HasPrefix(name, "throttlekit/") {
		return CategoryDerived
	}
	return usual
}

func (b *Budget) fields() fields {
	if b == nil {
		return nil
	}
	f := definitionFields(b.Definition)
	f.addOverrides(b.Overrides)
	f["keys.with_settings"] = formatNonZero(b.Keys)
	f["keys.blocked"] = formatNonZero(b.BlockedKeys)
	f["keys.overrides"] = formatNonZero(b.KeyOverrides)
	return f
}

func (s Settings) fields() fields {
	f := keyFields(s.Key)
	f.addOverrides(s.AllKeys)
	return f
}

func (f fields) addOverrides(overrides []Override) {
	for _, o := range overrides {
		f.extend("overrides."+o.Limit.Metric, formatLimit(o.Limit)+formatRemaining(o.For))
	}
}

func definitionFields(b budget.Budget) fields {
	f := fields{"template": b.Template, "parent": b.Parent, "mode": string(b.Mode),
		"degraded": string(b.Degraded), "share": formatNonZero(b.Share),
		"unlimited": strings.Join(b.Unlimited, ", "), "owner": b.Owner.Source,
		"owner.fleet": b.Owner.Fleet, "regional": b.Regional.String(),
		"default_metric": b.DefaultMetric}
	if b.Owner.Created {
		f["owner.created"] = "true"
	}
	if b.Keyed {
		f["keyed"] = "true"
	}
	for _, l := range b.Limits {
		f.extend("limits."+l.Metric, formatLimit(l))
	}
	for _, w := range b.Weights {
		f["weights."+w.Metric+"."+w.Cost] = formatNonZero(w.Times)
	}
	for _, p := range b.Plans {
		var amounts []string
		for _, a := range p.Limits {
			amounts = append(amounts, a.Metric+" "+formatAmount(a))
		}
		f["plans."+p.Name] = cmp.Or(strings.Join(amounts, ", "), "the budget's amounts")
	}
	if h := b.History; h != nil {
		f["history"] = fmt.Sprintf("%d hours, %d days, %d keys", h.Hours, h.Days, h.Keys)
	}
	if sharing := b.Sharing; sharing != nil {
		f["sharing.by"], f["sharing.reserved"] = sharing.By, formatNonZero(sharing.Reserved)
		for _, w := range sharing.Weights {
			f["sharing.weights."+w.Tenant] = formatNonZero(w.N)
		}
		for _, g := range sharing.Guaranteed {
			f["sharing.guaranteed."+g.Tenant] = formatNonZero(g.N)
		}
	}
	return f
}

// formatLimit returns a limit without its metric, such as "10 per 1m bucket burst 20".
func formatLimit(l budget.Limit) string {
	text := fmt.Sprintf("%d per %s", l.InForce(), budget.FormatPer(l.Per))
	if l.Kind != budget.KindWindow {
		text += " " + string(l.Kind)
	}
	if l.FirstHit {
		text += " first_hit"
	}
	for _, option := range [][2]string{{"burst", formatNonZero(l.Burst)},
		{"slots", formatNonZero(l.Slots)}, {"align", string(l.Align)}, {"zone", l.Zone}} {
		if option[1] != "" {
			text += " " + option[0] + " " + option[1]
		}
	}
	return text
}

func formatAmount(a budget.LimitAmount) string {
	return formatLimit(
		budget.Limit{Amount: a.Amount, Per: a.Per, Kind: a.Kind, Burst: a.Burst, Zone: a.Zone})
}

// formatRemaining returns the suffix of a setting that expires after d, or "" if d is 0.
func formatRemaining(d time.Duration) string {
	if d == 0 {
		return ""
	}
	return " for " + budget.FormatPer(d)
}
