package lease

import (
	"time"

	"github.com/leased-io/leased/core/budget"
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

func (v limitView) refillTime(n budget.Credits) time.Duration { return v.state.limit.RefillTime(n) }
