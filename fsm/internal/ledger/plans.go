package ledger

import (
	"maps"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
)

// planLimit is one plan's setting for one limit.
type planLimit struct {
	// hasAmount is true if the plan has an amount of the limit. Otherwise amount is zero.
	hasAmount bool
	amount    budget.LimitAmount
	// rateHistory has the earlier rates of the plan's token buckets. It is immutable.
	rateHistory []budget.Pace
}

// planAmounts returns the amounts of limit i in the plans that have one. The budget must have no
// overrides.
func planAmounts(b budget.Budget, i int) (plans map[string]planLimit) {
	for _, plan := range b.Plans {
		for _, a := range plan.Limits {
			if l := b.Limits[i]; a.Selector() == l.ExactSelector(b.Limits) {
				if plans == nil {
					plans = map[string]planLimit{}
				}
				plans[plan.Name] = planLimit{hasAmount: true, amount: a.Resolve(l)}
			}
		}
	}
	return plans
}

// nextPlans returns the limit's plans for the time after an edit at t, in which it is limit i of b.
// The limit has not changed yet. A removed plan keeps its rate history while it has keys.
func (l *Limit) nextPlans(b budget.Budget, i int, t budget.Instant) map[string]planLimit {
	plans := planAmounts(b, i)
	if l.table != nil {
		return plans
	}
	var names []string
	for _, plan := range b.Plans {
		names = append(names, plan.Name)
	}
	for name := range l.plans { // the order does not affect the result
		if _, ok := b.Plan(name); !ok && l.settings.Assigned(name) > 0 {
			names = append(names, name)
		}
	}
	for _, name := range names {
		old, next := l.plans[name], plans[name]
		next.rateHistory = old.rateHistory
		if l.spec.Refills() && (old.amount.Amount != next.amount.Amount ||
			old.amount.Burst != next.amount.Burst) {
			prev := l.spec
			if old.amount.Amount > 0 {
				prev = prev.With(old.amount)
			}
			next.rateHistory = appendRate(prev, l.planRateHistory(name), t, l.ledger.rules)
		}
		if l.ledger.rules.BucketRepairs { // planRateHistory may have added the limit's history
			next.rateHistory = trimRates(next.rateHistory)
		}
		if len(next.rateHistory) > 0 {
			if plans == nil {
				plans = map[string]planLimit{}
			}
			plans[name] = next
		}
	}
	return plans
}

// setPlans installs the limit's plans. It returns for how long leases that were granted
// under other amounts may be outstanding.
func (l *Limit) setPlans(plans map[string]planLimit) (leaseTTL time.Duration) {
	names := slices.AppendSeq(slices.Collect(maps.Keys(l.plans)), maps.Keys(plans))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		old, next := l.plans[name], plans[name]
		if old.amount == next.amount {
			continue
		}
		l.recordRate(next.amount)
		l.markEdited()
		leaseTTL = l.ledger.RemainingTTL(l)
		if l.ledger.emit != nil {
			l.ledger.emit(l.planEvent(name, next))
		}
	}
	l.plans = plans
	return leaseTTL
}
