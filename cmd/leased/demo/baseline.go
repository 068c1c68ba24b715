package demo

import "github.com/leased-io/leased/budget"

// baseline is what the demo compares leased with: an independent fixed-window limiter in each
// process. Each has an equal share of the budget, configured for the fleet's initial size.
type baseline struct {
	share     usage
	processes []usage // in the current window
}

// usage is an amount of both metrics.
type usage struct{ requests, tokens int64 }

func newBaseline(b budget.Budget, initial, processes int) *baseline {
	requests, tokens := int64(b.Limits[0].Amount), int64(b.Limits[1].Amount)
	return &baseline{
		share:     usage{requests / int64(initial), tokens / int64(initial)},
		processes: make([]usage, processes),
	}
}

// reset starts a new window.
func (b *baseline) reset() { clear(b.processes) }

// allow decides on a request that arrives at a process.
func (b *baseline) allow(process int, tokens int64) bool {
	used := &b.processes[process]
	if used.requests >= b.share.requests || used.tokens+tokens > b.share.tokens {
		return false
	}
	used.requests++
	used.tokens += tokens
	return true
}
