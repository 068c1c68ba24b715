package keycsv

import (
	"slices"

	"github.com/leased-io/leased/budget"
)

// LimitName returns the name of the column for limit i of b: its metric if that is unique, and
// otherwise its short name.
func LimitName(b budget.Budget, i int) string {
	l := b.Limits[i]
	_, err := budget.Selector{Metric: l.Metric}.Find(b.Limits)
	if err != nil || slices.Contains([]string{columnKey, columnPlan, columnBlocked}, l.Metric) {
		return l.ShortName(b.Limits)
	}
	return l.Metric
}

// FindLimit returns a zero amount for the one limit of b that s selects.
func FindLimit(b budget.Budget, s budget.Selector) (budget.LimitAmount, error) {
	i, err := s.Find(b.Limits)
	if err != nil {
		return budget.LimitAmount{}, err
	}
	return budget.LimitAmount{}.ResolveAmong(b.Limits[i], b.Limits), nil
}
