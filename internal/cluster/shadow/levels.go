package shadow

import (
	"slices"

	"github.com/leased-io/leased/core/budget"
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
	}
	return levels, rules
}
