// Package blocks decides whether a block denies a request that draws on no blocked limit. Limiters,
// peeks and the state machine share its two rules:
//
//   - A key that is itself blocked in every limit of a level is denied whatever the cost.
//   - A cost of 0 is denied if every metric has a blocked limit, so that any other cost would be.
//     Otherwise the key could reserve 0, and then settle any amount.
//
// Such a request counts as one credit of a blocked limit, and is then denied like any other.
//
// The functions take the limits of a hierarchy as they apply to one key, and a cost with an entry
// for each of them.
package blocks

import (
	"cmp"
	"slices"

	"github.com/leased-io/leased/core/budget"
)

// Limit returns the blocked limit of which a cost must take one credit, or -1. shadow says that the
// requested budget is in shadow mode.
func Limit(limits []budget.Limit, levels budget.Levels, shadow bool, cost []budget.Credits) int {
	from, to := Level(limits, levels)
	switch {
	case from < to && IsFree(cost[from:to]):
		return from
	case !IsFree(cost):
		return -1
	}
	// Levels have a mode only if some are enforced.
	allShadow := shadow && !slices.ContainsFunc(levels, func(l budget.Level) bool { return l.Shadow })
	blockedIn := func(metric string) int {
		for i, l := range limits {
			level, _ := levels.Of(i)
			if l.Metric == metric && (l.KeyBlocked || l.Blocked && !level.Shadow && !allShadow) {
				return i
			}
		}
		return -1
	}
	if len(limits) == 0 ||
		slices.ContainsFunc(limits, func(l budget.Limit) bool { return blockedIn(l.Metric) < 0 }) {
		return -1
	}
	return blockedIn(limits[0].Metric)
}

// Level returns the limits from..to-1 of the first level in which the key itself is blocked in every
// limit, or an empty range.
func Level(limits []budget.Limit, levels budget.Levels) (from, to int) {
	for ; from < len(limits); from = to {
		level, _ := levels.Of(from)
		to = from + cmp.Or(level.Limits, len(limits))
		i := from
		for i < to && limits[i].KeyBlocked {
			i++
		}
		if i == to {
			return from, to
		}
	}
	return 0, 0
}

// IsFree reports whether a cost draws on no limit: it is zero, or has only unlimited metrics.
func IsFree(cost []budget.Credits) bool {
	return !slices.ContainsFunc(cost, func(n budget.Credits) bool { return n > 0 })
}
