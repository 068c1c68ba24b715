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
