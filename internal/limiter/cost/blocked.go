package cost

import (
	"cmp"
	"context"
	"slices"

	"github.com/leased-io/leased/core/budget"
)

// BlockedLevel returns the limits from..to-1 of the first level that denies a request whether it
// draws on them or not, or an empty range. That is a level in all of whose limits the key itself is
// blocked. A free request, which draws on no limit, is denied by enforced amounts of 0 too.
//
// limits are those of the layout as they apply to one key. shadow says that the requested budget is
// in shadow mode.
func (l *Layout) BlockedLevel(limits []budget.Limit, free, shadow bool) (from, to int) {
	for ; from < len(limits); from = to {
		level, _ := l.levels.Of(from)
		to = from + cmp.Or(level.Limits, len(limits))
		anyZero := free && !level.Shadow && (!shadow || l.mixed)
		i := from
		for i < to && (limits[i].KeyBlocked || anyZero && limits[i].Blocked) {
			i++
		}
		if i == to {
			return from, to
		}
	}
	return 0, 0
}

// DrawOnBlock adds one credit of the BlockedLevel to a resolved cost that has none, so that the cost
// is denied like any other that draws on a blocked limit.
func (l *Layout) DrawOnBlock(cost []budget.Credits, limits []budget.Limit, shadow bool) {
	from, to := l.BlockedLevel(limits, IsFree(cost), shadow)
	if from < to && IsFree(cost[from:to]) {
		cost[from] = 1
	}
}

// IsFree reports whether a resolved cost draws on no limit: it is zero, or has only unlimited
// metrics.
func IsFree(cost []budget.Credits) bool {
	return !slices.ContainsFunc(cost, func(n budget.Credits) bool { return n > 0 })
}

type admittedKey struct{}

// AlreadyAdmitted marks a reservation for work that needs no admission any more. If its cost is 0,
// a limiter grants it at once, even to a blocked key, so that the usage can be settled.
func AlreadyAdmitted(ctx context.Context) context.Context {
	return context.WithValue(ctx, admittedKey{}, true)
}

// IsAlreadyAdmitted reports whether ctx derives from a result of AlreadyAdmitted.
func IsAlreadyAdmitted(ctx context.Context) bool { return ctx.Value(admittedKey{}) != nil }
