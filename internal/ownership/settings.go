package ownership

import (
	"maps"
	"slices"

	"github.com/leased-io/leased/budget"
)

// field is a setting of a budget other than a limit or a plan.
type field struct {
	name  string
	isSet func(budget.Budget) bool
	copy  func(to *budget.Budget, from budget.Budget)
}

func (f field) title() string {
	if f.name == "key" {
		return "key template"
	}
	return f.name
}

// A budget always has some form of keys, so every source sets that.
var fields = []field{
	{"key", func(budget.Budget) bool { return true },
		func(to *budget.Budget, b budget.Budget) { to.Keyed, to.Template = b.Keyed, b.Template }},
	{"parent", func(b budget.Budget) bool { return b.Parent != "" },
		func(to *budget.Budget, b budget.Budget) { to.Parent = b.Parent }},
	{"weights", func(b budget.Budget) bool { return len(b.Weights) > 0 },
		func(to *budget.Budget, b budget.Budget) { to.Weights = b.Weights }},
	{"mode", func(b budget.Budget) bool { return b.Mode != budget.ModeLeased },
		func(to *budget.Budget, b budget.Budget) { to.Mode = b.Mode }},
	{"degraded", func(b budget.Budget) bool { return b.Degraded != budget.DegradedClosed },
		func(to *budget.Budget, b budget.Budget) { to.Degraded, to.Share = b.Degraded, b.Share }},
	{"unlimited", func(b budget.Budget) bool { return len(b.Unlimited) > 0 },
		func(to *budget.Budget, b budget.Budget) { to.Unlimited = b.Unlimited }},
	{"regional", func(b budget.Budget) bool { return b.Regional.Enabled() },
		func(to *budget.Budget, b budget.Budget) { to.Regional = b.Regional }},
	{"sharing", func(b budget.Budget) bool { return b.Sharing != nil },
		func(to *budget.Budget, b budget.Budget) { to.Sharing = b.Sharing }},
	{"history", func(b budget.Budget) bool { return b.History != nil },
		func(to *budget.Budget, b budget.Budget) { to.History = b.History }},
	{"default_metric", func(b budget.Budget) bool { return b.DefaultMetric != "" },
		func(to *budget.Budget, b budget.Budget) { to.DefaultMetric = b.DefaultMetric }},
}

var defaultMetricID = hash("default_metric")

func limitID(l budget.Limit) string { return hash("limit", l.Metric, l.Kind, l.Per, l.Zone) }

func planID(name string) string { return hash("plan", name) }

// settingsOf returns the settings of a canonical budget.
func settingsOf(b budget.Budget) (settings []setting) {
	for _, l := range b.Limits {
		value := hash(l.Amount, l.Burst, l.Slots)
		if l.Blocked { // its amount is a leftover
			value = hash(0, 0, l.Slots)
		}
		if l.FirstHit {
			value = hash(value, "first_hit")
		}
		settings = append(settings, setting{"limit " + l.ShortName(b.Limits), limitID(l), value})
	}
	for _, p := range b.Plans {
		settings = append(settings, setting{"plan " + p.Name, planID(p.Name), hash(p.Limits)})
	}
	for _, f := range fields {
		if f.isSet(b) {
			var only budget.Budget
			f.copy(&only, b)
			settings = append(settings, setting{f.title(), hash(f.name), hash(only)})
		}
	}
	return settings
}

// combineValid is combine, except that stored settings which do not fit the text end, so that an
// edit always takes effect. It updates the selections.
func combineValid(text, stored budget.Budget, fromText, fromStored map[string]bool) budget.Budget {
	isValid := func(b budget.Budget) bool { return b.Adopt(stored).FitBlocked().Validate() == nil }
	b := combine(text, stored, fromText, fromStored)
	if isValid(b) {
		return b
	}
	kept := maps.Clone(fromStored)
	clear(fromStored)
	for id := range fromText {
		fromText[id] = true
	}
	b = text
	for _, s := range settingsOf(stored) {
		if !kept[s.id] {
			continue
		}
		isInText := fromText[s.id]
		fromText[s.id], fromStored[s.id] = false, true
		if next := combine(text, stored, fromText, fromStored); isValid(next) {
			b = next
		} else {
			fromText[s.id], fromStored[s.id] = isInText, false
		}
	}
	return b
}

// combine returns the budget that has the selected settings of text and of stored, by their IDs.
// Plans follow the limits of the result.
func combine(text, stored budget.Budget, fromText, fromStored map[string]bool) budget.Budget {
	b := budget.Budget{Name: text.Name, Owner: text.Owner}
	from, selected := [...]budget.Budget{text, stored}, [...]map[string]bool{fromText, fromStored}
	for i, source := range from {
		for _, l := range source.Limits {
			if selected[i][limitID(l)] {
				b.Limits = append(b.Limits, l)
			}
		}
		for _, f := range fields {
			if selected[i][hash(f.name)] {
				f.copy(&b, source)
			}
		}
	}
	b = b.Canonical()
	for i, source := range from {
		plans := source.Plans
		if !b.Keyed || !slices.Equal(source.Limits, b.Limits) {
			plans = budget.CarryPlans(source, b)
		}
		for _, p := range plans {
			if selected[i][planID(p.Name)] {
				b.Plans = append(b.Plans, p)
			}
		}
	}
	return b.Canonical()
}

// The IDs of a key's plan and block.
var keyPlanID, keyBlockID = hash("plan"), hash("block")

func overrideID(o budget.KeyOverride) string { return hash("limit", o.Metric, o.Kind, o.Per) }

// settingsOfKey returns the settings of a canonical key. A value says whether a setting expires,
// but not when, because the cluster reports the remaining time.
func settingsOfKey(k budget.KeySettings) (settings []setting) {
	if k.Plan != "" {
		settings = append(settings, setting{"the key's plan", keyPlanID, hash(k.Plan)})
	}
	if k.Blocked {
		settings = append(settings, setting{"the key's block", keyBlockID, hash(k.BlockedFor > 0)})
	}
	for _, o := range k.Overrides {
		settings = append(settings, overrideSetting(o))
	}
	return settings
}

func overrideSetting(o budget.KeyOverride) setting {
	return setting{"the key's override " + o.Selector().String(), overrideID(o),
		hash(o.Amount, o.For > 0)}
}
