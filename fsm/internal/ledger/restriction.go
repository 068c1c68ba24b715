package ledger

import "github.com/leased-io/leased/budget"

// Restriction is an amount below that of a limit's definition, for a key or for all keys.
type Restriction struct {
	Amount budget.Credits // 0 blocks
	Until  budget.Instant // 0: it does not end
}

// and returns a restriction that is at least as strict as both, at any time.
func (r Restriction) and(other Restriction) Restriction {
	both := Restriction{Amount: min(r.Amount, other.Amount), Until: max(r.Until, other.Until)}
	if r.Until == 0 || other.Until == 0 {
		both.Until = 0
	}
	return both
}

// RestrictionOf returns how a key's own override and plan lower the limit, if they do. The empty
// key stands for the override for all keys.
func (l *Limit) RestrictionOf(key string) (r Restriction, ok bool) {
	add := func(next Restriction) {
		switch {
		case next.Amount >= l.Definition().Amount:
		case ok:
			r = r.and(next)
		default:
			r, ok = next, true
		}
	}
	settings := l.settings.Get(key)
	override := settings.Override(l.lineage)
	if key == "" {
		override = l.defaultOverride
	}
	if override != nil {
		add(Restriction{override.Resolve(l.Definition()).Amount, override.Until()})
	}
	// A plan applies again when an override ends.
	plan := l.plans[settings.Plan()]
	if plan.hasAmount && (override == nil || override.Until() != 0) {
		add(Restriction{Amount: plan.amount.Amount})
	}
	return r, ok
}

// Tighten returns r, made so strict that it lifts nothing if it replaces the override of a key, or
// that for all keys.
func (l *Limit) Tighten(key string, r Restriction) Restriction {
	if own, ok := l.RestrictionOf(key); ok {
		return r.and(own)
	}
	if all, ok := l.RestrictionOf(""); ok {
		r.Amount = min(r.Amount, all.Amount)
	}
	r.Amount = min(r.Amount, l.Definition().Amount)
	return r
}
