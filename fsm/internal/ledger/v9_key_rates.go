package ledger

import (
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/keys"
)

// Plans and keys may give a token bucket their own rates. When one key's settings change, its
// account is refilled up to that instant, and needs no history. When a plan changes, the plan
// records its earlier rate, and no account is touched (ADR 0037). So does a network: see
// v9_network_rates.go.

// maxKeyPastWindows bounds the windows that a bucket keeps for its slowest key. The limit's own
// bucket fills in at most 64 windows. The rest allows for rounding.
const maxKeyPastWindows = 65*budget.MaxFillRatio + 2

// keyRates is the state that a token bucket needs for plans and keys with their own rates.
type keyRates struct {
	// Fill is at least the time in which the bucket of any plan or key has ever filled. An idle
	// account is kept for that long, because a key without an account has a full bucket.
	Fill time.Duration `cbor:"1,keyasint,omitempty"`
	// DrainedAt is when the last leases of a lost cluster or limit ended, or 0. The limit opened when
	// its own bucket had refilled from then on. Slower buckets were not full yet.
	DrainedAt budget.Instant `cbor:"2,keyasint,omitempty"`
	// DeferDrain is set while the accounts of a closed limit ignore DrainedAt, and OpenedAt is when
	// a limit with a DrainedAt opened: see bucket_drain.go. Both are zero before version 8.
	DeferDrain bool           `cbor:"3,keyasint,omitempty"`
	OpenedAt   budget.Instant `cbor:"4,keyasint,omitempty"`
	// MinPast is the most windows in which the limit's own bucket has filled before a change. An idle
	// account is kept for that long, because it may have an excess. It is 0 before version 9.
	MinPast int `cbor:"5,keyasint,omitempty"`
}

// recordRate records that a plan or key has the amount a.
func (l *Limit) recordRate(a budget.LimitAmount) {
	if l.spec.Refills() && a.Amount > 0 {
		l.rates.Fill = max(l.rates.Fill, min(l.spec.With(a).Memory(), budget.MaxPer))
	}
}

// slowestKeyFill bounds the time in which the bucket of a plan or key may fill.
func (l *Limit) slowestKeyFill() time.Duration {
	return min(l.spec.Memory()*budget.MaxFillRatio, budget.MaxPer)
}

// retention returns how long the charges of a window count after it ends, for any key.
func (l *Limit) retention() time.Duration {
	return max(slowestSpec(l.spec, l.rateHistory).Memory(), l.rates.Fill)
}

// keyPastWindows returns the number of windows in which the slowest bucket of a plan or key fills.
func (l *Limit) keyPastWindows() int {
	if l.rates.Fill == 0 {
		return 0
	}
	return min(int(l.rates.Fill/l.spec.Span())+2, maxKeyPastWindows)
}

// keyRateHistory returns the earlier rates and sizes of key's bucket, oldest first.
func (l *Limit) keyRateHistory(key string) (rates []budget.Pace) {
	settings := l.settings.Effective(key)
	if l.networks != nil {
		rates = l.networks.history(l.settings.RateOf(key, l.lineage))
	}
	if settings == nil && rates == nil {
		return l.rateHistory
	}
	if l.positiveOverride(key, settings) == nil {
		rates = continueRates(rates, l.planRateHistory(settings.Plan()))
	}
	if at := l.drainedAt(); at > 0 && !l.rates.DeferDrain {
		// Before version 8, a key loses its drain once the limit fills as slowly as the key does.
		if spec := l.ForKey(key); l.rates.OpenedAt > 0 || spec.Memory() > l.spec.Memory() {
			rates = append([]budget.Pace{{Until: at, Amount: spec.Amount}}, ratesAfter(rates, at)...)
		}
	}
	return rates
}

// planRateHistory returns the earlier rates of a plan's keys. While a plan has no rate of its own,
// its keys follow the limit's changes.
func (l *Limit) planRateHistory(name string) []budget.Pace {
	plan := l.plans[name]
	if plan.amount.Amount > 0 {
		return plan.rateHistory
	}
	return continueRates(plan.rateHistory, l.rateHistory)
}

// continueRates returns a rate history, followed by those entries of another that end later.
func continueRates(rates, later []budget.Pace) []budget.Pace {
	if len(rates) == 0 {
		return later
	}
	return append(slices.Clip(rates), ratesAfter(later, rates[len(rates)-1].Until)...)
}

func (ld *Ledger) changeKeyV9(name, key string, old, next *keys.Settings, store func()) {
	var buckets [budget.MaxLimits]*budget.Account
	var baselines [budget.MaxLimits]baseline
	var specs [budget.MaxLimits]budget.Limit
	limits := ld.byBudget[name]
	for i, l := range limits {
		if buckets[i] = l.beginRateChange(key, old, next, ld.now); buckets[i] != nil {
			baselines[i], specs[i] = l.baselineAt(key, ld.now), l.ForKey(key)
		}
	}
	store()
	for i, l := range limits {
		if a := buckets[i]; a != nil {
			if ld.rules.ResizedBuckets {
				l.resizeForKey(key, a, specs[i])
				baselines[i].Tokens += max(0, a.Size.Burst-specs[i].Capacity())
			} else {
				a.Tokens = min(a.Tokens, max(0, l.ForKey(key).Capacity()-a.Charged()))
			}
			l.preserveBaseline(key, baselines[i])
		}
	}
}

// beginRateChange refills key's bucket up to t at the rate of its old settings, if the next ones
// may give it another rate. It returns the account, or nil if there is nothing to do.
func (l *Limit) beginRateChange(
	key string, old, next *keys.Settings, t budget.Instant,
) *budget.Account {
	if !l.spec.Refills() {
		return nil
	}
	if o := next.Rate(l.lineage).Override; o == old.Rate(l.lineage).Override &&
		old.Plan() == next.Plan() {
		return nil
	} else if o != nil {
		l.recordRate(l.resolveOverride(o))
	}
	if l.locate(key).table != nil {
		return l.writableAccount(key, t)
	}
	if l.ledger.rules.InheritedRates && l.ledger.accounts < l.ledger.maxAccounts() &&
		l.refillsInherited(key, t) {
		return l.ensureBucket(key)
	}
	return nil
}

// refillsInherited reports whether key's bucket, which has no account, lacks tokens at t because of
// its own usage of a retired limit. Without an account, that usage would be taken from the earlier
// bursts of its next plan, and refilled at rates that the key never had. Shared charges do not
// count, or every key that is assigned a plan would take up an account.
func (l *Limit) refillsInherited(key string, t budget.Instant) bool {
	return slices.ContainsFunc(l.predecessors, func(p predecessor) bool {
		return !p.templateChanged && (len(p.charges(key)) > 0 || p.deficit(key).N > 0)
	}) && l.accountAt(key, t).Tokens < l.baselineAt(key, t).Tokens
}

// advanceAtKeyRate is advanceAccount for a token bucket whose keys may have their own rates.
func (l *Limit) advanceAtKeyRate(
	key string, a *budget.Account, age int, t budget.Instant,
) (cur budget.Account) {
	spec := l.ForKey(key)
	cur = l.advanceBucketAt(key, &spec, a, l.spec.End(l.window-budget.Window(age)), t)
	if a != nil && l.missedDrain(a) {
		l.drain(key, &cur)
	}
	cur.Peak = max(cur.Peak, spec.Capacity(), cur.Tokens)
	return cur
}

// specForAccount returns the limit with the burst of key's account a. A retired limit no longer
// knows the settings of keys, so advanceAtKeyRate records the burst in Account.Peak.
func (l *Limit) specForAccount(key string, a *budget.Account) budget.Limit {
	spec := l.ForKey(key)
	if l.retirement != nil && l.rates.Fill > 0 && a.Peak > 0 {
		spec.Amount, spec.Burst = 1, a.Peak // it no longer refills, and a rate could add capacity
	}
	return spec
}
