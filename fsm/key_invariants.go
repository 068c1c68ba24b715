package fsm

import (
	"fmt"
	"maps"
	"slices"

	"github.com/leased-io/leased/core/budget"
)

// overridesInOrder: every override, block and plan assignment is valid and counted, those that
// expire have timers, and a limit differs from its budget only by an override for all keys.
func overridesInOrder(s *State) error {
	var sum keyTotals
	timed := 0
	for name, p := range s.budgets {
		if err := p.asPut().Validate(); err != nil {
			return err
		}
		for i, l := range p.states {
			if err := s.checkLimitOverrides(p, i); err != nil {
				return fmt.Errorf("limit %d: %w", l.serial, err)
			}
			if l.common.expiresAt() != 0 {
				timed++
			}
		}
		overrides, err := s.checkKeyTable(p)
		if err != nil {
			return fmt.Errorf("budget %q: %w", name, err)
		}
		sum.keys, sum.overrides = sum.keys+p.settings.len(), sum.overrides+overrides
		timed += p.settings.timed
	}
	switch totals := s.keyTotals; {
	case timed != len(s.expiring):
		return fmt.Errorf("%d overrides expire, and there are %d timers", timed, len(s.expiring))
	case sum.keys != totals.keys || sum.overrides != totals.overrides:
		return fmt.Errorf("%d keys and %d overrides are counted as %+v", sum.keys, sum.overrides, totals)
	}
	return nil
}

// checkLimitOverrides checks the override for all keys and the plans of limit i.
func (s *State) checkLimitOverrides(p *policy, i int) error {
	l := p.states[i]
	if l.settings != p.settings || l.lineage < 1 || l.lineage > l.serial || l.asOf != 0 ||
		p.limitOf(l.lineage) != i || l.rates.Fill < 0 || l.rates.Fill > budget.MaxPer {
		return fmt.Errorf("lineage %d, rates %+v, or the wrong key table", l.lineage, l.rates)
	}
	mostPaces := maxPaces
	if !s.version.has(featureBucketRepairs) {
		mostPaces *= 2
	}
	for name, plan := range l.plans {
		if _, ok := p.Plan(name); !ok || len(plan.paces) > mostPaces ||
			l.Refills() && plan.amount.Amount > 0 && l.With(plan.amount).Memory() > l.rates.Fill {
			return fmt.Errorf("plan %q is %+v, and buckets fill in %s", name, plan, l.rates.Fill)
		}
	}
	o := l.common
	if o == nil {
		return nil
	}
	if o.lineage != l.lineage || l.Limit != l.put.With(budget.LimitAmount{Amount: o.amount,
		Burst: o.burst}) {
		return fmt.Errorf("is %+v, and overridden by %+v", l.Limit, *o)
	}
	return s.checkOverride(p, "", o)
}

// checkKeyTable checks the settings of a budget's keys, and returns the number of their overrides.
func (s *State) checkKeyTable(p *policy) (overrides int, err error) {
	t, keys, last := p.settings, 0, ""
	counts := keyTable{plans: map[string]int{}, overrides: map[uint64]int{}}
	for key, k := range t.list.after("") {
		if err := budget.ValidateKey(p.Keyed, key); err != nil {
			return 0, err
		}
		if key <= last || t.index[key] != k || !slices.IsSortedFunc(k.overrides, byLineage) {
			return 0, fmt.Errorf("key %q is out of order or not indexed", key)
		}
		for o := range k.all() {
			if err := s.checkOverride(p, key, o); err != nil {
				return 0, err
			}
		}
		counts.count(k, 1)
		keys, overrides, last = keys+1, overrides+len(k.overrides), key
	}
	for name := range t.plans {
		if _, ok := p.Plan(name); !ok {
			return 0, fmt.Errorf("keys are assigned to the unknown plan %q", name)
		}
	}
	switch {
	case keys != t.len() || counts.blocked != t.blocked || counts.timed != t.timed ||
		!maps.Equal(counts.plans, t.plans) || !maps.Equal(counts.overrides, t.overrides):
		return 0, fmt.Errorf("%d keys are counted wrongly", keys)
	case p.needsSweep() && !slices.Contains(s.keyTotals.sweeping, p.Name):
		return 0, fmt.Errorf("overrides of removed limits are not swept: %v", t.overrides)
	case !s.version.has(featureKeySettings) && (p.countOverrides() > MaxOverrides || p.needsSweep()):
		return 0, fmt.Errorf("%d overrides at version %d", p.countOverrides(), s.version)
	}
	return overrides, nil
}

// keyBurst returns the most that key's bucket, whose account is a, may hold because of its plan or
// override. An account is limited to a lowered burst only once time has passed.
func (l *limit) keyBurst(key string, a budget.Account) budget.Credits {
	if l.rates.Fill == 0 {
		return 0
	}
	return max(a.Peak, slowest(l.forKey(key), l.ratePaces(key)).Burst)
}

// checkOverride checks an override or block that is filed under a key.
func (s *State) checkOverride(p *policy, key string, o *override) error {
	i := p.limitOf(o.lineage)
	ownLimit := i >= 0 && p.states[i].serial == o.lineage
	switch {
	case o.budget != p.Name || o.key != key || o.lineage > s.last.Limit || o.per < 0,
		o.amount < 0 || o.amount > budget.MaxAmount || o.burst < 0 || o.burst > budget.MaxAmount,
		o.lineage == 0 && o.amount != 0,
		ownLimit && (o.burst > 0) != (o.amount > 0 && p.states[i].Refills()):
		return fmt.Errorf("key %q is overridden by %+v", key, *o)
	case o.until != 0 && (o.until <= s.t || o.until.Sub(s.t) > MaxFor ||
		o.heapIndex >= len(s.expiring) || s.expiring[o.heapIndex] != o):
		return fmt.Errorf("key %q is overridden until %d, T is %d", key, o.until, s.t)
	}
	return nil
}
