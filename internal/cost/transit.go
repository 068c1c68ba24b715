package cost

import (
	"context"
	"time"
)

type transitKey struct{}

// WithTransit marks a reservation for a request to a server that enforces the same limit. transit
// returns how long a request that is admitted now may take to arrive there. Sliding windows count
// the reservation from then, or from its settlement if that is earlier. See budget.Limit.Transit.
func WithTransit(ctx context.Context, transit func() time.Duration) context.Context {
	return context.WithValue(ctx, transitKey{}, transit)
}

// Transit returns the current result of the function that WithTransit has stored, or 0.
func Transit(ctx context.Context) time.Duration {
	if transit, ok := ctx.Value(transitKey{}).(func() time.Duration); ok {
		return transit()
	}
	return 0
}
