package fsm

import (
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/internal/blocks"
	"github.com/leased-io/leased/lease"
)

// From version 10 on, the state machine applies the rules of package blocks to direct decisions and
// durable reservations. Limiters apply them to their leases.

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

// blockedLimit is blocks.Limit for the scope's keys. states are its limits at the time of the
// decision.
func (sc *scope) blockedLimit(states []*ledger.Limit, cost []budget.Credits) int {
	var limits [budget.MaxLimits]budget.Limit
	for i, level := range sc.policyIndex {
		limits[i] = states[i].ForKey(sc.keys[level])
		limits[i].KeyBlocked = limits[i].Blocked && states[i].IsKeyBlocked(sc.keys[level])
	}
	return blocks.Limit(limits[:len(cost)], sc.levels, sc.isShadow(), cost)
}

// asksOrBlock returns the asks of a reservation, or the one that a block denies instead.
func (sc *scope) asksOrBlock(asks []lease.Ask) []lease.Ask {
	if !sc.levelBlocks || sc.waived { // a request is waived only after it has passed this check
		return asks
	}
	var cost [budget.MaxLimits]budget.Credits
	for _, a := range asks {
		cost[a.Limit] = a.Need
	}
	if i := sc.blockedLimit(sc.states, cost[:len(sc.states)]); i >= 0 {
		return []lease.Ask{{Limit: i, Need: 1, Want: 1}}
	}
	return asks
}

// drawOnBlock makes the draws of a direct decision's part include the limit that blocks its cost.
func (sc *scope) drawOnBlock(draws []draw, cost []budget.Credits) {
	if !sc.levelBlocks || !slices.Contains(cost, 0) {
		return
	}
	var limits [budget.MaxLimits]*ledger.Limit
	for i := range draws {
		limits[i] = draws[i].limit.Limit
	}
	if i := sc.blockedLimit(limits[:], cost); i >= 0 {
		draws[i].Cost, draws[i].Need = 1, 1
	}
}
