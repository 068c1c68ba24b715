package lease

import (
	"time"

	"github.com/leased-io/leased/core/budget"
)

// isRegional reports whether both the limiter and its budget have opted in to budget.Regional.
func (h *Holder) isRegional() bool { return h.optsIn && h.rules.Regional.Enabled() }

// Autonomy returns how long the holder could serve its current demand without the cluster, at most
// budget.MaxRegionalLease. It returns false if the holder is not regional.
func (h *Holder) Autonomy(now Reading) (time.Duration, bool) {
	if !h.isRegional() {
		return 0, false
	}
	now = h.observe(now)
	shortest := budget.MaxRegionalLease
	for i := range h.states {
		l := &h.states[i]
		l.expire(now, &h.rec)
		shortest = min(shortest, l.leasedAutonomy(now))
	}
	return shortest, true
}
