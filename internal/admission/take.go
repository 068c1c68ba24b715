package admission

import (
	"context"
	"errors"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/core/budget"
)

// maxTakeAttempts bounds how often Take tries a smaller amount, while others take credits too.
const maxTakeAttempts = 8

// Take charges r.Count credits or, if there are fewer, all that are left. Decision.Granted is the
// amount, and the outcome is Allowed unless that is 0.
func (s *Service) Take(ctx context.Context, r Request) Decision {
	r.MaxWait = 0
	return s.run(ctx, OpTake, r, s.take)
}

func (s *Service) take(ctx context.Context, r Request) (d Decision) {
	n, _ := r.count()
	r.Cost, r.Count = nil, min(n, int64(budget.MaxAmount))
	for range maxTakeAttempts {
		if d = r.restate(s.charge(ctx, r)); d.Outcome == Allowed {
			d.Granted = max(1, r.Count)
		}
		left := int64(d.Remaining)
		if errors.Is(d.Err, client.ErrTooLarge) {
			left = int64(d.Limit) // the limiter may not know the account's balance
		}
		if d.Outcome != Denied || left == 0 || r.Count <= 1 {
			break
		}
		if left >= r.Count { // credits that are reserved for others count as remaining
			left = r.Count / 2
		}
		r.Count = left
	}
	return d
}
