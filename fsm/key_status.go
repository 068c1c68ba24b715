package fsm

import (
	"cmp"
	"maps"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/keys"
)

// KeyCounts are the numbers of a budget's keys with settings.
type KeyCounts struct {
	Keys    int // keys with any setting
	Blocked int // keys that are blocked as a whole
	// Overrides has the number of keys with an override, for each of Budget.Limits.
	Overrides []int
	// Plans has the number of assigned keys, for each plan of the budget.
	Plans map[string]int
	// DormantPlans has the number of assigned keys for each removed plan that has any, and
	// DormantOverrides counts the overrides of removed limits. Keys and Blocked include dormant
	// settings.
	DormantPlans     map[string]int
	DormantOverrides int
	// Room is the number of further keys that can have settings, in all budgets together. BlockRoom
	// is that number for keys that are only blocked.
	Room, BlockRoom int
	// OverrideRoom is the number of further overrides that keys can have, in all budgets together.
	OverrideRoom int
}

// KeySettings returns the settings of a key at now, in canonical form, and whether it has any. It
// omits dormant settings, as EffectiveSettings and ListKeySettings do.
func (s *State) KeySettings(name, key string, now budget.Instant) (budget.KeySettings, bool) {
	p := s.budgets[name]
	if p == nil {
		return budget.KeySettings{Key: key}, false
	}
	k := p.describeKey(key, p.settings.Get(key), max(now, s.t))
	return k, !k.Empty()
}

// DormantSettings returns the settings of a key that do not fit its budget at now.
func (s *State) DormantSettings(name, key string, now budget.Instant) budget.KeySettings {
	p := s.budgets[name]
	if p == nil {
		return budget.KeySettings{Key: key}
	}
	return p.describeDormant(key, p.settings.Get(key), max(now, s.t))
}

// StoredSettings returns the settings of a key at now, including the dormant ones.
func (s *State) StoredSettings(name, key string, now budget.Instant) budget.KeySettings {
	p := s.budgets[name]
	if p == nil {
		return budget.KeySettings{Key: key}
	}
	return p.describeStored(key, p.settings.Get(key), max(now, s.t))
}

// EffectiveSettings returns the settings that apply to an account at now, and the other keys that
// they come from. Package keymatch has the rules.
func (s *State) EffectiveSettings(
	name, account string, now budget.Instant,
) (k budget.KeySettings, sources []string) {
	p := s.budgets[name]
	if p == nil || !p.Keyed {
		return budget.KeySettings{Key: account}, nil
	}
	k = p.describeKey(account, p.settings.Effective(account), max(now, s.t))
	return k, p.settings.Sources(account)
}

// ListKeySettings returns the settings of at most n keys after cursor, in the byte order of keys.
// The empty cursor is the beginning. Next is the cursor of the next page, or empty after the last.
// A page may be short, or even empty, although others follow.
func (s *State) ListKeySettings(
	name, cursor string, n int, now budget.Instant,
) (page []budget.KeySettings, next string) {
	return s.listKeys(name, cursor, n, now, (*policy).describeKey)
}

// ListDormantSettings is like ListKeySettings, but returns only dormant settings.
func (s *State) ListDormantSettings(
	name, cursor string, n int, now budget.Instant,
) (page []budget.KeySettings, next string) {
	return s.listKeys(name, cursor, n, now, (*policy).describeDormant)
}

func (s *State) listKeys(
	name, cursor string, n int, now budget.Instant,
	describe func(*policy, string, *keys.Settings, budget.Instant) budget.KeySettings,
) (page []budget.KeySettings, next string) {
	p := s.budgets[name]
	if p == nil {
		return nil, ""
	}
	visited := 0
	for key, k := range p.settings.After(cursor) {
		if visited++; visited > max(1, n) {
			return page, cursor
		}
		if described := describe(p, key, k, max(now, s.t)); !described.Empty() {
			page = append(page, described)
		}
		cursor = key
	}
	return page, ""
}

// KeyCounts returns the numbers of a budget's keys with settings.
func (s *State) KeyCounts(name string) KeyCounts {
	free := s.keys.Available()
	c := KeyCounts{Room: free.Keys, BlockRoom: free.BlockedKeys, OverrideRoom: free.Overrides}
	p := s.budgets[name]
	if p == nil {
		return c
	}
	c.Keys, c.Blocked, c.Plans = p.settings.Len(), p.settings.Blocked(), map[string]int{}
	for _, l := range p.states {
		c.Overrides = append(c.Overrides, p.settings.Overrides(l.Lineage()))
	}
	for _, plan := range p.Plans {
		c.Plans[plan.Name] = p.settings.Assigned(plan.Name)
	}
	c.DormantPlans = maps.Collect(p.settings.Assignments())
	maps.DeleteFunc(c.DormantPlans, func(plan string, _ int) bool { return p.hasPlan(plan) })
	for _, d := range p.dormant {
		c.DormantOverrides += p.settings.Overrides(d.Lineage)
	}
	return c
}

// describeKey returns those of a key's settings k that apply at now.
func (p *policy) describeKey(key string, k *keys.Settings, now budget.Instant) budget.KeySettings {
	out := budget.KeySettings{Key: key}
	if p.hasPlan(k.Plan()) {
		out.Plan = k.Plan()
	}
	if p.Keyed {
		describeBlock(&out, k.Block(), now)
	}
	for _, l := range p.states {
		describeOverride(&out, k.Override(l.Lineage()), l.Definition(), p.Limits, now)
	}
	return out
}

// describeDormant returns those of a key's settings k that are dormant at now.
func (p *policy) describeDormant(
	key string, k *keys.Settings, now budget.Instant,
) budget.KeySettings {
	out := budget.KeySettings{Key: key}
	if !p.hasPlan(k.Plan()) {
		out.Plan = k.Plan()
	}
	if !p.Keyed {
		describeBlock(&out, k.Block(), now)
	}
	limits := slices.Clip(p.Limits) // a dormant override must not select a live limit
	for _, d := range p.dormant {
		limits = append(limits, d.Limit)
	}
	for _, d := range p.dormant {
		describeOverride(&out, k.Override(d.Lineage), d.Limit, limits, now)
	}
	return out
}

// describeStored returns all of a key's settings k at now, with the dormant overrides last.
func (p *policy) describeStored(
	key string, k *keys.Settings, now budget.Instant,
) budget.KeySettings {
	out := p.describeKey(key, k, now)
	out.Plan = k.Plan()
	describeBlock(&out, k.Block(), now)
	out.Overrides = append(out.Overrides, p.describeDormant(key, k, now).Overrides...)
	return out
}

func (p *policy) hasPlan(name string) bool {
	_, ok := p.Plan(name)
	return ok
}

func describeBlock(out *budget.KeySettings, block *keys.Override, now budget.Instant) {
	if block.InForce(now) {
		out.Blocked, out.BlockedFor = true, max(0, block.Until().Sub(now))
	}
}

func describeOverride(
	out *budget.KeySettings, o *keys.Override, l budget.Limit, among []budget.Limit,
	now budget.Instant,
) {
	if o.InForce(now) {
		a := o.Resolve(l)
		a.Zone = l.ExactSelector(among).Zone
		out.Overrides = append(out.Overrides,
			budget.KeyOverride{LimitAmount: a, For: max(0, o.Until().Sub(now))})
	}
}

// countOverrides returns the number of overrides of all limits, for all keys and for single keys.
func (p *policy) countOverrides() (n int) {
	for _, l := range p.states {
		if n += p.settings.Overrides(l.Lineage()); l.Override() != nil {
			n++
		}
	}
	return n
}

// listOverrides returns overrides in force at now, by limit and key: those for all keys, those of
// key, and at most others of other keys.
func (p *policy) listOverrides(key string, others int, now budget.Instant) (list []OverrideStatus) {
	add := func(o *keys.Override) {
		if !o.InForce(now) {
			return
		}
		if i := p.limitIndex(o.Lineage()); i >= 0 {
			a := budget.LimitAmount{Amount: o.Amount(), Burst: o.Burst()}
			if o.Key() != "" {
				a = o.Resolve(p.states[i].Definition())
			}
			list = append(list, OverrideStatus{Limit: i, Key: o.Key(), Amount: a.Amount, Burst: a.Burst,
				Until: o.Until()})
		}
	}
	for _, l := range p.states {
		add(l.Override())
		add(p.settings.Get(key).Override(l.Lineage()))
	}
	if others > 0 {
		for o := range p.settings.AllOverrides() {
			if o.Key() == key {
				continue
			}
			add(o)
			if others--; others == 0 {
				break
			}
		}
	}
	slices.SortFunc(list, func(a, b OverrideStatus) int {
		return cmp.Or(cmp.Compare(a.Limit, b.Limit), cmp.Compare(a.Key, b.Key))
	})
	return list
}
