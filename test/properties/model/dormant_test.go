package model

import (
	"cmp"
	"maps"
	"slices"

	"github.com/leased-io/leased/budget"
)

// This file models the key settings that do not fit their budget. The rules come from the section
// "Dormant settings" of docs/reference/key-settings.md.

// listDormant reads the dormant settings of all keys of a budget.
func (w *world) listDormant(p *policy) map[string]budget.KeySettings {
	listed := map[string]budget.KeySettings{}
	for k, err := range w.operator().DormantKeys(w.t.Context(), p.Name) {
		w.check(err)
		listed[k.Key] = k
	}
	return listed
}

// listBlocks reads the listing that has the blocks of a budget's keys.
func (w *world) listBlocks(p *policy) map[string]budget.KeySettings {
	if p.Keyed {
		return w.listKeys(p)
	}
	return w.listDormant(p)
}

// followDormant checks that each dormant override is still dormant after an edit, or applies to a
// limit of its metric. It must apply if its own limit has returned without other overrides.
func (w *world) followDormant(p *policy, before []*limit) {
	if len(p.dormant) == 0 {
		return
	}
	now, status := w.clock.now(), w.getBudget(p, "")
	active, dormant := w.listKeys(p), w.listDormant(p)
	var remaining []savedOverride
	for _, o := range p.dormant {
		k := dormant[o.key]
		if i := slices.IndexFunc(k.Overrides, o.isListedAs); i >= 0 {
			k.Overrides = slices.Delete(k.Overrides, i, i+1)
			dormant[o.key], remaining = k, append(remaining, o)
			continue
		}
		i, got := p.adopterOf(o, status.Budget, active[o.key])
		switch {
		case i >= 0:
			if !o.ends.IsZero() { // outages may have delayed its timer
				o.ends = now.Add(got.For)
			}
			w.keepOverride(o, p.limits[i], status.Budget.Limits[i], got, now)
		case o.ends.IsZero() || o.ends.Sub(now) > prompt:
			w.violate("persistence", nil, "the dormant override %s was erased", o)
		}
	}
	p.dormant = remaining
	for _, l := range p.limits {
		_, hasCommon := l.overrides[""]
		hasOwn := len(l.overrides) > 1 || len(l.overrides) == 1 && !hasCommon
		isOwn := func(o savedOverride) bool { return sameLimit(o.limit, l.Limit) }
		if p.Keyed && !slices.Contains(before, l) && !hasOwn && slices.ContainsFunc(remaining, isOwn) {
			w.violate("persistence", nil, "the limit %+v has returned without its overrides", l.Limit)
		}
	}
}

// isListedAs reports whether a dormant override in a listing is o.
func (o savedOverride) isListedAs(got budget.KeyOverride) bool {
	return got.Selector().Matches(o.limit.ID()) && got.Amount == o.amount &&
		(got.For == 0) == o.ends.IsZero()
}

// adopterOf returns the index of the limit to which a formerly dormant override applies, or -1, and
// the override as the cluster lists it. stored is the cluster's form of the budget.
func (p *policy) adopterOf(
	o savedOverride, stored budget.Budget, listed budget.KeySettings,
) (index int, got budget.KeyOverride) {
	index = -1
	for i, l := range p.limits {
		j := slices.IndexFunc(listed.Overrides, l.isNamedBy)
		if _, known := l.overrides[o.key]; known || j < 0 || l.Metric != o.limit.Metric {
			continue
		}
		candidate := listed.Overrides[j]
		scaled := func(a budget.LimitAmount) bool {
			return a.Resolve(stored.Limits[i]).Amount == candidate.Amount
		}
		if slices.ContainsFunc(o.origins, scaled) && (candidate.For == 0) == o.ends.IsZero() &&
			(index < 0 || sameLimit(l.Limit, o.limit)) {
			index, got = i, candidate
		}
	}
	return index, got
}

// verifyKeys compares the plans and blocks of the cluster's keys with the model's. Each must be
// listed as dormant if and only if it does not fit the budget.
func (w *world) verifyKeys(p *policy) {
	active, dormant := w.listKeys(p), w.listDormant(p)
	keys := slices.Concat(slices.Collect(maps.Keys(active)), slices.Collect(maps.Keys(dormant)),
		slices.Collect(maps.Keys(p.keys)))
	for _, key := range keys {
		got, inactive, want := active[key], dormant[key], p.keys[key]
		_, hasPlan := p.Plan(want.plan)
		if cmp.Or(got.Plan, inactive.Plan) != want.plan || hasPlan != (got.Plan != "") ||
			got.Blocked != (want.blocked && p.Keyed) || inactive.Blocked != (want.blocked && !p.Keyed) {
			w.violate("persistence", nil, "budget %s, key %q: got %+v and the dormant %+v, want %+v of "+
				"the plans %v", p.Name, key, got, inactive, want, p.Plans)
		}
	}
}
