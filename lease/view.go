package lease

import (
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
)

// limitView is the read-only view that a leasePolicy has of its limit at one instant. Each method
// returns a copy of a field of limitState, or the result of its method of the same name. Only this
// file uses state: see TestPolicyCannotTouchLeases.
type limitView struct {
	state *limitState
	now   Reading
}

func (l *limitState) view(now Reading) limitView { return limitView{l, now} }

func (v limitView) blocked() bool              { return v.state.limit.Blocked }
func (v limitView) strict() bool               { return v.state.strict }
func (v limitView) concurrent() bool           { return v.state.concurrent }
func (v limitView) timed() bool                { return v.state.timed }
func (v limitView) paced() bool                { return v.state.paced }
func (v limitView) keepsCharge() bool          { return v.state.keepsCharge }
func (v limitView) reserves() bool             { return v.state.reserves }
func (v limitView) period() time.Duration      { return v.state.limit.Per }
func (v limitView) maxTTL() time.Duration      { return v.state.maxTTL }
func (v limitView) burst() budget.Credits      { return v.state.limit.Burst }
func (v limitView) bound() budget.Credits      { return v.state.bound() }
func (v limitView) ceiling() budget.Credits    { return v.state.ceiling }
func (v limitView) live() budget.Credits       { return v.state.live }
func (v limitView) spent() budget.Credits      { return v.state.tally.Spent }
func (v limitView) refunded() budget.Credits   { return v.state.refunded }
func (v limitView) holders() budget.Credits    { return v.state.holders() }
func (v limitView) unleased() budget.Credits   { return v.state.unleased(v.now) }
func (v limitView) share() budget.Credits      { return v.state.share(v.now) }
func (v limitView) negligible() budget.Credits { return v.state.negligible() }
func (v limitView) isHalfUnused() bool         { return v.state.isHalfUnused(v.now) }
func (v limitView) hasReset() bool             { return v.state.hasReset(v.now) }
func (v limitView) denied() bool               { return v.state.denial.stands(v.now) }
func (v limitView) windowLeft() time.Duration  { return v.state.windowLeft(v.now) }
func (v limitView) untilReset() time.Duration  { return v.state.untilReset(v.now) }
func (v limitView) isFull() bool               { return v.state.balance.isFull(v.now) }

func (v limitView) maxAhead() budget.Credits { return MaxAhead(v.state.limit) }

func (v limitView) peakHolders() budget.Credits {
	return max(v.holders(), (budget.Credits(v.state.balance.peak)+15)/16)
}

// accrues returns how many credits the limit allows in d, on average.
func (v limitView) accrues(d time.Duration) budget.Credits {
	n := mulDiv(uint64(v.state.limit.Amount), uint64(d), uint64(max(1, v.period())))
	return budget.Credits(min(n, uint64(v.bound())))
}

// mayReserve reports whether the limit and its account are of a kind that has a burst reserve.
func (v limitView) mayReserve() bool {
	l := v.state
	return l.balance.known && !l.strict && !l.concurrent && !l.limit.Blocked && !l.reserves &&
		l.stock == nil && l.parts == nil && !v.denied() && l.limit.Metric != money.Metric
}

func (v limitView) refillTime(n budget.Credits) time.Duration { return v.state.limit.RefillTime(n) }
