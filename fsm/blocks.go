package fsm

import (
	"slices"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/lease"
)

// A blocked limit denies the requests that draw on it. From version 10 on, a level of a hierarchy
// also denies the other requests of a key if the key itself is blocked in all of its limits. A
// request that draws on no limit at all is denied by an amount of 0 from any source. Such a request
// counts as one credit of the level's first limit, and is then denied like any other.
//
// The state machine applies this to direct decisions and durable reservations. Limiters apply it to
// their leases: see cost.Layout.BlockedLevel.

// isKeyBlocked reports whether an operator has blocked the key itself in limit i. Before version
// 10, it is false for an enforced limit.
func (sc *scope) isKeyBlocked(i int) bool {
	l, key := sc.limit(i)
	return (sc.levelBlocks || sc.isShadowLimit(i)) && l.IsKeyBlocked(key)
}

// hasKeyBlock reports whether isKeyBlocked is true of some limit.
func (sc *scope) hasKeyBlock() bool {
	for i := range sc.states {
		if sc.isKeyBlocked(i) {
			return true
		}
	}
	return false
}

// blockedLevel returns the first limit of a level that denies a cost without being drawn on, or -1.
// limits are the scope's at the time of the decision, and cost has an entry for each.
func (sc *scope) blockedLevel(limits []*ledger.Limit, cost []budget.Credits) int {
	free := !slices.ContainsFunc(cost, func(n budget.Credits) bool { return n > 0 })
	var passes [budget.MaxLevels]bool
	for i, level := range sc.policyIndex {
		l, key := limits[i], sc.keys[level]
		passes[level] = passes[level] || cost[i] > 0 ||
			!l.IsKeyBlocked(key) && (!free || sc.isShadowLimit(i) || !l.ForKey(key).Blocked)
	}
	return slices.IndexFunc(sc.policyIndex, func(level int) bool { return !passes[level] })
}

// asksOrBlock returns the asks of a reservation, or the one that a blocked level denies instead.
func (sc *scope) asksOrBlock(asks []lease.Ask) []lease.Ask {
	if !sc.levelBlocks || sc.waived { // a request is waived only after it has passed this check
		return asks
	}
	var cost [budget.MaxLimits]budget.Credits
	for _, a := range asks {
		cost[a.Limit] = a.Need
	}
	if i := sc.blockedLevel(sc.states, cost[:len(sc.states)]); i >= 0 {
		return []lease.Ask{{Limit: i, Need: 1, Want: 1}}
	}
	return asks
}

// drawOnBlock makes the draws of a direct decision's part include a level that blocks its cost.
func (sc *scope) drawOnBlock(draws []draw, cost []budget.Credits) {
	if !sc.levelBlocks || !slices.Contains(cost, 0) {
		return
	}
	var limits [budget.MaxLimits]*ledger.Limit
	for i := range draws {
		limits[i] = draws[i].limit.Limit
	}
	if i := sc.blockedLevel(limits[:], cost); i >= 0 {
		draws[i].Cost, draws[i].Need = 1, 1
	}
}
