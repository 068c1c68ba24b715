package sizing

import (
	"time"

	"github.com/leased-io/leased/budget"
)

// Fixed orders the same number of credits every time, once none are left. It is for a size that
// somebody has measured, and a yardstick for sizes that are learned.
type Fixed struct{ size budget.Credits }

// NewFixed returns a sizer that orders n credits, cut to 1..budget.MaxAmount.
func NewFixed(n int64) Fixed {
	return Fixed{size: min(max(1, budget.Credits(n)), budget.MaxAmount)}
}

// Offered does nothing, since the size does not depend on demand.
func (f Fixed) Offered(int64, budget.Credits) {}

// Size returns the size of every order, and no reserve.
func (f Fixed) Size(int64, time.Duration, time.Duration) (size, reserve budget.Credits) {
	return f.size, 0
}
