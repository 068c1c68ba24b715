package fsm

import (
	"fmt"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/lease"
)

// From version 7 on, a reservation may name a cost of 0. That needs no lease, so only a block
// denies it. But its settlement may report usage, which is an overrun like any other. So the
// reservation keeps a placeholder among its leases, which names the limit and has no id or credits.

func isPlaceholder(h ledger.Lease) bool { return h.ID == 0 }

// firstZero returns the index of the first part of a cost that is 0, or -1.
func firstZero(cost []Cost) int {
	return slices.IndexFunc(cost, func(c Cost) bool { return c.N == 0 })
}

// hasPositive reports whether some part of a cost is above 0.
func hasPositive(cost []Cost) bool {
	return slices.ContainsFunc(cost, func(c Cost) bool { return c.N > 0 })
}

// refuseZero refuses a cost of 0 before version 7, with the result of the older releases.
func (s *State) refuseZero(cost []Cost) (refused Result, is bool) {
	i := firstZero(cost)
	if i < 0 || s.version.has(featureZeroCosts) {
		return Result{}, false
	}
	return Result{Code: CodeInvalid, Detail: fmt.Sprintf("cost: %.40s is 0, must be in 1..%d",
		cost[i].Name, budget.MaxAmount)}, true
}

// namesZero reports whether one of the weights applies to a part of the cost that is 0.
func namesZero(cost []Cost, by []budget.Weight) bool {
	return slices.ContainsFunc(by, func(w budget.Weight) bool {
		c := costOf(cost, w.Cost)
		return c != nil && c.N == 0
	})
}

// withNeed returns a copy of the asks that need a lease.
func withNeed(asks []lease.Ask) []lease.Ask {
	return slices.DeleteFunc(slices.Clone(asks), func(a lease.Ask) bool { return a.Need == 0 })
}

// withPlaceholders adds a placeholder for each ask of 0 to the leases of the other asks, in order.
func (sc *scope) withPlaceholders(leases []ledger.Lease, asks []lease.Ask) []ledger.Lease {
	for i, a := range asks {
		if a.Need == 0 {
			leases = slices.Insert(leases, i, ledger.Lease{Limit: sc.states[a.Limit].Serial()})
		}
	}
	return leases
}
