package plan

import (
	"fmt"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
)

// outageShareNotes names the amounts whose outage share rounds down to 0, so that a budget which is
// meant to keep serving fails closed.
func (p *Plan) outageShareNotes(existing []admin.BudgetStatus) (lines []string) {
	after, names := p.affected(existing)
	for _, name := range names {
		levels := after.levels(name)
		// The callers of a shadow budget have the policy of an ancestor, which gets the note.
		if b := levels[0]; b.Degraded == budget.DegradedShare && b.Mode != budget.ModeShadow {
			if small := amountsBelowShare(levels); small.total > 0 {
				lines = append(lines, fmt.Sprintf("budget %s: 'degraded: {share: %d}' admits no request in "+
					"an outage, because a share of %s rounds down to 0; lower the share, or write "+
					"'degraded: open'", name, b.Share, &small))
			}
		}
	}
	return lines
}

// amountsBelowShare lists the positive amounts of the enforced levels, and of their plans, that are
// less than the share of the first level.
func amountsBelowShare(levels []budget.Budget) (small sample) {
	share := budget.Credits(levels[0].Share)
	for depth, b := range levels {
		if b.Mode == budget.ModeShadow {
			continue
		}
		for i, l := range b.Limits {
			title := l.Title(b.Limits)
			if depth > 0 {
				title += " of budget " + b.Name
			}
			if !l.Blocked && l.Amount < share {
				small.add(title)
			}
			for _, p := range b.Plans {
				if slices.ContainsFunc(p.Limits, func(a budget.LimitAmount) bool {
					found, err := a.Find(b.Limits)
					return err == nil && found == i && a.Amount > 0 && a.Amount < share
				}) {
					small.add(title + " in plan " + p.Name)
				}
			}
		}
	}
	return small
}
