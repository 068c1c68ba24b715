package budget

import "slices"

// Ambiguous reports whether a lacks the zone that it needs to select one of the canonical limits.
// Only releases up to 0.5.0 report such an override, which an edit before version 8 has left.
func (a LimitAmount) Ambiguous(limits []Limit) bool {
	return slices.ContainsFunc(limits,
		func(l Limit) bool { return l.Selector() == a.Selector() && l.Ambiguous(limits) })
}

// Ambiguous reports whether l differs from one of the limits only in its
// alignment or zone. Zone then distinguishes them, because a period has only one calendar unit.
func (l Limit) Ambiguous(limits []Limit) bool {
	return slices.ContainsFunc(limits, func(m Limit) bool {
		if m.Metric != l.Metric || m == l {
			return false
		}
		l, m := l.canonical(), m.canonical()
		return m.Selector() == l.Selector() && m.Zone != l.Zone
	})
}

// ZoneSuffix returns the suffix that makes l's period a unique label among the canonical limits:
// "@" and the zone if l is aligned and ambiguous, and otherwise "".
func (l Limit) ZoneSuffix(limits []Limit) string {
	if l.Zone == "" || !l.Ambiguous(limits) {
		return ""
	}
	return "@" + l.Zone
}

// SplitAmbiguous returns k without its Ambiguous overrides, and those overrides.
func (k KeySettings) SplitAmbiguous(limits []Limit) (rest KeySettings, ambiguous []KeyOverride) {
	if !slices.ContainsFunc(k.Overrides, func(o KeyOverride) bool { return o.Ambiguous(limits) }) {
		return k, nil
	}
	rest = k
	rest.Overrides = nil
	for _, o := range k.Overrides {
		if o.Ambiguous(limits) {
			ambiguous = append(ambiguous, o)
		} else {
			rest.Overrides = append(rest.Overrides, o)
		}
	}
	return rest, ambiguous
}
