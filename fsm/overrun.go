package fsm

import (
	"slices"

	"github.com/leased-io/leased/core/budget"
)

// chargeable returns what a settlement is charged on the limit of each lease of a reservation. From
// version 7 on, overruns on limits that other tenants draw on are capped: see budget.CapOverruns.
func (s *State) chargeable(r *reservation, ss *session, used []Cost) []budget.Credits {
	amounts, overrun := make([]budget.Credits, len(r.Leases)), false
	for i, h := range r.Leases {
		amounts[i] = h.Amount
		if l := s.limits[h.Limit]; l != nil {
			amounts[i] = drawn(used, r.draws(i, l))
		}
		overrun = overrun || amounts[i] > h.Amount
	}
	if !overrun || !s.version.has(featureOverrunCap) {
		return amounts
	}
	var usage []budget.Usage
	var leases []int // the index in r.Leases of each element of usage
	level, owner := 0, ss.Budget
	for i, h := range r.Leases { // in the order of the hierarchy in which they were charged
		l := s.limits[h.Limit]
		if l == nil {
			continue
		}
		if l.budget != owner {
			level, owner = level+1, l.budget
		}
		key := s.keyOf(ss, l)
		s.repay(l, key) // so that debt which the account can pay by now takes no headroom
		weights := slices.DeleteFunc(slices.Clone(r.draws(i, l)),
			func(w budget.Weight) bool { return costOf(used, w.Cost) == nil })
		leases = append(leases, i)
		usage = append(usage, budget.Usage{Level: level, Shared: l.sharing != nil, Weights: weights,
			Bound: l.forKey(key).Bound(), Reserved: h.Amount, Used: amounts[i],
			Headroom: l.headroom(key, h.Amount)})
	}
	budget.CapOverruns(usage)
	for j, i := range leases {
		amounts[i] = usage[j].Used
	}
	return amounts
}

// headroom returns the largest overrun that key's account takes on. A limit that was blocked or
// replaced since the reservation has no amount to go by, so the reserved amount stands in for it.
func (l *limit) headroom(key string, reserved budget.Credits) budget.Credits {
	in := l.forKey(key)
	if l.gone != nil || in.Blocked {
		return reserved
	}
	return max(0, in.Bound()-l.owed[key].N)
}
