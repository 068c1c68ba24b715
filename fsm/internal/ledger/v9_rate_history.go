package ledger

import (
	"maps"
	"slices"

	"github.com/leased-io/leased/budget"
)

// A token bucket is refilled lazily, so its accounts need the rates that it had since their last
// use. Each budget.Pace in a rate history is a rate and a burst that applied until an
// instant.

// maxRateHistory bounds the length of a rate history.
const maxRateHistory = 16

// appendRate returns a copy of a rate history with the rate of l, which ends at t. If the history
// is full, it merges the oldest two entries.
func appendRate(l budget.Limit, rates []budget.Pace, t budget.Instant, rules Rules) []budget.Pace {
	if n := len(rates); n > 0 && rates[n-1].Until == t { // l applied for a zero duration
		return rates
	}
	rates = append(slices.Clone(rates), budget.Pace{Until: t, Amount: l.Amount, Burst: l.Capacity()})
	if last := &rates[len(rates)-1]; rules.ResizedBuckets {
		last.Largest, last.Slows = l.Capacity(), rules.ConservativeResizes
	}
	if len(rates) > maxRateHistory {
		return mergeOldest(rates)
	}
	return rates
}

// trimRates merges the oldest entries of a rate history until at most maxRateHistory are left.
func trimRates(rates []budget.Pace) []budget.Pace {
	for len(rates) > maxRateHistory {
		rates = mergeOldest(rates)
	}
	return rates
}

// mergeOldest returns a copy of a rate history in which the oldest two entries are merged into one,
// with the lower rate and the smaller burst.
func mergeOldest(rates []budget.Pace) []budget.Pace {
	merged := slices.Clone(rates[1:])
	merged[0].Amount = min(rates[0].Amount, rates[1].Amount)
	merged[0].Burst = min(rates[0].Burst, rates[1].Burst)
	if merged[0].Largest > 0 {
		merged[0].Largest = max(merged[0].Largest, rates[0].Largest, rates[0].Burst)
	}
	merged[0].Merged = rates[len(rates)-1].Slows // the last entry tells the cluster version
	return merged
}

// ratesAfter returns the entries of a rate history that end after t.
func ratesAfter(rates []budget.Pace, t budget.Instant) []budget.Pace {
	for len(rates) > 0 && rates[0].Until <= t {
		rates = rates[1:]
	}
	return rates
}

// slowestSpec returns a token bucket that takes at least as long to fill as l does, and did at each
// earlier rate. It returns other kinds of limits unchanged.
func slowestSpec(l budget.Limit, rates []budget.Pace) budget.Limit {
	if l.Refills() {
		l.Burst = l.Capacity()
	}
	for _, p := range rates {
		l.Amount, l.Burst = min(l.Amount, p.Amount), max(l.Burst, p.Burst)
	}
	return l
}

// repairBuckets restores the invariants of token buckets that cluster version 7 could break. It
// gives no key more credits than it had.
func (ld *Ledger) repairBuckets() {
	for _, l := range ld.limits { // in any order
		l.plans = maps.Clone(l.plans)
		for name, plan := range l.plans { // in any order
			plan.rateHistory = trimRates(plan.rateHistory)
			l.plans[name] = plan
		}
	}
	for id := range ld.offsets.byAccount { // in any order
		if l := ld.limits[id.limit]; l != nil && l.spec.Refills() && l.retirement == nil {
			if a := l.latestAccount(id.key); a != nil {
				a.Tokens = min(a.Tokens, max(0, budget.MaxAmount-a.Charged()))
			}
		}
	}
}
