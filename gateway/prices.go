package gateway

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/prices"
	"github.com/leased-io/leased/internal/wildcard"
)

// pricesOf returns the prices of a deployment.
func (c Config) pricesOf(deployment string) llm.Prices {
	if table, ok := c.Prices.(*prices.Table); ok {
		return table.ForDeployment(deployment)
	}
	return c.Prices
}

// MissingPrices describes each model that a route sends to a deployment without a price for it, and
// each deployment that only the price file has. A pattern lacks a price if no model that it matches
// has one. The result is empty unless Prices come from llm.LoadPrices.
func (c Config) MissingPrices() (missing []string) {
	table, ok := c.Prices.(*prices.Table)
	if !ok {
		return nil
	}
	unknown := table.Deployments()
	for _, d := range c.allDeployments() {
		unknown = slices.DeleteFunc(unknown, func(name string) bool { return name == d.Name })
		for _, model := range c.unpricedModels(d, table.ForDeployment(d.Name)) {
			text := fmt.Sprintf("deployment %q has no price for model %q", d.Name, model)
			if renamed := d.Rename[model]; renamed != "" {
				text += fmt.Sprintf(", which it renames to %q", renamed)
			}
			missing = append(missing, text)
		}
	}
	for _, name := range unknown {
		missing = append(missing, fmt.Sprintf("the price file names the unknown deployment %q", name))
	}
	return missing
}

// maxExamples bounds the models that one line of PriceGaps names.
const maxExamples = 3

// PriceGaps predicts which requests to priced models a budget in dollars rejects. It has a line for
// each tier, tool or medium that routed models have no price for, and for each endpoint whose
// default model has none. The result is empty unless Prices come from llm.LoadPrices.
func (c Config) PriceGaps() (gaps []string) {
	table, ok := c.Prices.(*prices.Table)
	if !ok {
		return nil
	}
	models := map[string][]string{} // by what their requests need
	for _, d := range c.allDeployments() {
		table := table.ForDeployment(d.Name)
		for model, field := range table.Gaps() {
			if c.routesTo(d, model) {
				need := "a price for " + field
				models[need] = append(models[need], model)
			}
		}
		for _, model := range dialect.DefaultModels() {
			if d.Provider != nil && d.Provider.Name == "openai" && !table.Covers(model) {
				const need = "the price of a default model, because they name none"
				models[need] = append(models[need], model)
			}
		}
	}
	for _, need := range slices.Sorted(maps.Keys(models)) {
		names := slices.Compact(slices.Sorted(slices.Values(models[need])))
		text := strings.Join(names, ", ")
		if len(names) > maxExamples+1 {
			slices.SortStableFunc(names, func(a, b string) int { return len(a) - len(b) })
			text = fmt.Sprintf("%s and %d more", strings.Join(names[:maxExamples], ", "),
				len(names)-maxExamples)
		}
		gaps = append(gaps, fmt.Sprintf("requests are rejected if they need %s: %s", need, text))
	}
	return gaps
}

// routesTo reports whether a deployment can get a model that an entry of the price file matches.
func (c Config) routesTo(d Deployment, entry string) bool {
	models := slices.Collect(maps.Values(d.Rename))
	for _, route := range c.Routes {
		if slices.Contains(route.Deployments, d.Name) {
			models = append(models, route.Models...)
		}
	}
	return len(c.Routes) == 0 ||
		slices.ContainsFunc(models, func(m string) bool { return prices.Overlap(m, entry) })
}

// unpricedModels returns the models and patterns, as callers name them, that are routed to a
// deployment and have no price there.
func (c Config) unpricedModels(d Deployment, table *prices.Table) (models []string) {
	routes := c.Routes
	if len(routes) == 0 {
		routes = []Route{{Models: []string{"*"}, Deployments: []string{d.Name}}}
	}
	renamed := slices.Sorted(maps.Keys(d.Rename))
	for _, model := range renamed {
		i := slices.IndexFunc(routes, func(r Route) bool { return wildcard.MatchAny(r.Models, model) })
		if i >= 0 && slices.Contains(routes[i].Deployments, d.Name) && !table.Covers(d.Rename[model]) {
			models = append(models, model)
		}
	}
	for _, route := range routes {
		for _, pattern := range route.Models {
			matches := func(model string) bool { return wildcard.Match(pattern, model) }
			if slices.Contains(route.Deployments, d.Name) && !slices.ContainsFunc(renamed, matches) &&
				!table.Covers(pattern) {
				models = append(models, pattern)
			}
		}
	}
	return models
}

// outranks reports whether the caller should get the response of a rather than that of other. A
// missing price gives a status that SDKs do not retry, so it must not hide a temporary failure.
func (a *attempt) outranks(other *attempt) bool {
	switch {
	case a.unpriced:
		return other.outcome == notFound
	case other.unpriced:
		return a.outcome != notFound
	}
	return a.outcome > other.outcome
}
