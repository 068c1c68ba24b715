package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/leased-io/leased/budget"
)

// MaxRemoved bounds the removed limits of a backup. With the longest names, they fill half a
// request.
const MaxRemoved = 512

// Removed returns the removed limits that a backup must record, with durations from T, sorted by
// name. Beyond MaxRemoved, the rest are merged into a wildcard entry with their longest duration.
func (s *State) Removed() []Removed { return truncateRemoved(s.ledger.RemovedLimits(), MaxRemoved) }

func compareRemoved(a, b Removed) int {
	return cmp.Or(cmp.Compare(a.Budget, b.Budget), cmp.Compare(a.Metric, b.Metric))
}

// truncateRemoved returns at most n entries, sorted by name. It keeps the longest, and merges the
// rest into a wildcard entry, which has no name and applies to every limit.
func truncateRemoved(all []Removed, n int) []Removed {
	if len(all) > n {
		slices.SortFunc(all, func(a, b Removed) int {
			return cmp.Or(cmp.Compare(b.Out, a.Out), compareRemoved(a, b))
		})
		rest := Removed{Out: all[n-1].Out}
		all = all[:n-1]
		if !slices.ContainsFunc(all, func(r Removed) bool { return compareRemoved(r, rest) == 0 }) {
			all = append(all, rest)
		}
	}
	slices.SortFunc(all, compareRemoved)
	return all
}

// checkRemoved returns an error for the first entry that is invalid or out of order.
func checkRemoved(removed []Removed) error {
	if len(removed) > MaxRemoved {
		return fmt.Errorf("removed: has %d limits, must have at most %d", len(removed), MaxRemoved)
	}
	for i, r := range removed {
		switch {
		case len(r.Budget) > budget.MaxNameLen || len(r.Metric) > budget.MaxNameLen ||
			(r.Budget == "") != (r.Metric == ""):
			return fmt.Errorf("removed[%d]: names budget %.40q and metric %.40q, must name both, "+
				"of up to %d bytes, or none", i, r.Budget, r.Metric, budget.MaxNameLen)
		case i > 0 && compareRemoved(removed[i-1], r) >= 0:
			return fmt.Errorf("removed[%d]: is %.40q of budget %.40q, must be in order, each once",
				i, r.Metric, r.Budget)
		case r.Out < 1 || r.Out > budget.MaxLease:
			return fmt.Errorf("removed[%d].out: is %d ns, must be in 1..%d",
				i, int64(r.Out), int64(budget.MaxLease))
		}
	}
	return nil
}
