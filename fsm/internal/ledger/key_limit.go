package ledger

import (
	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/keys"
)

// This file computes the effective limit of one key. budget.KeySettings has the order of
// precedence.

// ForKey returns the effective limit of a key, which bounds all its grants. The result is valid, so
// a token bucket's Lease may differ from the span of the limit's windows.
func (l *Limit) ForKey(key string) budget.Limit { return l.lower(l.ownLimit(key)) }

// ownLimit is ForKey regardless of a request's amount.
func (l *Limit) ownLimit(key string) budget.Limit {
	settings := l.settings.Effective(key)
	if settings == nil {
		return l.spec
	}
	spec := l.spec
	if plan := l.plans[settings.Plan()]; plan.hasAmount {
		spec = spec.With(plan.amount)
		spec.Blocked = spec.Blocked || l.BlocksAllKeys()
	}
	if o := l.positiveOverride(key, settings); o != nil {
		spec = spec.With(l.resolveOverride(o))
		spec.Blocked = l.blockOverOverrides() != nil
	}
	if spec.Refills() && (spec.Amount != l.spec.Amount || spec.Burst != l.spec.Burst) {
		blocked := spec.Blocked
		spec.Blocked = false // Adopt would restore the limit's amount
		spec = spec.Adopt(l.spec)
		spec.Blocked = blocked
	}
	spec.Blocked = spec.Blocked || l.blocksKey(settings)
	return spec
}

// BlocksAllKeys reports whether the limit's override for all keys is 0. An amount of 0 in the
// budget itself is only the default, which plans and overrides replace.
func (l *Limit) BlocksAllKeys() bool {
	return l.defaultOverride != nil && l.defaultOverride.Amount() == 0
}

// blockOverOverrides returns the override for all keys if it outranks those of single keys, or nil.
func (l *Limit) blockOverOverrides() *keys.Override {
	if l.BlocksAllKeys() && l.ledger.rules.BlocksOutrankOverrides {
		return l.defaultOverride
	}
	return nil
}

// IsKeyBlocked reports whether the key itself is blocked or has an override of 0, as opposed to an
// amount of 0 in the budget or a plan.
func (l *Limit) IsKeyBlocked(key string) bool { return l.blocksKey(l.settings.Effective(key)) }

func (l *Limit) blocksKey(settings *keys.Settings) bool {
	o := l.keyOverride(settings)
	return settings.Block().InForce(l.asOf) || o != nil && o.Amount() == 0
}

// Paced reports whether the effective limit of a key is paced.
func (l *Limit) Paced(key string) bool { return l.spec.Burst > 0 && l.ForKey(key).Paced() }

// Definition returns the limit as the budget defines it, without an override for all keys.
func (l *Limit) Definition() budget.Limit {
	if l.defaultOverride != nil {
		return l.definition
	}
	return l.spec
}

// Lineage returns the number by which overrides refer to the limit. A limit that inherits the
// overrides of an earlier one inherits its lineage.
func (l *Limit) Lineage() uint64 { return l.lineage }

// keyOverride returns a key's override of the limit, or nil.
func (l *Limit) keyOverride(settings *keys.Settings) *keys.Override {
	if o := settings.Override(l.lineage); o.InForce(l.asOf) {
		return o
	}
	return nil
}

// positiveOverride returns the override that sets the amount and burst of a key with the given
// effective settings, or nil. An override of 0 blocks the key, but does not resize it.
func (l *Limit) positiveOverride(key string, settings *keys.Settings) *keys.Override {
	o := settings.Override(l.lineage)
	if o != nil && o.Amount() == 0 {
		o = l.settings.RateOf(key, l.lineage).Override
	}
	if !o.InForce(l.asOf) {
		return nil
	}
	return o
}

// resolveOverride returns an override, which may have been set on an earlier limit, as an amount of
// the limit.
func (l *Limit) resolveOverride(o *keys.Override) budget.LimitAmount {
	return o.Resolve(l.Definition())
}

// mayHaveExpiredOverride reports whether an override of the limit may have ended by t.
func (l *Limit) mayHaveExpiredOverride(t budget.Instant) bool {
	return l.defaultOverride != nil && !l.defaultOverride.InForce(t) ||
		l.settings != nil && l.settings.Expiring() > 0
}

// withoutExpiredOverrides returns a copy of the limit without the overrides that have expired by t.
func (l *Limit) withoutExpiredOverrides(t budget.Instant) *Limit {
	view := *l
	view.asOf, view.edited = t, t
	if l.defaultOverride != nil && !l.defaultOverride.InForce(t) {
		view.defaultOverride = nil
		view.setSpec(l.definition, t)
	}
	return &view
}

// nextOverrideExpiry returns the first instant after t at which an override of key's amount
// expires, or never.
func (l *Limit) nextOverrideExpiry(key string, t budget.Instant) budget.Instant {
	next, own := never, l.settings.Effective(key).Override(l.lineage)
	for _, o := range [...]*keys.Override{l.defaultOverride, own} {
		if o.Until() > t {
			next = min(next, o.Until())
		}
	}
	return next
}

// blockedUntil returns when a key's block is expected to end: never if an operator must clear it,
// and 0 if the key is not blocked. When one override expires, the next one, the plan or the budget
// applies. A block takes effect in budget.Account.Left; the accounts keep refilling meanwhile.
func (l *Limit) blockedUntil(key string) (until budget.Instant) {
	if !l.ForKey(key).Blocked {
		return 0
	}
	settings := l.settings.Effective(key)
	plan := l.plans[settings.Plan()]
	overrides := [...]*keys.Override{settings.Block(), l.blockOverOverrides(),
		settings.Override(l.lineage), l.defaultOverride}
	for _, o := range overrides {
		switch {
		case !o.InForce(max(until, l.asOf)), o == l.defaultOverride && o.Amount() > 0 && plan.hasAmount:
		case o.Amount() > 0:
			return until
		case o.Until() == 0:
			return never
		default:
			until = o.Until()
		}
	}
	if plan.hasAmount && plan.amount.Amount == 0 || !plan.hasAmount && l.Definition().Blocked {
		return never
	}
	return until
}
