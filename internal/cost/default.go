package cost

import (
	"maps"
	"slices"

	"github.com/leased-io/leased/budget"
)

// A default cost is a number n without a name. It is n credits of the budget's default metric (see
// budget.Budget.DefaultCostName), one request, and one slot of each concurrency limit. Other
// metrics cost nothing, and so does everything if n is 0.

// Requests is the metric that counts calls.
const Requests = "requests"

// RejectSlots is a client.Hold for callers inside this module. It is HoldNothing, except that a
// budget with a concurrency limit fails with ErrCost, so that the caller can take a slot instead.
const RejectSlots = 1 << 7

// findDefault returns the index of the default metric's input, or -1.
func (l *Layout) findDefault() int {
	if len(l.inputs) == 1 {
		return 0 // also if an ancestor's weights have named it
	}
	own := budget.Budget{Limits: l.limits,
		Rules: budget.Rules{Unlimited: l.unlimited, DefaultMetric: l.defaultMetric}}
	if len(l.levels) > 0 {
		own.Limits, own.Weights = l.limits[:min(len(l.limits), l.levels[0].Limits)], l.levels[0].Weights
	}
	return l.index(own.DefaultCostName())
}

// DefaultName returns the name of the default metric, or "" if costs must have names.
func (l *Layout) DefaultName() string {
	if l.Empty() || l.defaultInput < 0 {
		return ""
	}
	return l.inputs[l.defaultInput].name
}

// defaultAmount returns the amount of input i in a default cost of n.
func (l *Layout) defaultAmount(i int, n int64) int64 {
	switch in := &l.inputs[i]; {
	case i == l.defaultInput:
		return n
	case in.slots || in.name == Requests:
		return min(n, 1)
	}
	return 0
}

// ResolveN is Resolve for a default cost of n.
func (l *Layout) ResolveN(dst []budget.Credits, n int64) error {
	if l.DefaultName() == "" {
		return &Error{Reason: Ambiguous, valid: l.Names()}
	}
	if !inRange(n) {
		return &Error{Reason: OutOfRange, Name: "n", N: n}
	}
	clear(dst)
	for i := range l.inputs {
		if over := l.inputs[i].add(dst, l.defaultAmount(i, n)); over != nil {
			return &Error{Reason: Overflow, Name: over.Cost, N: n, Weight: *over}
		}
	}
	return nil
}

// Named returns a default cost of n by name, or nil if costs must have names.
func (l *Layout) Named(n int64) map[string]int64 {
	if l.DefaultName() == "" {
		return nil
	}
	cost := map[string]int64{l.DefaultName(): n}
	for i, in := range l.inputs {
		if amount := l.defaultAmount(i, n); amount > 0 {
			cost[in.name] = amount
		}
	}
	return cost
}

// WithSlots returns a copy of a cost that has one slot of each concurrency limit that it omits.
func (l *Layout) WithSlots(cost map[string]int64) map[string]int64 {
	if len(cost) == 0 {
		return cost // it is invalid
	}
	cost = maps.Clone(cost)
	for _, in := range l.inputs {
		if _, named := cost[in.name]; in.slots && !named {
			cost[in.name] = 1
		}
	}
	return cost
}

// OmitsAllSlots reports whether the budget has concurrency limits, and a cost names none of them.
func (l *Layout) OmitsAllSlots(cost map[string]int64) bool {
	return l.HasSlots() && !slices.ContainsFunc(l.inputs, func(in input) bool {
		_, named := cost[in.name]
		return named && in.slots
	})
}

// OnlySlots reports whether a name draws on concurrency limits, and on no rate limit.
func (l *Layout) OnlySlots(name string) bool {
	i := l.index(name)
	return i >= 0 && l.inputs[i].slots && !slices.ContainsFunc(l.inputs[i].draws,
		func(d draw) bool { return !l.limits[d.limit].Concurrent() })
}

// NeedsSlot reports whether a cost has a name with only concurrency limits, so that a request must
// hold a slot. A nil cost stands for a default cost.
func (l *Layout) NeedsSlot(cost map[string]int64) bool {
	for i, in := range l.inputs {
		_, named := cost[in.name]
		if (named || cost == nil && i == l.defaultInput) && l.OnlySlots(in.name) {
			return true
		}
	}
	return false
}

// SkipSlots removes the slots from a resolved cost. A request that holds nothing has no duration,
// so only rate limits apply to it.
func (l *Layout) SkipSlots(resolved []budget.Credits) {
	for i := range l.limits {
		if l.limits[i].Concurrent() {
			resolved[i] = 0
		}
	}
}
