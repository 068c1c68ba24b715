package budget

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/leased-io/leased/budget/money"
)

// The ranges of the fields of Regional, for FieldError.Allowed.
const (
	AllowedSurvive = "1s..3m, the longest network partition to serve through, such as 2m; " +
		"beyond that, only degraded can keep a limiter serving"
	AllowedRegionalPercent = "1..100, or omit the field for 50"
)

// minRegionalWindow is the shortest fixed window of a regional budget. Leases end with their
// window, so most partitions would outlast those of a shorter one.
const minRegionalWindow = time.Hour

// Why a budget cannot be regional, and the alternatives.
const (
	regionalKeys = "a regional budget cannot have keys, because a region cannot hold credits for " +
		"every key that may appear; instead of regional, route each key to a home region with its " +
		"own cluster, divide the limit between regional clusters, or fail open with degraded"
	regionalParent = "a regional budget cannot have a parent, because the parent's leases would " +
		"expire during a partition; remove parent and divide its limits between its children, or " +
		"remove regional and fail open with degraded"
	regionalStrict = "a regional budget decides locally, but strict mode calls the cluster for " +
		"every request; use mode: leased, or remove regional"
	regionalSharing = "a regional budget cannot have sharing, because only the cluster can " +
		"rebalance tenants; give each tenant its own regional budget, or remove sharing"
	regionalMoney = "a regional budget cannot count money, because requests reserve it in the " +
		"cluster's spend ledger; limit tokens instead, or move money to a separate budget that " +
		"fails open with degraded"
	regionalSlots = "a regional budget cannot limit concurrency, because only the cluster can " +
		"reassign slots; move this limit to a separate budget, where running work keeps its slot " +
		"for about two thirds of per during a partition"
	regionalWindow = "a regional budget cannot have a fixed window shorter than 1h, because only " +
		"the cluster can start the next window; use kind: sliding or kind: bucket, without align"
)

// problems returns the fields of r that are out of range.
func (r Regional) problems() (found []*FieldError) {
	if r.Enabled() && (r.Survive < MinSurvive || r.Survive > MaxSurvive) {
		found = append(found, &FieldError{Field: "regional.survive", Value: FormatPer(r.Survive),
			Allowed: AllowedSurvive})
	}
	if r.Percent < 0 || r.Percent > 100 {
		found = append(found, &FieldError{Field: "regional.percent", Value: strconv.Itoa(r.Percent),
			Allowed: AllowedRegionalPercent})
	}
	return found
}

// regionalProblems returns why b cannot be regional, with the alternatives.
func (b Budget) regionalProblems() (found []*FieldError) {
	if !b.Regional.Enabled() {
		return nil
	}
	reject := func(applies bool, field, value, reason string) {
		if applies {
			found = append(found, &FieldError{Field: field, Value: value, Allowed: reason})
		}
	}
	reject(b.Template != "", "key", Quote(b.Template), regionalKeys)
	reject(b.Keyed && b.Template == "", "keyed", "true", regionalKeys)
	reject(b.Parent != "", "parent", Quote(b.Parent), regionalParent)
	reject(b.Mode == ModeStrict, "mode", Quote(string(b.Mode)), regionalStrict)
	if b.Sharing != nil {
		reject(true, "sharing", "by "+Quote(b.Sharing.By), regionalSharing)
	}
	reject(slices.Contains(b.Unlimited, money.Metric), "unlimited", Quote(money.Metric), regionalMoney)
	reject(slices.ContainsFunc(b.Weights, func(w Weight) bool { return w.Cost == money.Metric }),
		"weights", Quote(money.Metric), regionalMoney)
	regional := canonicalRules(b.Rules).Regional
	for i, l := range b.Limits[:min(len(b.Limits), MaxLimits)] {
		if p := regional.limitProblem(l.canonical()); p != nil {
			reject(true, "limits["+strconv.Itoa(i)+"]"+p.Field, p.Value, p.Allowed)
		}
	}
	return found
}

// limitProblem returns why a regional budget cannot have the canonical limit l, or nil. Field is
// the suffix of the limit's path.
func (r Regional) limitProblem(l Limit) *FieldError {
	isShortWindow := l.Kind == KindWindow && l.Per < minRegionalWindow
	switch {
	case len(l.problems()) > 0: // Budget.Problems reports them
		return nil
	case l.Metric == money.Metric:
		return &FieldError{".metric", Quote(l.Metric), regionalMoney}
	case l.Concurrent():
		return &FieldError{".kind", Quote(string(l.Kind)), regionalSlots}
	case isShortWindow && l.Align != "":
		return &FieldError{".align", Quote(string(l.Align)), regionalWindow}
	case isShortWindow:
		return &FieldError{".per", FormatPer(l.Per), regionalWindow}
	case l.Blocked || !r.UsesParts(l) || r.MaxParts(l) > 0 || len(r.problems()) > 0:
		return nil
	}
	value, remedy := fmt.Sprintf("%d per %s", l.Amount, FormatPer(l.Per)),
		"write the rate as a larger amount with a longer per"
	if l.Amount*Credits(r.Percent) >= 100 {
		value, remedy = fmt.Sprintf("a burst of %d", l.Burst), "raise the burst"
	}
	enough := r
	for enough.MaxParts(l) == 0 { // at 100 percent, it is the limit's capacity
		enough.Percent++
	}
	return &FieldError{"", value, fmt.Sprintf("regional limiters hold whole credits, and %d %% of "+
		"this limit is less than one; %s, or raise regional.percent to %d",
		r.Percent, remedy, enough.Percent)}
}
