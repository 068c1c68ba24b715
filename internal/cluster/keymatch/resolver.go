package keymatch

import (
	"slices"

	"github.com/leased-io/leased/core/budget"
)

// Resolver computes the effective settings of accounts outside the state machine.
type Resolver struct {
	template budget.Template
	limits   []budget.Limit
	settings map[string]budget.KeySettings
	index    Index
}

// NewResolver returns a Resolver for the valid settings of distinct keys of b.
func NewResolver(b budget.Budget, keys []budget.KeySettings) *Resolver {
	r := &Resolver{template: b.KeyTemplate(), limits: b.Limits,
		settings: make(map[string]budget.KeySettings, len(keys))}
	for _, k := range keys {
		r.settings[k.Key] = k
		if k.Plan != "" {
			r.index.Set(k.Key, Plan, true)
		}
		if k.Blocked {
			r.index.Set(k.Key, Block, true)
		}
		for _, o := range k.Overrides {
			r.index.Set(k.Key, r.field(o), true)
		}
	}
	return r
}

func (r *Resolver) field(o budget.KeyOverride) Field {
	i, _ := o.Find(r.limits) // the settings are valid
	return Field(i + 1)
}

// Resolve returns the effective settings of an account, and the keys that they come from.
func (r *Resolver) Resolve(account string) (effective budget.KeySettings, from []string) {
	effective.Key = account
	sources := append(make([]Source, 0, 4), Source{Key: account, Block: true})
	for _, source := range r.index.AppendSources(sources, r.template, account) {
		k := r.settings[source.Key]
		if k.Empty() {
			continue
		}
		from = append(from, source.Key)
		if k.Blocked && source.Block && (!effective.Blocked ||
			effective.BlockedFor > 0 && (k.BlockedFor == 0 || k.BlockedFor > effective.BlockedFor)) {
			effective.Blocked, effective.BlockedFor = true, k.BlockedFor
		}
		if !source.HasAmounts(effective.Plan) {
			continue
		}
		if effective.Plan == "" {
			effective.Plan = k.Plan
		}
		for _, o := range k.Overrides {
			if !slices.ContainsFunc(effective.Overrides,
				func(p budget.KeyOverride) bool { return r.field(p) == r.field(o) }) {
				effective.Overrides = append(effective.Overrides, o)
			}
		}
	}
	return effective, from
}
