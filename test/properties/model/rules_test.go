package model

import (
	"cmp"
	"math/big"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
)

// This file restates the constants and rules of limits that the model needs. It does not take them
// from the implementation, so that a change of either side fails a test. Paths are below docs/.

const (
	// minFleetFill is the time whose refill the fleet may admit at once, however small the burst
	// is: concepts/guarantees.md.
	minFleetFill = 160 * time.Millisecond
	// One in driftMargin, or 0.5 %, is added to a period for clock drift: concepts/algorithms.md.
	driftMargin = 200
	// maxAlignedLease is the longest lease of a calendar-aligned limit: reference/clocks.md.
	maxAlignedLease = time.Minute
	// regionalReportInterval is how soon a connected regional limiter reports what it has spent:
	// reference/usage-history.md.
	regionalReportInterval = 15 * time.Second
	// agentLifetime is how long an agent counts as running after it last reached the cluster:
	// reference/agent-behavior.md. It does so once per agentReportInterval.
	agentLifetime       = 8 * time.Second
	agentReportInterval = 2 * time.Second
	// spendSilenceTimeout is the silence of a gateway after which the leader logs an estimate of
	// its spend: reference/llm-charges.md.
	spendSilenceTimeout = 4 * time.Second
	// moneyMetric is the metric of prices: guides/usage.md.
	moneyMetric = "microdollars"
)

// earliestCalendarDate is the earliest wall clock reading from which a cluster sets its calendar.
var earliestCalendarDate = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

func isBucket(l budget.Limit) bool { return l.Kind == budget.KindBucket }

func isSlots(l budget.Limit) bool { return l.Kind == budget.KindSlots }

// isWindow reports whether l is a fixed or a sliding window.
func isWindow(l budget.Limit) bool { return !isBucket(l) && !isSlots(l) }

func (l *limit) isBucket() bool { return isBucket(l.Limit) }

func (l *limit) isSlots() bool { return isSlots(l.Limit) }

// amountInForce returns the amount as a budget file states it, which is 0 for a blocked limit.
func amountInForce(l budget.Limit) budget.Credits {
	if l.Blocked {
		return 0
	}
	return l.Amount
}

// maxCost returns the largest cost that the limit can admit.
func (l *limit) maxCost() budget.Credits { return cmp.Or(l.Burst, l.Amount) }

// withDriftMargin returns the time in which a token bucket of this period refills its amount.
func withDriftMargin(per time.Duration) time.Duration {
	return per + (per+driftMargin-1)/driftMargin
}

// capacity returns the size of the cluster's token bucket: the burst, or else the smallest size
// that takes minFleetFill to fill.
func (s setting) capacity() budget.Credits {
	if s.amount == 0 {
		return s.burst
	}
	refill := new(big.Int).Mul(big.NewInt(int64(s.amount)), big.NewInt(int64(minFleetFill-1)))
	refill.Div(refill, big.NewInt(int64(withDriftMargin(s.per))))
	return max(s.burst, budget.Credits(refill.Int64()+1))
}

// capacity returns the capacity of a token bucket without plans and overrides.
func (l *limit) capacity() budget.Credits {
	return setting{amount: l.Amount, burst: l.Burst, per: l.Per}.capacity()
}

// hasTimedLeases reports whether leases end after a duration, and not with a common window.
func (l *limit) hasTimedLeases() bool {
	return l.isBucket() || l.Kind == budget.KindSliding || l.FirstHit
}

// maxLeaseTTL returns the longest lease that a limiter requests: a token bucket's fill time, and
// otherwise the period.
func (l *limit) maxLeaseTTL() time.Duration {
	if !l.isBucket() {
		return l.Per
	}
	fill := float64(withDriftMargin(l.Per)) * float64(l.capacity()) / float64(l.Amount)
	return time.Duration(fill) + 1
}

// longestTimedLease is maxLeaseTTL with the rounding of expiries, or 0 without timed leases.
func (l *limit) longestTimedLease() time.Duration {
	const rounding = 256 // an expiry is late by at most one part in so many
	if !l.hasTimedLeases() {
		return 0
	}
	return l.maxLeaseTTL() + l.maxLeaseTTL()/rounding
}

// similarities are the ever weaker criteria by which an edit pairs old and new limits of a metric.
var similarities = []func(l, m budget.Limit) bool{
	func(l, m budget.Limit) bool {
		return l.Per == m.Per && l.Kind == m.Kind && l.Align == m.Align && l.Zone == m.Zone
	},
	func(l, m budget.Limit) bool { return l.Per == m.Per && l.Kind == m.Kind },
	func(l, m budget.Limit) bool { return l.Per == m.Per },
	func(l, m budget.Limit) bool { return l.Kind == m.Kind },
	func(_, _ budget.Limit) bool { return true },
}

// pairLimits returns, for each old limit, the index of its successor in next, or -1. Two limits are
// paired by the first criterion under which neither has another unpaired candidate.
func pairLimits(old, next []budget.Limit) []int {
	paired := slices.Repeat([]int{-1}, len(old))
	for _, similar := range similarities {
		candidates, rivals := make([][]int, len(old)), make([]int, len(next))
		for i, l := range old {
			for j, m := range next {
				unpaired := paired[i] < 0 && !slices.Contains(paired, j)
				if unpaired && l.Metric == m.Metric && similar(l, m) {
					candidates[i] = append(candidates[i], j)
					rivals[j]++
				}
			}
		}
		for i, c := range candidates {
			if len(c) == 1 && rivals[c[0]] == 1 {
				paired[i] = c[0]
			}
		}
	}
	return paired
}

// successors returns, for each limit of old, the index of the limit of next that inherits its
// overrides, or -1. None does if the budget gains or loses its keys.
func successors(old, next budget.Budget) []int {
	if old.Keyed != next.Keyed {
		return pairLimits(old.Limits, nil)
	}
	return pairLimits(old.Limits, next.Limits)
}

// carryPlans returns the plans of old after an edit to the limits of next. Each amount moves to its
// limit's successor, or is dropped.
func carryPlans(old, next budget.Budget) (plans []budget.Plan) {
	if !next.Keyed {
		return nil
	}
	paired := pairLimits(old.Limits, next.Limits)
	for _, p := range old.Plans {
		plan := budget.Plan{Name: p.Name}
		for _, a := range p.Limits {
			i, err := a.Find(old.Limits)
			if err != nil || paired[i] < 0 {
				continue
			}
			scaled := a.ResolveAmong(next.Limits[paired[i]], next.Limits)
			if a.Burst == 0 {
				scaled.Burst = 0
			}
			plan.Limits = append(plan.Limits, scaled)
		}
		plans = append(plans, plan)
	}
	return plans
}
