// Package blocks decides whether a block denies a request that draws on no blocked limit. Limiters,
// peeks and the state machine share its two rules:
//
//   - A key that is itself blocked in every limit of a level is denied whatever the cost.
//   - A cost of 0 is denied if any other cost would be, because each of its valid names draws on a
//     blocked limit. Otherwise the key could reserve 0, and then settle any amount.
//
// Such a request counts as one credit of a blocked limit, and is then denied like any other.
//
// The functions take the limits of a hierarchy as they apply to one key, and a cost with an entry
// for each of them.
package blocks

import (
	"cmp"
	"slices"

	"github.com/leased-io/leased/budget"
)

// Limit returns the blocked limit of which a cost must take one credit, or -1. shadow says that the
// requested budget is in shadow mode.
func Limit(limits []budget.Limit, levels budget.Levels, shadow bool, cost []budget.Credits) int {
	from, to := Level(limits, levels)
	switch {
	case from < to && IsFree(cost[from:to]):
		return from
	case IsFree(cost):
		return everyCostBlocked(limits, levels, shadow)
	}
	return -1
}

// everyCostBlocked returns the first enforced limit that is blocked, if each name of a cost draws
// on such a limit. Otherwise it returns -1.
func everyCostBlocked(limits []budget.Limit, levels budget.Levels, shadow bool) int {
	// Levels have a mode only if some are enforced.
	allShadow := shadow && !slices.ContainsFunc(levels, func(l budget.Level) bool { return l.Shadow })
	first := -1
	var blockedNames []string
	for i, l := range limits {
		if level, _ := levels.Of(i); l.KeyBlocked || l.Blocked && !level.Shadow && !allShadow {
			for _, w := range levels.Draws(i, l.Metric) {
				blockedNames = append(blockedNames, w.Cost)
			}
			if first < 0 {
				first = i
			}
		}
	}
	for i := 0; first >= 0 && i < len(limits); i++ {
		for _, w := range levels.Draws(i, limits[i].Metric) {
			if !slices.Contains(blockedNames, w.Cost) {
				return -1
			}
		}
	}
	return first
}

// Level returns the limits from..to-1 of the first level in which the key itself is blocked in
// every limit, or an empty range.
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

// HasBlockedLevel reports whether all limits of some level are blocked, for any reason. Before
// cluster version 10, a response does not say whether the key itself is.
func HasBlockedLevel(limits []budget.Limit, levels budget.Levels) bool {
	var marked [budget.MaxLimits]budget.Limit
	for i := range limits {
		marked[i].KeyBlocked = limits[i].Blocked
	}
	from, to := Level(marked[:len(limits)], levels)
	return from < to
}

// KeyBlock returns the first limit that a cost draws on although the key itself is blocked in it,
// or -1. Shadow mode does not waive that limit, so a denial must name it before any other.
func KeyBlock(limits []budget.Limit, cost []budget.Credits) int {
	for i, n := range cost {
		if n > 0 && limits[i].KeyBlocked {
			return i
		}
	}
	return -1
}

// IsFree reports whether a cost draws on no limit: it is zero, or has only unlimited metrics.
func IsFree(cost []budget.Credits) bool {
	return !slices.ContainsFunc(cost, func(n budget.Credits) bool { return n > 0 })
}
