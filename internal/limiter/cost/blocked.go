package cost

import (
	"context"

	"github.com/leased-io/leased/core/budget"
)

// BlockedLevel returns the first limit of a level in which every limit is blocked, or -1. Such a
// level denies even a cost of 0. limits are those of the layout as they apply to one key. shadow
// says that the requested budget is in shadow mode, where only the blocks of the key itself count.
func (l *Layout) BlockedLevel(limits []budget.Limit, shadow bool) int {
	first, blocked := 0, true
	for i, limit := range limits {
		level, up := l.levels.Of(i)
		waived := !limit.KeyBlocked && (level.Shadow || shadow && !l.mixed)
		blocked = blocked && limit.Blocked && !waived
		if _, next := l.levels.Of(i + 1); next == up && i+1 < len(limits) {
			continue
		}
		if blocked {
			return first
		}
		first, blocked = i+1, true
	}
	return -1
}

type admittedKey struct{}

// AlreadyAdmitted marks a reservation for work that needs no admission any more. If its cost is 0,
// a limiter grants it at once, even to a blocked key, so that the usage can be settled.
func AlreadyAdmitted(ctx context.Context) context.Context {
	return context.WithValue(ctx, admittedKey{}, true)
}

// IsAlreadyAdmitted reports whether ctx derives from a result of AlreadyAdmitted.
func IsAlreadyAdmitted(ctx context.Context) bool { return ctx.Value(admittedKey{}) != nil }
