package ledger

import (
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease/parts"
)

// partsPollInterval is the longest retry time that depends on future asks for parts.
const partsPollInterval = time.Second

// partsLoad caches what parts take from a limit, so that a grant scans no table. It is immutable.
type partsLoad struct {
	parts.Load
	rates []budget.Pace // Load.Rates for a token bucket with the limit's rate and no rate history
}

// updateLoad recomputes Limit.load, after a change of the limit or of a table that it counts.
func (l *Limit) updateLoad() { l.load = l.newLoad() }

// nextLoadChange returns the first instant after t at which parts take less from an account.
func (l *Limit) nextLoadChange(t budget.Instant) budget.Instant {
	if l.load == nil {
		return never
	}
	if l.spec.Kind != budget.KindWindow {
		return l.load.At(t).Until
	}
	until := l.load.At(t).Until // a window has the load of its first instant
	if t < l.windowEnd() {
		until = l.loadAt(t).Until
	}
	if until == never {
		return never
	}
	return l.nextWindowFrom(until)
}

func (l *Limit) newLoad() *partsLoad {
	inherited := l.inheritedParts()
	if l.parts.IsZero() && len(inherited) == 0 {
		return nil
	}
	load := &partsLoad{Load: parts.NewLoad(l.spec, l.parts, inherited)}
	if l.spec.Refills() {
		load.rates = load.Rates(l.spec, nil)
	}
	return load
}

// inheritsParts reports whether l counts the parts of another limit of its budget (P5 Edit). Parts
// belong to the account without a key.
func (l *Limit) inheritsParts(old *Limit) bool {
	return old.retirement != nil && old.retirement.lastSerial < l.serial &&
		old.spec.Metric == l.spec.Metric && !old.parts.IsZero() &&
		(!l.keyspec.keyed || !l.matchesByName())
}

// inheritedParts returns the tables of the retired limits whose parts l counts.
func (l *Limit) inheritedParts() (tables []parts.Table) {
	for _, old := range l.ledger.withParts[l.budget] {
		if l.inheritsParts(old) {
			tables = append(tables, old.parts)
		}
	}
	return tables
}

// inheritedPartsExpireAt returns when the parts of retired limits stop affecting l, or 0.
func (l *Limit) inheritedPartsExpireAt() budget.Instant {
	switch {
	case l.load == nil || l.load.InheritedUntil() == 0:
		return 0
	case l.spec.TrailingWindows() > 0:
		return l.load.InheritedUntil()
	}
	return l.chargeExpiresAt(l.load.InheritedUntil(), l.now())
}

// partsCharged returns what parts take from each account at t.
func (l *Limit) partsCharged(t budget.Instant) budget.Credits {
	if l.load == nil {
		return 0
	}
	return l.loadAt(t).Charged
}

// loadAt returns the step of a load that is not nil at t, which is in the current window.
func (l *Limit) loadAt(t budget.Instant) parts.LoadStep {
	if l.spec.Independent() || l.spec.FirstHit {
		t = l.windowStart()
	}
	return l.load.At(t)
}

// PartsAt returns what parts, including those of retired limits, will take from each account at t.
func (l *Limit) PartsAt(t budget.Instant) budget.Credits {
	if l.load == nil {
		return 0
	}
	t = max(t, l.now())
	return l.fastViewAt(t).partsCharged(t)
}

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

// unfilledBuckets returns the first accounts of window w: those that a roll with keep past windows
// would drop although parts have kept them from filling. It changes nothing, and may return nil.
func (l *Limit) unfilledBuckets(w budget.Window, keep int) (carried *table) {
	if l.load == nil || !l.spec.Refills() {
		return nil
	}
	start := l.endOf(w - 1)
	for age, tbl := range l.tables() {
		if w-l.window+budget.Window(age) <= budget.Window(keep) {
			continue
		}
		for key, stored := range tbl.all() {
			a, unused := l.advanceAccount(key, stored, age, start), l.advanceAccount(key, nil, 0, start)
			if l.keyspec.keyed && a.Tokens == unused.Tokens && a.Parts == unused.Parts {
				continue
			}
			if carried == nil {
				carried = l.newTable()
			}
			carried.put(key, budget.Account{Tokens: a.Tokens, Parts: a.Parts, At: a.At, Peak: a.Peak,
				Size: a.Size})
		}
	}
	return carried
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

// pollForParts shortens a retry time that depends on whether parts are renewed or released, and
// reports whether it does.
func (l *Limit) pollForParts(at, now budget.Instant) (_ budget.Instant, guess bool) {
	if l.load == nil || l.Closed() || !l.load.Uncertain(now, at) {
		return at, false
	}
	return min(at, now.Add(partsPollInterval)), true
}

// cutoffWithParts returns the instant up to which the rate history may be dropped: cutoff, or 0 if
// inherited parts may since have kept a bucket without an account from filling.
func (l *Limit) cutoffWithParts(cutoff budget.Instant) budget.Instant {
	if l.load != nil && cutoff < l.load.InheritedUntil() {
		return 0
	}
	return cutoff
}
