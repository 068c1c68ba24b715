package sim

import (
	"cmp"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/trace"
)

// kindFirstHit is the oracle's name for a fixed window with budget.Limit.FirstHit.
const kindFirstHit = budget.Kind(trace.ShapeFirstHit)

// firstHitWindow is a window that an account's first grant opened. Its leases expire at its end,
// and direct charges may do so earlier.
type firstHitWindow struct {
	end             int64 // in cluster time
	bound, admitted int64 // the bound is the largest amount at any of its grants
	gifts           int64
}

// enterFirstHit returns the window of a grant. A new one must begin after the end of the last one,
// and last for a period. The repayment of a debt opens one without an event, but with usage.
// The first one may have been opened under the limit whose accounts were taken over.
func (o *oracle) enterFirstHit(e *trace.Event, t *tally) *firstHitWindow {
	end := cmp.Or(e.Until, o.t+e.TTL)
	if t.firstHit == nil || t.firstHit.end <= o.t {
		inherited := t.firstHit == nil && t.limit.tookOver
		t.firstHit = &firstHitWindow{end: end}
		if end-o.t < t.limit.per && e.Used == 0 && !inherited {
			o.violate(e, "short first-hit window of limit %d key %q: %d ns", t.serial, t.key, end-o.t)
		}
	}
	w := t.firstHit
	if end != w.end || o.t+e.TTL > end {
		o.violate(e, "lease outside its first-hit window: %d ends at %d, want %d",
			e.Lease, end, w.end)
	}
	w.bound = max(w.bound, t.limit.of(t.key))
	return w
}

func (o *oracle) admitFirstHit(e *trace.Event, c *claim) {
	w := c.firstHit
	w.admitted += e.N
	if w.admitted > w.bound+w.gifts+c.tally.gifted(o.t) {
		o.violate(e, "first-hit window of limit %d key %q: %d admitted of %d",
			c.tally.serial, c.tally.key, w.admitted, w.bound+w.gifts)
	}
}
