package lease

import (
	"time"

	"github.com/leased-io/leased/budget"
)

// Sizer chooses how many credits of one limit to hold, in place of the holder's estimate of demand.
// Whatever it returns, the holder asks for and admits no more than the rules allow.
type Sizer interface {
	// Offered records an offer of n credits, admitted or not, at a monotonic reading. Every admission
	// calls it, so it must be fast.
	Offered(now int64, n budget.Credits)
	// Size returns how many credits to order, and the reserve: how few may be left when they are
	// ordered, given that they take lead to arrive. Left is how long the limit's window still lasts,
	// or 0 if that is not known. An order does not always follow.
	Size(now int64, left, lead time.Duration) (size, reserve budget.Credits)
}

// Sizing makes the sizer of a limit that comes into force. If it returns nil, the holder goes by
// demand.
type Sizing func(limit budget.Limit) Sizer

// sizer returns the limit's sizer, or nil. Slots have none, since they are not held ahead of
// demand.
func (s Sizing) sizer(limit budget.Limit) Sizer {
	if s == nil || limit.Concurrent() {
		return nil
	}
	return s(limit)
}

// sizerTarget returns how many credits a sizer wants at hand. Its order comes on top of the reserve
// that is left when the order is due.
func (p *leasePolicy) sizerTarget(v limitView, rtt time.Duration) budget.Credits {
	size, _ := p.sizer.Size(v.now.Mono, v.windowLeft(), 2*rtt)
	return p.sizerReserve(v, rtt) + min(max(1, size), budget.MaxAmount)
}

// sizerReserve returns a sizer's low-water mark, which covers at least one more offer.
func (p *leasePolicy) sizerReserve(v limitView, rtt time.Duration) budget.Credits {
	_, reserve := p.sizer.Size(v.now.Mono, v.windowLeft(), 2*rtt)
	return min(v.ceiling(), max(p.demand.unit, reserve))
}
