package documents

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
)

// Setting is one part of a definition: a field, a plan, or the limits of one metric and period.
type Setting struct {
	// Name is such as "mode", "plan pro" or "limit requests/1m".
	Name     string `cbor:"1,keyasint"`
	Revision uint64 `cbor:"2,keyasint,omitempty"`
	// Value has only this setting. A plan comes with the limits that it was written for. The zero
	// value says that the budget does not have the setting.
	Value budget.Budget `cbor:"3,keyasint,omitzero"`
}

// Names of settings, or their beginnings.
const (
	KeyTemplate   = "key template"
	defaultMetric = "default_metric"
	limitPrefix   = "limit "
	planPrefix    = "plan "
)

// fields has the settings other than limits and plans. Each function copies one.
var fields = map[string]func(to *budget.Budget, from budget.Budget){
	KeyTemplate: func(to *budget.Budget, b budget.Budget) {
		to.Keyed, to.Template = b.Keyed, b.Template
	},
	"degraded": func(to *budget.Budget, b budget.Budget) {
		to.Degraded, to.Share = b.Degraded, b.Share
	},
	"parent":      func(to *budget.Budget, b budget.Budget) { to.Parent = b.Parent },
	"weights":     func(to *budget.Budget, b budget.Budget) { to.Weights = b.Weights },
	"mode":        func(to *budget.Budget, b budget.Budget) { to.Mode = b.Mode },
	"unlimited":   func(to *budget.Budget, b budget.Budget) { to.Unlimited = b.Unlimited },
	"regional":    func(to *budget.Budget, b budget.Budget) { to.Regional = b.Regional },
	"sharing":     func(to *budget.Budget, b budget.Budget) { to.Sharing = b.Sharing },
	"history":     func(to *budget.Budget, b budget.Budget) { to.History = b.History },
	defaultMetric: func(to *budget.Budget, b budget.Budget) { to.DefaultMetric = b.DefaultMetric },
}

var fieldNames = slices.Sorted(maps.Keys(fields))

// settingsOf returns the settings of a canonical budget, without revisions.
func settingsOf(b budget.Budget) (settings []Setting) {
	for _, l := range b.Limits {
		s := find(settings, limitName(l))
		s.Value.Limits = append(s.Value.Limits, l)
		settings = put(settings, s)
	}
	for _, p := range b.Plans {
		settings = append(settings, Setting{Name: planPrefix + p.Name,
			Value: budget.Budget{Limits: b.Limits, Plans: []budget.Plan{p}}})
	}
	for _, name := range fieldNames {
		s := Setting{Name: name}
		fields[name](&s.Value, b)
		if !s.isNone() {
			settings = append(settings, s)
		}
	}
	return settings
}

// limitName omits the algorithm, so that "requests per minute" means the same in every source.
func limitName(l budget.Limit) string {
	s := budget.Selector{Metric: l.Metric, Per: l.Per, Align: l.Align}
	switch {
	case l.Concurrent():
		s = budget.Selector{Metric: l.Metric, Kind: l.Kind}
	case l.Zone != budget.UTCZone:
		s.Zone = l.Zone
	}
	return limitPrefix + s.String()
}

func (s Setting) isNone() bool { return s.Value.Equal(budget.Budget{}) }

// isMalformed reports whether the setting has an invalid limit, or no value for its name.
func (s Setting) isMalformed() bool {
	isInvalid := func(l budget.Limit) bool { return l.Validate() != nil }
	return slices.ContainsFunc(s.Value.Limits, isInvalid) ||
		!s.isNone() && index(settingsOf(s.Value), s.Name) < 0
}

func (s Setting) isPlan() bool { return strings.HasPrefix(s.Name, planPrefix) }

// isDependent reports whether the limits decide what becomes of the setting.
func (s Setting) isDependent() bool { return s.isPlan() || s.Name == defaultMetric }

// metric returns the metric of a limit, and "" for any other setting.
func (s Setting) metric() string {
	if !strings.HasPrefix(s.Name, limitPrefix) || s.isNone() {
		return ""
	}
	return s.Value.Limits[0].Metric
}

// sameText reports whether two settings of one name say the same.
func (s Setting) sameText(other Setting) bool {
	a, b := s.Value, other.Value
	if !s.isPlan() && !sameLimits(a.Limits, b.Limits) {
		return false
	}
	a.Limits, b.Limits = nil, nil
	return a.Equal(b)
}

// sameLimits ignores what the cluster chooses: see budget.Limit.Adopt.
func sameLimits(a, b []budget.Limit) bool {
	return slices.EqualFunc(a, b, func(l, m budget.Limit) bool {
		l.Lease = m.Lease
		if l.Blocked {
			l.Amount, l.Burst = m.Amount, m.Burst
		}
		return l == m
	})
}

// index returns the position of the named setting, or -1.
func index(settings []Setting, name string) int {
	return slices.IndexFunc(settings, func(s Setting) bool { return s.Name == name })
}

// find returns the named setting, which has no value if it is missing.
func find(settings []Setting, name string) Setting {
	if i := index(settings, name); i >= 0 {
		return settings[i]
	}
	return Setting{Name: name}
}

// put replaces or adds a setting. It modifies the slice.
func put(settings []Setting, s Setting) []Setting {
	if i := index(settings, s.Name); i >= 0 {
		settings[i] = s
		return settings
	}
	return append(settings, s)
}

// differences returns the settings that turn old into next.
func differences(old, next []Setting) (changes []Setting) {
	for _, s := range next {
		if !s.sameText(find(old, s.Name)) {
			changes = append(changes, s)
		}
	}
	for _, s := range old {
		if index(next, s.Name) < 0 {
			changes = append(changes, Setting{Name: s.Name})
		}
	}
	return changes
}

// compose returns the definition that the documents give. If the winning settings do not fit each
// other, the latest edit takes effect, and those that do not fit it lie dormant.
func (set Set) compose(name string) budget.Budget {
	var winners []Setting
	for _, w := range set.winners() {
		winners = append(winners, w.Setting)
	}
	slices.SortFunc(winners, func(a, b Setting) int {
		return cmp.Or(cmp.Compare(a.rank(), b.rank()), cmp.Compare(a.Name, b.Name))
	})
	if b := build(name, winners); b.Validate() == nil {
		return b
	}
	fitting, _ := set.newest()
	isValid := build(name, fitting).Validate() == nil // a converted document may be incomplete
	for _, s := range winners {
		next := put(slices.Clone(fitting), s)
		if fits := build(name, next).Validate() == nil; fits || !isValid {
			fitting, isValid = next, fits
		}
	}
	return build(name, fitting)
}

// rank puts the settings that others depend on first, and removals last.
func (s Setting) rank() int {
	switch {
	case s.isNone():
		return 3
	case s.isDependent():
		return 2
	case s.metric() == "" && s.Name != KeyTemplate:
		return 1
	}
	return 0
}

// build returns the canonical budget with the given settings. Plans follow its limits.
func build(name string, settings []Setting) budget.Budget {
	b := budget.Budget{Name: name}
	for _, s := range settings {
		if copyField := fields[s.Name]; copyField != nil {
			copyField(&b, s.Value)
		} else if !s.isPlan() {
			b.Limits = append(b.Limits, s.Value.Limits...)
		}
	}
	b = b.Canonical()
	for _, s := range settings {
		switch {
		case !s.isPlan() || !b.Keyed:
		case sameLimits(s.Value.Limits, b.Limits):
			b.Plans = append(b.Plans, s.Value.Plans...)
		default:
			b.Plans = append(b.Plans, budget.CarryPlans(s.Value, b)...)
		}
	}
	return b.Canonical()
}

// storedForm returns b as the cluster stores it in place of old.
func storedForm(b, old budget.Budget) budget.Budget { return b.Adopt(old).FitBlocked() }
