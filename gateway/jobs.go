package gateway

import (
	"slices"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/metering"
)

// jobLimiters implements metering.Call.JobLimiters. model is the deployment's name, and limits also
// apply by the callers' names for it.
func (a *attempt) jobLimiters(model string) (limiters []metering.Limiter, _ *dialect.Denial) {
	c, d := a.caller, a.deployment
	names, callerModel := []string{model, d.Provider.Family(model)}, model
	for _, alias := range d.aliasesOf(model) {
		names = append(names, alias, d.Provider.Family(alias))
		if !c.routing.routeFor(callerModel).includes(d) {
			callerModel = alias
		}
	}
	for _, l := range append(slices.Clone(c.routing.limits), d.limit) {
		if l == nil || model != "" && !l.appliesTo(names...) {
			continue
		}
		name := callerModel
		if l == d.limit {
			name = model
		}
		account, denial := c.gateway.account(c, l, d, d.Provider.Family(name))
		if denial != nil && model != "" {
			return nil, denial
		}
		if account != nil {
			limiters = append(limiters, account)
		}
	}
	return limiters, nil
}

// aliasesOf returns the names that the deployment renames to a model, in sorted order.
func (d *deployment) aliasesOf(model string) (aliases []string) {
	for alias, name := range d.Rename {
		if name == model {
			aliases = append(aliases, alias)
		}
	}
	slices.Sort(aliases)
	return aliases
}
