// Package prices converts the usage of LLM requests to money, from a price file. All arithmetic is
// in integers. docs/reference/llm-prices.md describes the file.
//
// The Go API of this package may change in any release.
package prices

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/leased-io/leased/client/llm/dialect"
)

// Table holds the prices of models, and implements llm.Prices. It is immutable, and safe for
// concurrent use.
type Table struct {
	catalogs   map[string]catalog // by deployment; "" has the entries for all deployments
	deployment string
	allowed    []string // see Allowing
}

// model holds the prices of one entry.
type model struct {
	standard tier
	tiers    map[string]*tier
	// stated has the token prices that the entry states, as opposed to those with a default.
	stated [categories]bool
	// longAbove is the most input tokens of a request that is not billed as long context; 0: any.
	longAbove int64
	regions   map[string]uint64   // multipliers of token prices, in millionths
	tools     map[string]variants // microdollars per call

	limits dialect.Limits
}

// tier holds a model's prices in one service tier.
type tier struct {
	tokens, long tokenPrices
	items        [units]variants
}

// ForDeployment returns the table in which the entries of a deployment take precedence.
func (t *Table) ForDeployment(name string) *Table {
	view := *t
	view.deployment = name
	return &view
}

// Limits returns the limits that the price file states for a model.
func (t *Table) Limits(model string) dialect.Limits {
	if m := t.find(model); m != nil {
		return m.limits
	}
	return dialect.Limits{}
}

// Costliest returns the model with the highest price of a full context window and output, among
// those whose names begin with the same word as a model's, such as "claude". A provider chooses its
// own fallback from those.
func (t *Table) Costliest(model string) string {
	word, _, _ := strings.Cut(baseName(model), "-")
	highest := int64(0)
	for _, name := range slices.Sorted(maps.Keys(t.names())) {
		if !strings.HasPrefix(name, word) {
			continue
		}
		limits := t.Limits(name).OrDefault()
		price, _ := t.Microdollars(name, dialect.Usage{Input: limits.Input, Output: limits.Output})
		if price > highest {
			model, highest = name, price
		}
	}
	return model
}

// Microdollars returns the price of a request, rounded up once. The result saturates at the largest
// amount of a limit, and negative counts cost nothing. The only error is a model without a price.
// Of whatever else Check reports, tokens cost the model's standard prices and the rest is free.
func (t *Table) Microdollars(name string, u dialect.Usage) (int64, error) {
	m := t.find(name)
	if m == nil {
		return 0, t.checkModel(name)
	}
	var cost fraction
	if d := u.Delegated; d.Model != "" {
		if other := t.find(d.Model); other != nil {
			other.addTokens(&cost, &dialect.Usage{Input: d.Input, CacheRead: d.CacheRead,
				CacheWrite: d.CacheWrite, CacheWriteHour: d.CacheWriteHour, Output: d.Output,
				Tier: u.Tier, Region: u.Region})
			u.Input, u.Output = minus(u.Input, d.Input), minus(u.Output, d.Output)
			u.CacheRead, u.CacheWrite = minus(u.CacheRead, d.CacheRead), minus(u.CacheWrite, d.CacheWrite)
			u.CacheWriteHour = minus(u.CacheWriteHour, d.CacheWriteHour)
		}
	}
	if billsGroundedPrompts(name) {
		u.WebSearches, u.OtherCalls = min(u.WebSearches, 1), min(u.OtherCalls, 1)
	}
	u.Seconds = cmp.Or(u.Seconds, m.assumedSeconds(&u))
	m.addItems(&cost, name, &u)
	m.addTokens(&cost, &u)
	eachTool(&u, func(tool string, calls int64) {
		price, _ := t.toolPrice(m, name, tool, &u)
		cost.add(calls, price, 1)
	})
	return cost.ceil(), nil
}

// tier returns the prices of a service tier, or else the standard prices.
func (m *model) tier(name string) *tier {
	if t := m.tiers[name]; t != nil {
		return t
	}
	return &m.standard
}
