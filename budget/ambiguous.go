package budget

import "slices"

// Ambiguous reports whether several of the canonical limits have a's metric, period and kind. They
// differ only in their alignment or zone, so no plan or override can name one of them.
func (a LimitAmount) Ambiguous(limits []Limit) bool { return a.Selector().ambiguous(limits) }

func (s Selector) ambiguous(limits []Limit) bool {
	matches := 0
	for i := range limits {
		if limits[i].Selector() == s {
			matches++
		}
	}
	return matches > 1
}

// Ambiguous reports whether l, one of the canonical limits, differs from another one only in its
// alignment or zone. Zone then distinguishes them, because a period has only one calendar unit.
func (l Limit) Ambiguous(limits []Limit) bool { return l.Selector().ambiguous(limits) }

// ZoneSuffix returns the suffix that makes l's period a unique label among the canonical limits:
// "@" and the zone if l is aligned and ambiguous, and otherwise "".
func (l Limit) ZoneSuffix(limits []Limit) string {
	if l.Zone == "" || !l.Ambiguous(limits) {
		return ""
	}
	return "@" + l.Zone
}

// SplitAmbiguous returns k without its overrides of ambiguous limits, and those overrides. Only an
// edit before cluster version 8 can have left any. The limits are canonical.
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
