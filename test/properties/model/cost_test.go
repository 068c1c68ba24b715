package model

import (
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
)

// This file has the meaning of a cost. Its rules come from docs/guides/budgets.md.

// defaultMetric returns the metric that a plain number counts, or "" if costs must have names. The
// model stores it in each definition, so that no edit changes it.
func defaultMetric(b budget.Budget) string {
	var all, rates []string
	for _, l := range b.Limits { // sorted by metric
		if all = append(all, l.Metric); !isSlots(l) {
			rates = append(rates, l.Metric)
		}
	}
	if slices.Contains(all, b.DefaultMetric) {
		return b.DefaultMetric
	}
	for _, metrics := range [][]string{slices.Compact(all), slices.Compact(rates)} {
		if len(metrics) == 1 {
			return metrics[0]
		}
	}
	return ""
}

// cost returns what a request costs in each metric.
func (h hierarchy) cost(r *request) client.Cost {
	cost := client.Cost{"req": r.n}
	switch {
	case r.is(byNumber) && len(h) > 0 && defaultMetric(h[0].Budget) != "":
		cost = client.Cost{defaultMetric(h[0].Budget): r.n}
		for _, p := range h {
			for _, l := range p.Limits {
				if _, isNamed := cost[l.Metric]; isSlots(l) && !isNamed {
					cost[l.Metric] = min(r.n, 1)
				}
			}
		}
	case r.is(metered|byNumber) || !h.hasMetric("tok"):
	case r.step.get("tok") == "0":
		cost["tok"] = 0
	case r.step.get("tok") == "only":
		cost = client.Cost{"tok": r.n}
	default:
		cost["tok"] = r.n
	}
	return cost
}

// isInvalid reports whether a request's cost does not fit the budget, or the way it was made.
func (h hierarchy) isInvalid(r *request) bool {
	slots, named := h.has(isSlots), r.cost
	if r.is(byNumber) {
		named = client.Cost{defaultMetric(h[0].Budget): r.n}
	}
	if r.is(durable) { // it cannot hold slots, so only shadow mode lets it pass a concurrency limit
		return r.n < 0 || slices.ContainsFunc(h, func(p *policy) bool {
			return !isShadow(p.Budget) && slices.ContainsFunc(p.Limits, isSlots)
		})
	}
	for metric := range named {
		isRate := func(l budget.Limit) bool { return l.Metric == metric && !isSlots(l) }
		if !h.hasMetric(metric) || !r.is(reserves|takesSlot) && !h.has(isRate) {
			return true
		}
	}
	return r.n < 0 || r.is(takesSlot) && !slots
}
