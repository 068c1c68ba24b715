package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/core/budget"
)

// Removed says for how long leases may be out that the limits in a backup do not account for: of a
// limit that was replaced or deleted before. A cluster that is restored from the backup has limits
// of that name wait for them, whatever their own period is.
type Removed struct {
	// Budget and Metric name the limit. Both are empty if any limit may be meant.
	Budget string `cbor:"1,keyasint,omitempty"`
	Metric string `cbor:"2,keyasint,omitempty"`
	// Out is how long that is from the backup on, in cluster time: 1..budget.MaxLease.
	Out time.Duration `cbor:"3,keyasint"`
}

// MaxRemoved bounds the removed limits of a backup. With the longest names, they fill half a
// request.
const MaxRemoved = 512

func (r Removed) compare(to Removed) int {
	return cmp.Or(cmp.Compare(r.Budget, to.Budget), cmp.Compare(r.Metric, to.Metric))
}

// Removed returns what a backup needs to say of removed limits, from T on, in order of their names.
// If there are more than MaxRemoved, the longest of those left out holds for any limit.
func (s *State) Removed() []Removed {
	out := map[tombstone]time.Duration{}
	note := func(name tombstone, until budget.Instant) {
		if d := min(until.Sub(s.t), budget.MaxLease); d > 0 {
			out[name] = max(out[name], d)
		}
	}
	for name, until := range s.tombstones { // in any order, like the limits: the result is sorted
		note(name, until)
	}
	for _, r := range s.retired {
		note(tombstone{r.limit.budget, r.limit.Metric}, r.end())
	}
	if s.origin != nil {
		for _, r := range s.origin.Removed {
			note(tombstone{r.Budget, r.Metric}, s.origin.At.Add(r.Out))
		}
	}
	for _, l := range s.limits {
		// A bucket that was made faster while it is empty may wait for longer leases than its own.
		own := max(s.t.Add(l.LongestLease()+l.Memory()), s.origin.countsUntil(l.budget, l.Limit))
		if l.empty() && l.emptyUntil > own {
			note(tombstone{l.budget, l.Metric}, l.emptyUntil)
		}
		// A bucket that was made faster may have timed leases that are longer than its new ones.
		if l.timedUntil > s.t.Add(l.asPut().LongestTimedLease()) {
			note(tombstone{l.budget, l.Metric}, l.timedUntil)
		}
	}
	all := make([]Removed, 0, len(out))
	for name, d := range out {
		all = append(all, Removed{name.budget, name.metric, d})
	}
	return atMost(all, MaxRemoved)
}

// atMost returns n of the removed limits, which stand for all of them.
func atMost(all []Removed, n int) []Removed {
	if len(all) > n {
		slices.SortFunc(all, func(a, b Removed) int {
			return cmp.Or(cmp.Compare(b.Out, a.Out), a.compare(b))
		})
		rest := Removed{Out: all[n-1].Out}
		all = all[:n-1]
		if !slices.ContainsFunc(all, func(r Removed) bool { return r.compare(rest) == 0 }) {
			all = append(all, rest)
		}
	}
	slices.SortFunc(all, Removed.compare)
	return all
}

// outOf returns for how long leases may be out of removed limits in whose place a limit comes.
func outOf(removed []Removed, name, metric string) (longest time.Duration) {
	for _, r := range removed {
		if r.Budget == name && r.Metric == metric || r.Budget == "" && r.Metric == "" {
			longest = max(longest, r.Out)
		}
	}
	return longest
}

// checkRemoved returns the first field of removed limits that is out of its range, as what it is
// and must be.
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
		case i > 0 && removed[i-1].compare(r) >= 0:
			return fmt.Errorf("removed[%d]: is %.40q of budget %.40q, must be in order, each once",
				i, r.Metric, r.Budget)
		case r.Out < 1 || r.Out > budget.MaxLease:
			return fmt.Errorf("removed[%d].out: is %d ns, must be in 1..%d",
				i, int64(r.Out), int64(budget.MaxLease))
		}
	}
	return nil
}
