package fsm

import (
	"cmp"
	"slices"
	"time"

	"github.com/leased-io/leased/core/budget"
)

// KeyCounts are the numbers of a budget's keys with settings.
type KeyCounts struct {
	Keys    int // keys with any setting
	Blocked int // keys that are blocked as a whole
	// Overrides has the number of keys with an override, for each of Budget.Limits.
	Overrides []int
	// Plans has the number of assigned keys, for each plan of the budget.
	Plans map[string]int
	// Room is the number of further keys that can have settings, in all budgets together. BlockRoom
	// is that number for keys that are only blocked.
	Room, BlockRoom int
	// OverrideRoom is the number of further overrides that keys can have, in all budgets together.
	OverrideRoom int
}

// KeySettings returns the settings of a key at now, in canonical form, and whether it has any.
func (s *State) KeySettings(name, key string, now budget.Instant) (budget.KeySettings, bool) {
	p := s.budgets[name]
	if p == nil {
		return budget.KeySettings{Key: key}, false
	}
	k := p.describeKey(key, p.settings.get(key), max(now, s.t))
	return k, !k.Empty()
}

// ListKeySettings returns the settings of at most n keys after cursor, in the byte order of keys.
// The empty cursor is the beginning. Next is the cursor of the next page, or empty after the last.
// A page may be short, or even empty, although others follow.
func (s *State) ListKeySettings(
	name, cursor string, n int, now budget.Instant,
) (page []budget.KeySettings, next string) {
	p := s.budgets[name]
	if p == nil {
		return nil, ""
	}
	visited := 0
	for key, k := range p.settings.list.after(cursor) {
		if visited++; visited > max(1, n) {
			return page, cursor
		}
		if described := p.describeKey(key, k, max(now, s.t)); !described.Empty() {
			page = append(page, described)
		}
		cursor = key
	}
	return page, ""
}

// KeyCounts returns the numbers of a budget's keys with settings.
func (s *State) KeyCounts(name string) KeyCounts {
	most, withBlocks := s.keyCapacity()
	c := KeyCounts{Room: max(0, most-s.keyTotals.keys),
		BlockRoom:    max(0, withBlocks-s.keyTotals.keys),
		OverrideRoom: max(0, most*(MaxKeyOverrides/MaxKeys)-s.keyTotals.overrides)}
	p := s.budgets[name]
	if p == nil {
		return c
	}
	c.Keys, c.Blocked, c.Plans = p.settings.len(), p.settings.blocked, map[string]int{}
	for _, l := range p.states {
		c.Overrides = append(c.Overrides, p.settings.overrides[l.lineage])
	}
	for _, plan := range p.Plans {
		c.Plans[plan.Name] = p.settings.plans[plan.Name]
	}
	return c
}

// describeKey returns the settings k of a key as they are at now.
func (p *policy) describeKey(key string, k *keySettings, now budget.Instant) budget.KeySettings {
	remaining := func(o *override) time.Duration { return max(0, o.until.Sub(now)) }
	out := budget.KeySettings{Key: key, Plan: k.value().plan}
	if block := k.value().block; block.inForce(now) {
		out.Blocked, out.BlockedFor = true, remaining(block)
	}
	for _, l := range p.states {
		if o := k.override(l.lineage); o.inForce(now) {
			out.Overrides = append(out.Overrides,
				budget.KeyOverride{LimitAmount: l.resolve(o), For: remaining(o)})
		}
	}
	return out
}

// countOverrides returns the number of overrides of all limits, for all keys and for single keys.
func (p *policy) countOverrides() (n int) {
	for _, l := range p.states {
		if n += p.settings.overrides[l.lineage]; l.common != nil {
			n++
		}
	}
	return n
}

// listOverrides returns overrides in force at now, by limit and key: those for all keys, those of
// key, and at most others of other keys.
func (p *policy) listOverrides(key string, others int, now budget.Instant) (list []OverrideStatus) {
	add := func(o *override) {
		if !o.inForce(now) {
			return
		}
		if i := p.limitOf(o.lineage); i >= 0 {
			a := budget.LimitAmount{Amount: o.amount, Burst: o.burst}
			if o.key != "" {
				a = p.states[i].resolve(o)
			}
			list = append(list, OverrideStatus{Limit: i, Key: o.key, Amount: a.Amount, Burst: a.Burst,
				Until: o.until})
		}
	}
	for _, l := range p.states {
		add(l.common)
		add(p.settings.get(key).override(l.lineage))
	}
	if others > 0 {
		for o := range p.settings.list.allOverrides() {
			if o.key == key {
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
