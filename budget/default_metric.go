package budget

import "slices"

// CostNames returns the names that b itself accepts in a cost: its unlimited metrics, and the
// metric or the weighted inputs of each limit. Ancestors may add others.
func (b Budget) CostNames() []string {
	names, own := slices.Clone(b.Unlimited), Levels{{Limits: len(b.Limits), Weights: b.Weights}}
	for i, l := range b.Limits {
		for _, w := range own.Draws(i, l.Metric) {
			names = append(names, w.Cost)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// DefaultCostName returns the name that a cost without a name is charged to. That is the first of
// DefaultMetric, the only name, "requests", and the only name that has a rate limit. It is empty if
// there is none, and callers must then name their costs.
func (b Budget) DefaultCostName() string {
	names := b.CostNames()
	for _, name := range []string{b.DefaultMetric, "requests"} {
		if slices.Contains(names, name) {
			return name
		}
	}
	if len(names) > 1 {
		rates := slices.DeleteFunc(slices.Clone(b.Limits), Limit.Concurrent)
		names = Budget{Limits: rates, Weights: b.Weights}.CostNames()
	}
	if len(names) != 1 {
		return ""
	}
	return names[0]
}

// canonicalDefaultMetric returns DefaultMetric, or "" if it does not select one of several names.
func (b Budget) canonicalDefaultMetric() string {
	if b.DefaultMetric == "" {
		return ""
	}
	if names := b.CostNames(); len(names) == 1 || !slices.Contains(names, b.DefaultMetric) {
		return ""
	}
	return b.DefaultMetric
}

// adoptDefaultMetric returns the DefaultMetric of b when it replaces old. It is empty if the limits
// alone select the same name, so that stating that name removes a stored DefaultMetric.
func (b Budget) adoptDefaultMetric(old Budget) string {
	name := b.DefaultMetric
	if name == "" {
		name = old.DefaultCostName()
	}
	b.DefaultMetric = ""
	if name == b.DefaultCostName() {
		return ""
	}
	b.DefaultMetric = name
	return b.canonicalDefaultMetric()
}
