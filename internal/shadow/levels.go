package shadow

import (
	"maps"
	"slices"

	"github.com/leased-io/leased/budget"
)

// Hierarchy returns the levels of a budget and its ancestors, and the rules for their limiters.
//
// If only some of the budgets are in shadow mode, the hierarchy is mixed: those levels have Shadow
// set, the mode is never budget.ModeShadow, and the lowest enforced level sets the outage policy.
func Hierarchy(chain []*budget.Budget) (levels budget.Levels, rules budget.Rules) {
	enforced := slices.IndexFunc(chain,
		func(b *budget.Budget) bool { return b.Mode != budget.ModeShadow })
	for _, b := range chain {
		levels = append(levels, budget.Level{Budget: b.Name, Limits: len(b.Limits), Weights: b.Weights,
			Shadow: enforced >= 0 && b.Mode == budget.ModeShadow})
	}
	if rules = chain[0].Rules; enforced > 0 {
		rules.Mode = budget.ModeLeased
		rules.Degraded, rules.Share = chain[enforced].Degraded, chain[enforced].Share
		for i, b := range chain {
			levels[i].KeyLabels = b.KeyTemplate().Labels()
			if i >= enforced && b.Sharing != nil { // a placeholder would be a tenant with its own share
				levels[enforced].KeyLabels = append(slices.Clip(levels[enforced].KeyLabels), b.Sharing.By)
			}
		}
	}
	return levels, rules
}

// Placeholder is the value of a missing label that only shadow levels need.
const Placeholder = "(missing)"

// HasPlaceholder reports whether the account's key, or the value of a label, is Placeholder.
func (a Account) HasPlaceholder() bool {
	return a.Key == Placeholder ||
		slices.ContainsFunc(a.Labels, func(l budget.Label) bool { return l.Value == Placeholder })
}

// CompleteLabels returns a copy of labels in which each missing or empty label of the key is
// Placeholder. It returns nil if there is no such label, if an enforced level needs one of them, or
// if no level is enforced. The key of a level has all labels of its ancestors' keys.
func CompleteLabels(levels budget.Levels, labels map[string]string) (completed map[string]string) {
	enforced := slices.IndexFunc(levels, func(l budget.Level) bool { return !l.Shadow })
	if enforced <= 0 {
		return nil
	}
	for _, name := range levels[0].KeyLabels {
		switch {
		case labels[name] != "":
			continue
		case slices.Contains(levels[enforced].KeyLabels, name):
			return nil
		case completed == nil:
			completed = map[string]string{}
			maps.Copy(completed, labels) // maps.Clone would move every caller's map to the heap
		}
		completed[name] = Placeholder
	}
	return completed
}

// CompleteSorted is CompleteLabels for sorted labels. It treats Placeholder as a missing value.
func CompleteSorted(levels budget.Levels, labels budget.Labels) budget.Labels {
	values := map[string]string{}
	for _, l := range labels {
		if l.Value != Placeholder {
			values[l.Name] = l.Value
		}
	}
	return budget.LabelsOf(CompleteLabels(levels, values))
}
