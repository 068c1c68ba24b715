package keycsv

import (
	"slices"

	"github.com/leased-io/leased/budget"
)

// OmitsLimits reports whether the file has columns for some limits of b, but not for all.
func (f File) OmitsLimits(b budget.Budget) bool {
	return len(f.limits) > 0 && slices.ContainsFunc(b.Limits, func(l budget.Limit) bool {
		return !slices.Contains(f.limits, l.ExactSelector(b.Limits))
	})
}

// Merge returns the settings that a key of b has once its row is imported. The settings and limits
// that the file has no column for stay as they are stored.
func (f File) Merge(b budget.Budget, stored, row budget.KeySettings) budget.KeySettings {
	row.Overrides = slices.Clone(row.Overrides)
	for _, o := range stored.Overrides {
		if !slices.Contains(f.limits, o.Selector()) {
			row.Overrides = append(row.Overrides, o)
		}
	}
	return stored.Merge(row, f.Fields).Canonical(b)
}
