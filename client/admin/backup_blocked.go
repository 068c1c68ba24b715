package admin

import (
	"slices"

	"github.com/leased-io/leased/budget"
)

// A limit that is created with an amount of 0 is stored as blocked, with the largest amount of its
// kind as a placeholder. Version 1 of the backup format has the placeholder and not the block, so
// restoring such a limit as it is written would remove the limit.

// hasPlaceholder reports whether l has the amount that stands in for 0.
func hasPlaceholder(l budget.Limit) bool {
	if l.Kind == budget.KindSlots {
		return l.Amount == budget.MaxSlotHolders
	}
	return l.Amount == budget.MaxAmount
}

// guessBlocks blocks the limits of a version 1 backup that have a placeholder.
func (b *Backup) guessBlocks() {
	for _, one := range b.Budgets {
		for i, l := range one.Limits {
			if hasPlaceholder(l) {
				one.Limits[i].Blocked, b.guessed = true, true
			}
		}
	}
}

// AssumedBlocked returns the budgets in which ParseBackup blocked limits, each with only those
// limits. Older releases wrote an amount of 0 as the largest possible amount, so a limit with that
// amount in a version 1 file is read as blocked.
func (b Backup) AssumedBlocked() (list []budget.Budget) {
	if !b.guessed {
		return nil
	}
	for _, one := range b.Budgets {
		one.Limits = slices.DeleteFunc(slices.Clone(one.Limits),
			func(l budget.Limit) bool { return !l.Blocked || !hasPlaceholder(l) })
		if len(one.Limits) > 0 {
			list = append(list, one)
		}
	}
	return list
}
