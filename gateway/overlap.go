package gateway

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leased-io/leased/internal/wildcard"
)

// CheckOverlap returns an error that matches ErrBudgetMismatch if one request could be charged to a
// budget twice, through two limits or through a limit and a deployment. hierarchy returns the names
// of a budget and its ancestors, as far as they are known.
func (c Config) CheckOverlap(hierarchy func(budget string) []string) error {
	for i, l := range c.Limits {
		others := slices.Clone(c.Limits[i+1:])
		for _, d := range c.Deployments {
			if d.Budget != "" {
				others = append(others, Limit{Budget: d.Budget})
			}
		}
		for _, other := range others {
			for _, shared := range hierarchy(l.Budget) {
				if slices.Contains(hierarchy(other.Budget), shared) && l.overlaps(other) {
					return fmt.Errorf("%w: budgets %q and %q would both charge %q for the same request: "+
						"use only one of them, or give them separate parents", ErrBudgetMismatch,
						l.Budget, other.Budget, shared)
				}
			}
		}
	}
	return nil
}

// overlaps reports whether some model name matches both limits.
func (l Limit) overlaps(other Limit) bool {
	for _, a := range l.Models {
		if slices.ContainsFunc(other.Models, func(b string) bool { return patternsOverlap(a, b) }) {
			return true
		}
	}
	return len(l.Models) == 0 || len(other.Models) == 0
}

func patternsOverlap(a, b string) bool {
	startA, _, wildA := strings.Cut(a, "*")
	startB, _, wildB := strings.Cut(b, "*")
	if !wildA || !wildB {
		return wildcard.Match(a, b) || wildcard.Match(b, a)
	}
	endA, endB := a[strings.LastIndex(a, "*")+1:], b[strings.LastIndex(b, "*")+1:]
	return (strings.HasPrefix(startA, startB) || strings.HasPrefix(startB, startA)) &&
		(strings.HasSuffix(endA, endB) || strings.HasSuffix(endB, endA))
}

// hierarchy returns the names of a budget and its ancestors, as they were read from the cluster.
func (rt *routing) hierarchy(budget string) []string {
	for _, l := range rt.allLimits() {
		if l.Budget == budget {
			return l.labels.Load().hierarchy
		}
	}
	return nil
}
