package keymatch

import (
	"slices"

	"github.com/leased-io/leased/budget"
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
			r.index.Set(k.Key, Override(r.limitOf(o), o.Amount), true)
		}
	}
	return r
}

func (r *Resolver) limitOf(o budget.KeyOverride) uint64 {
	i, _ := o.Find(r.limits) // the settings are valid
	return uint64(i + 1)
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
		amounts := source.HasAmounts(effective.Plan)
		if effective.Plan == "" {
			effective.Plan = k.Plan
		}
		for _, o := range k.Overrides {
			i := slices.IndexFunc(effective.Overrides,
				func(p budget.KeyOverride) bool { return r.limitOf(p) == r.limitOf(o) })
			if outranks := source.Wider && o.Amount == 0; i < 0 && (amounts || outranks) {
				effective.Overrides = append(effective.Overrides, o)
			} else if outranks && effective.Overrides[i].Amount > 0 {
				effective.Overrides[i] = o
			}
		}
	}
	return effective, from
}
