package cost

import "github.com/leased-io/leased/budget"

// Mixed reports whether some levels are in shadow mode, and others are enforced.
func (l *Layout) Mixed() bool { return l.mixed }

// IsShadow reports whether a limit of a mixed hierarchy rejects no request.
func (l *Layout) IsShadow(limit int) bool {
	if !l.mixed {
		return false
	}
	level, _ := l.levels.Of(limit)
	return level.Shadow && !l.limits[limit].KeyBlocked
}

// DropShadow sets a resolved cost to 0 for each shadow limit, and reports whether that changed it.
func (l *Layout) DropShadow(cost []budget.Credits) (changed bool) {
	for i, n := range cost {
		if n > 0 && l.IsShadow(i) {
			cost[i], changed = 0, true
		}
	}
	return changed
}

// ShadowPart appends a resolved cost to dst, with 0 for each enforced limit.
func (l *Layout) ShadowPart(dst, cost []budget.Credits) []budget.Credits {
	for i, n := range cost {
		if !l.IsShadow(i) {
			n = 0
		}
		dst = append(dst, n)
	}
	return dst
}
