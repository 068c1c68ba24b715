package cost

import (
	"context"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/blocks"
)

// HasBlocked reports whether at least one limit is blocked.
func (l *Layout) HasBlocked() bool { return l.blocked }

// DrawOnBlock adds the credit that denies a blocked key to a resolved cost: see package blocks.
// limits are those of the layout as they apply to the key.
func (l *Layout) DrawOnBlock(cost []budget.Credits, limits []budget.Limit, shadow bool) {
	if i := blocks.Limit(limits, l.levels, shadow, cost); i >= 0 {
		cost[i] = 1
	}
}

type admittedKey struct{}

// AlreadyAdmitted marks a reservation for work that needs no admission any more. If its cost is 0,
// a limiter grants it at once, even to a blocked key, so that the usage can be settled.
func AlreadyAdmitted(ctx context.Context) context.Context {
	return context.WithValue(ctx, admittedKey{}, true)
}

// IsAlreadyAdmitted reports whether ctx derives from a result of AlreadyAdmitted.
func IsAlreadyAdmitted(ctx context.Context) bool { return ctx.Value(admittedKey{}) != nil }
