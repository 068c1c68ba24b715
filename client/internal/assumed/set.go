// Package assumed has the definitions of budgets that a client assumes while the cluster does not
// respond. A Set is immutable, and no admission within a budget's bound depends on it.
//
// Client.Assume builds a Set. Limiters open from it, and read it for their decisions in an outage.
package assumed

import (
	"reflect"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/keymatch"
	"github.com/leased-io/leased/internal/shadow"
	"github.com/leased-io/leased/transport/wire"
)

// Stamp is when a definition was first assumed.
type Stamp struct {
	Mono      int64  // from which the durations of blocks and overrides count
	Responses uint64 // of the cluster, until then
}

// Set has definitions by name. The nil Set is empty.
type Set struct{ budgets map[string]Budget }

// Budget is a budget, followed by those of its ancestors that the Set has.
type Budget []*level

type level struct {
	budget.Budget
	stamp    Stamp
	template budget.Template
	settings []budget.KeySettings
	resolver *keymatch.Resolver // of settings
}

// New returns a Set of valid budgets, and retains the settings of their keys. A definition that
// previous has too keeps its stamp.
func New(
	budgets []budget.Budget, keys map[string][]budget.KeySettings, previous *Set, now Stamp,
) *Set {
	levels := make(map[string]*level, len(budgets))
	for _, b := range budgets {
		b, settings := b.Canonical(), keys[b.Name]
		if old := previous.Get(b.Name); old != nil && old[0].Equal(b) &&
			reflect.DeepEqual(old[0].settings, settings) {
			levels[b.Name] = old[0]
			continue
		}
		l := &level{Budget: b, stamp: now, template: b.KeyTemplate(), settings: settings,
			resolver: keymatch.NewResolver(b, settings)}
		levels[b.Name] = l
	}
	s := &Set{budgets: make(map[string]Budget, len(levels))}
	for name, l := range levels {
		var b Budget
		for limits := 0; l != nil && len(b) < budget.MaxLevels; l = levels[l.Parent] {
			if limits += len(l.Limits); limits > budget.MaxLimits { // the cluster would reject it
				break
			}
			b = append(b, l)
		}
		s.budgets[name] = b
	}
	return s
}

// Get returns a budget, or nil.
func (s *Set) Get(name string) Budget {
	if s == nil {
		return nil
	}
	return s.budgets[name]
}

// Rules returns the rules that the budget's limiters follow.
func (b Budget) Rules() budget.Rules {
	if b[0].Mode != budget.ModeShadow {
		return b[0].Rules
	}
	return b.Session().Rules
}

// Keyed reports whether the budget has keys.
func (b Budget) Keyed() bool { return b[0].Keyed }

// IsNewerThan reports whether the definition has changed since the cluster's latest response, given
// the number of its responses.
func (b Budget) IsNewerThan(responses uint64) bool {
	return slices.ContainsFunc(b, func(l *level) bool { return l.stamp.Responses == responses })
}

// Session returns the terms of a session without ID. Any revision of the cluster replaces its own.
func (b Budget) Session() wire.Session {
	s := wire.Session{Revision: 1, Template: b[0].Template}
	var chain []*budget.Budget
	for _, l := range b {
		s.Limits, chain = append(s.Limits, l.Limits...), append(chain, &l.Budget)
	}
	s.Levels, s.Rules = shadow.Hierarchy(chain)
	return s
}

// Fits applies the rule of a session: the labels are those of the key template, and optionally
// those by which a budget of the hierarchy is shared.
func (b Budget) Fits(labels budget.Labels) error {
	names := b[0].template.Labels()
	if completed := shadow.CompleteSorted(b.Session().Levels, labels); completed != nil {
		labels = completed
	}
	return b[0].template.Fits(slices.DeleteFunc(slices.Clone(labels), func(label budget.Label) bool {
		return !slices.Contains(names, label.Name) && slices.ContainsFunc(b, func(l *level) bool {
			return l.Sharing != nil && l.Sharing.By == label.Name
		})
	}))
}

// Defined returns the definition of a limit of the named level, or limit if there is none.
func (b Budget) Defined(name string, limit budget.Limit) budget.Limit {
	if l, i := b.find(name, limit); i >= 0 {
		return l.Limits[i]
	}
	return limit
}

func (b Budget) find(name string, limit budget.Limit) (*level, int) {
	for _, l := range b {
		if l.Name == name {
			return l, slices.IndexFunc(l.Limits, limit.Same)
		}
	}
	return nil, -1
}

// ForKey returns a limit of the named level with the block, override or plan of an account, in the
// order that budget.KeySettings describes. If that blocks it for a time, it also returns the rest.
func (b Budget) ForKey(
	name string, limit budget.Limit, labels budget.Labels, now int64,
) (_ budget.Limit, blockedFor time.Duration) {
	l, index := b.find(name, limit)
	if l == nil || len(l.settings) == 0 {
		return limit, 0
	}
	key, _ := l.template.Key(labels) // without a key there are no settings
	s, _ := l.resolver.Resolve(key)
	if s.Empty() {
		return limit, 0
	}
	age := time.Duration(now - l.stamp.Mono)
	applies := func(a budget.LimitAmount) bool {
		at, err := a.Find(l.Limits)
		return err == nil && at == index
	}
	if s.Blocked && (s.BlockedFor == 0 || age < s.BlockedFor) {
		limit.Blocked, limit.KeyBlocked = true, true
		return limit, max(0, s.BlockedFor-age)
	}
	for _, o := range s.Overrides {
		if applies(o.LimitAmount) && (o.For == 0 || age < o.For) {
			limit.KeyBlocked = o.Amount == 0
			if limit.Blocked && !l.Limits[index].Blocked { // the cluster's block outranks the override
				return limit, 0
			}
			return limit.With(o.Resolve(limit)), max(0, o.For-age)
		}
	}
	plan, _ := l.Plan(s.Plan)
	if at := slices.IndexFunc(plan.Limits, applies); at >= 0 && !limit.Blocked {
		return limit.With(plan.Limits[at].Resolve(limit)), 0
	}
	return limit, 0
}
