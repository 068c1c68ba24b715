package lease

import (
	"slices"

	"github.com/leased-io/leased/budget"
)

// capSettled returns what a reservation is charged if it reports used: see budget.CapOverruns.
func (h *Holder) capSettled(r *Reservation, used Cost) Cost {
	if len(r.levels) < 2 {
		return used
	}
	return capOverruns(r.limits, r.levels, used, r.reserved, func(i int) budget.Credits {
		was := r.stateOf(i)
		for j := range h.states {
			if l := &h.states[j]; l.same(&was) && !l.limit.Blocked {
				return max(0, l.ceiling-l.debt)
			}
		}
		return r.reserved(i) // a limit that was blocked or replaced has no amount to go by
	})
}

// capRecorded is capSettled for a cost that had no reservation.
func (h *Holder) capRecorded(cost Cost) Cost {
	if len(h.levels) < 2 {
		return cost
	}
	none := func(int) budget.Credits { return 0 }
	return capOverruns(h.limits, h.levels, cost, none, func(i int) budget.Credits {
		if l := &h.states[i]; !l.limit.Blocked {
			return l.live + max(0, l.ceiling-l.debt)
		}
		return 0
	})
}

// capOverruns applies budget.CapOverruns to a cost. It allocates only if there is an overrun, and
// does not change used. The functions take the index of a limit.
func capOverruns(
	limits []budget.Limit, levels budget.Levels, used Cost,
	reserved, headroom func(i int) budget.Credits,
) Cost {
	limits = limits[:min(len(limits), len(used))]
	overrun := false
	for i := range limits {
		overrun = overrun || !limits[i].Concurrent() && used[i] > reserved(i)
	}
	if !overrun {
		return used
	}
	usage := make([]budget.Usage, len(limits))
	for i, l := range limits {
		of, level := levels.Of(i)
		usage[i] = budget.Usage{Level: level, Used: used[i]}
		if !l.Concurrent() { // slots are not settled, so they have no weights and cover no cost
			usage[i] = budget.Usage{Level: level, Weights: levels.Draws(i, l.Metric), Bound: l.Capacity(),
				Reserved: reserved(i), Used: used[i], Headroom: headroom(i), Shadow: of.Shadow}
		}
	}
	budget.CapOverruns(usage)
	capped := slices.Clone(used)
	for i := range usage {
		capped[i] = usage[i].Used
	}
	return capped
}

// reserved returns what the reservation has taken of limit i.
func (r *Reservation) reserved(i int) (n budget.Credits) {
	for _, t := range r.taken {
		if t.limit == i {
			n += t.n
		}
	}
	return n
}

// stateOf returns enough of the state of the reservation's limit i for limitState.same.
func (r *Reservation) stateOf(i int) limitState {
	was := limitState{limit: r.limits[i]}
	if of, up := r.levels.Of(i); up > 0 {
		was.parent = of.Budget
	}
	return was
}
