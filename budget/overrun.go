package budget

import (
	"math/bits"
	"slices"
)

// An overrun is what a caller reports as used beyond its reservation. No limit has checked that
// number, so it may be wrong by any amount. This file caps what it takes from limits that other
// tenants draw on as well.

// Bounds of an overrun on a common limit if no limit of the tenant covers the cost.
const (
	// overrunFactor is how many times its reservation an overrun may be.
	overrunFactor = 10
	// smallOverrunPart: an overrun up to this part of the limit always counts in full, since callers
	// that cannot estimate reserve a nominal amount.
	smallOverrunPart = 1000
	// largestOverrunPart: no overrun takes more than this part of the limit.
	largestOverrunPart = 2
)

// Usage is what one settlement reports for one limit of a hierarchy.
type Usage struct {
	// Level is 0 for a limit of the caller's own budget, and grows towards the root.
	Level int
	// Shared is true if the limit's account is divided among tenants.
	Shared bool
	// Shadow is true for a shadow limit, which caps nothing that an ancestor is charged.
	Shadow bool
	// Weights are the costs that draw on the limit.
	Weights []Weight
	// Bound is the limit's Bound for the caller's key.
	Bound Credits
	// Reserved is 0 if the usage is reported without a reservation.
	Reserved, Used Credits
	// Headroom is the largest overrun that the limit's account would still take on.
	Headroom Credits
}

// CapOverruns lowers Used and Headroom of the limits that other tenants draw on: those of
// ancestors, and shared ones. An ancestor is charged no more than the limits below it are charged
// for the same costs. So a tenant repays from its own limit whatever it takes from an ancestor. The
// elements are ordered by level.
func CapOverruns(usage []Usage) {
	for i := range usage {
		u := &usage[i]
		if u.Level == 0 && !u.Shared {
			continue
		}
		below := usage[:slices.IndexFunc(usage, func(v Usage) bool { return v.Level == u.Level })]
		most := u.uncoveredOverrun()
		if total, covered := u.coveredBy(below); covered {
			most = max(0, total-u.Reserved)
		}
		u.Used, u.Headroom = min(u.Used, u.Reserved+most), min(u.Headroom, most)
	}
}

// uncoveredOverrun returns the largest overrun if the tenant has no limit to compare it with.
func (u *Usage) uncoveredOverrun() Credits {
	most := (u.Bound + largestOverrunPart - 1) / largestOverrunPart
	if u.Reserved == 0 {
		return most
	}
	return min(most, max(overrunFactor*u.Reserved, u.Bound/smallOverrunPart))
}

// coveredBy returns the most that costs can draw on u while they stay within the reservation and
// the headroom of every limit below. Covered is false if one of u's costs draws on none of them.
func (u *Usage) coveredBy(below []Usage) (total Credits, covered bool) {
	for _, w := range u.Weights { // each cost by itself, under its tightest limit
		tightest := unbounded
		for i := range below {
			tightest = min(tightest, below[i].convert(w))
		}
		if tightest == unbounded {
			return 0, false
		}
		total += tightest
	}
	for i := range below { // all costs together, under a limit that they all draw on
		dearest := Credits(0)
		for _, w := range u.Weights {
			dearest = max(dearest, below[i].convert(w))
		}
		total = min(total, dearest)
	}
	return total, true
}

// unbounded is above every result of convert, and above the sum of MaxWeights of them.
const unbounded Credits = 1<<63 - 1

// convert returns what u's reservation and headroom are worth under another weight if all of it is
// spent on that weight's cost: at most 2*MaxAmount, or unbounded if the cost does not draw on u.
func (u *Usage) convert(to Weight) Credits {
	i := slices.IndexFunc(u.Weights, func(w Weight) bool { return w.Cost == to.Cost })
	if i < 0 || u.Shadow {
		return unbounded
	}
	from := uint64(u.Weights[i].Times)
	hi, lo := bits.Mul64(uint64(u.Reserved+u.Headroom), uint64(to.Times))
	if hi >= from {
		return 2 * MaxAmount
	}
	n, _ := bits.Div64(hi, lo, from)
	return Credits(min(n, uint64(2*MaxAmount)))
}
