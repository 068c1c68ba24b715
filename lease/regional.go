package lease

import (
	"time"

	"github.com/leased-io/leased/core/budget"
)

// isRegional reports whether both the limiter and its budget have opted in to budget.Regional.
func (h *Holder) isRegional() bool { return h.optsIn && h.rules.Regional.Enabled() }

// Autonomy returns how long the holder could serve its current demand without the cluster, at most
// budget.MaxRegionalLease. That is 0 before its first caller. It returns false if the holder is not
// regional.
func (h *Holder) Autonomy(now Reading) (time.Duration, bool) {
	if !h.isRegional() {
		return 0, false
	}
	now = h.observe(now)
	shortest, used := budget.MaxRegionalLease, false
	for i := range h.states {
		l := &h.states[i]
		l.expire(now, &h.rec)
		switch {
		case l.parts != nil && l.parts.demand.Seen():
			shortest, used = min(shortest, h.partsAutonomy(now, l)), true
		case l.demand.seen:
			shortest, used = min(shortest, l.leasedAutonomy(now)), true
		}
	}
	if !used {
		return 0, true
	}
	return shortest, true
}
