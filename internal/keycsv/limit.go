package keycsv

import (
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/errtext"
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

// FindLimit returns a zero amount for the one limit of b that s selects. It fails for a limit that
// can have no plan or override.
func FindLimit(b budget.Budget, s budget.Selector) (budget.LimitAmount, error) {
	found, err := s.Select(b.Limits)
	if err != nil {
		return budget.LimitAmount{}, err
	}
	if !slices.ContainsFunc(found, func(i int) bool { return !b.Limits[i].Ambiguous(b.Limits) }) {
		return budget.LimitAmount{}, errtext.Indistinguishable(s, b.Limits[found[0]], b.Limits)
	}
	i, err := s.Find(b.Limits)
	if err != nil {
		return budget.LimitAmount{}, err
	}
	return budget.LimitAmount{}.Resolve(b.Limits[i]), nil
}
