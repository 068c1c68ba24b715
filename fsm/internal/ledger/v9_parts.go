package ledger

import (
	"github.com/leased-io/leased/budget"
)

// fullBalance returns what key's account has when it counts as reset: all but the parts, which
// their holders keep renewing.
func (l *Limit) fullBalance(key string, t budget.Instant) budget.Credits {
	return max(1, l.ForKey(key).Capacity()-l.partsCharged(t))
}

// ratesWithParts subtracts the load from key's earlier and current rates.
func (l *Limit) ratesWithParts(key string, history []budget.Pace) []budget.Pace {
	if !l.spec.Refills() || len(history) == 0 && l.rates.Fill == 0 {
		return l.load.rates
	}
	return l.load.Rates(l.ForKey(key), history)
}

// availableAtWithParts is availableAt for an open limit with a load. It assumes that no lease of
// parts is renewed or released.
func (l *Limit) availableAtWithParts(
	a *budget.Account, key string, need budget.Credits, t budget.Instant,
) budget.Instant {
	if l.spec.Refills() {
		return l.refilledAtWithParts(*a, key, need)
	}
	left := a.Left(l.ForKey(key), l.ordinaryCharges(a, key, t))
	from := t
	for step := l.loadAt(t); ; step = l.load.At(step.Until) {
		at, end, total := never, step.Until, need+step.Charged+step.Reserved
		if (l.spec.Independent() || l.spec.FirstHit) && end != never {
			end = l.nextWindowFrom(end)
		}
		if total <= left && from > t {
			at = from
		} else if total <= max(left, l.ForKey(key).Capacity()) || end == never {
			at = max(from, l.availableAtWithoutParts(a, key, total, t))
		}
		if at < end || end == never {
			return at
		}
		from = end
	}
}

// refilledAtWithParts is refilledAt for a token bucket with a load.
func (l *Limit) refilledAtWithParts(
	a budget.Account, key string, need budget.Credits,
) budget.Instant {
	spec, rates, windowEnd := l.ForKey(key), l.effectiveRates(key), l.windowEnd()
	for {
		rate := budget.Pace{Until: never, Amount: spec.Amount, Burst: spec.Capacity()}
		if rates = ratesAfter(rates, a.At); len(rates) > 0 {
			rate = rates[0]
		}
		if a.At < windowEnd {
			rate.Until = min(rate.Until, windowEnd)
		}
		slowed := spec
		slowed.Amount = max(0, rate.Amount)
		at := slowed.ReadyAtCapacity(a, rate.Burst, need+l.load.At(a.At).Reserved, rate.Until)
		if at < rate.Until || rate.Until == never {
			return at
		}
		a = spec.Advance(a, rates, windowEnd, rate.Until)
	}
}
