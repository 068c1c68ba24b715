package budget

import (
	"cmp"
	"slices"
)

// CarryOver returns, for each limit of old, the index of the limit of next that inherits its
// overrides, or -1 if they end. Both budgets are canonical. LimitAmount.Resolve gives the inherited
// amount.
//
// A successor has the same metric. Limits are paired in rounds, each less strict than the one
// before: by period, kind and alignment, by period and kind, by period, by kind, and by metric
// alone. A round pairs two limits only if neither has another candidate. No overrides are inherited
// if the budgets build different keys.
func CarryOver(old, next Budget) []int {
	successors := slices.Repeat([]int{-1}, len(old.Limits))
	if !old.SameKeys(next) {
		return successors
	}
	for _, similar := range [...]func(l, m Limit) bool{
		Limit.duplicates,
		func(l, m Limit) bool { return l.Selector() == m.Selector() },
		func(l, m Limit) bool { return l.Per == m.Per },
		func(l, m Limit) bool { return l.Kind == m.Kind },
		func(Limit, Limit) bool { return true },
	} {
		var pairs [][2]int
		inOld, inNext := make([]int, len(old.Limits)), make([]int, len(next.Limits))
		for i, l := range old.Limits {
			for j, m := range next.Limits {
				if successors[i] < 0 && !slices.Contains(successors, j) && l.Metric == m.Metric &&
					similar(l, m) {
					pairs = append(pairs, [2]int{i, j})
					inOld[i]++
					inNext[j]++
				}
			}
		}
		for _, p := range pairs {
			if inOld[p[0]] == 1 && inNext[p[1]] == 1 {
				successors[p[0]] = p[1]
			}
		}
	}
	return successors
}

// KeepsCommonOverride reports whether an override for all keys with an amount stays in force when
// an edit turns the limit old into its successor next. A block always stays. Another override ends
// if the edit changes the amount or the burst, because the newer amount takes precedence. It also
// ends if next is a token bucket that the override does not fit.
func KeepsCommonOverride(old, next Limit, amount Credits) bool {
	if amount == 0 {
		return true
	}
	return old.InForce() == next.InForce() &&
		(old.Burst == next.Burst || old.Refills() != next.Refills()) &&
		(!next.Refills() || next.fits(LimitAmount{Per: old.Per, Kind: old.Kind, Amount: amount}))
}

// fits reports whether the token bucket l can keep its accounts under an override for all keys:
// the override needs the same span, and a rate within MaxFillRatio of the bucket's.
func (l Limit) fits(a LimitAmount) bool {
	want := l.With(a.Resolve(l))
	return want.Adopt(l) == want &&
		want.Amount <= l.Amount*MaxFillRatio && l.Amount <= want.Amount*MaxFillRatio
}

// Pair returns, for each limit of old, the index of the limit of next that takes over its accounts,
// or -1. The limits are canonical, and a successor has the same metric.
//
// Equal limits are paired first, then those of one period, and then the rest by descending period.
// A concurrency limit is paired with another kind only if nothing else is left.
func Pair(old, next []Limit) []int {
	successors := slices.Repeat([]int{-1}, len(old))
	for _, similar := range [...]func(l, m Limit) bool{
		func(l, m Limit) bool { return l.ID() == m.ID() },
		func(l, m Limit) bool { return l.Per == m.Per && l.Concurrent() == m.Concurrent() },
		func(l, m Limit) bool { return l.Concurrent() == m.Concurrent() },
		func(Limit, Limit) bool { return true },
	} {
		for _, i := range byDescendingPeriod(old) {
			for _, j := range byDescendingPeriod(next) {
				if successors[i] < 0 && !slices.Contains(successors, j) &&
					old[i].Metric == next[j].Metric && similar(old[i], next[j]) {
					successors[i] = j
				}
			}
		}
	}
	return successors
}

// byDescendingPeriod puts a window before the token bucket that enforces its burst.
func byDescendingPeriod(limits []Limit) []int {
	indexes := make([]int, len(limits))
	for i := range indexes {
		indexes[i] = i
	}
	burst := func(i int) Credits { return limits[i].Burst } // 0 unless it is a token bucket
	slices.SortStableFunc(indexes, func(i, j int) int {
		return cmp.Or(cmp.Compare(limits[j].Per, limits[i].Per), cmp.Compare(burst(i), burst(j)))
	})
	return indexes
}
