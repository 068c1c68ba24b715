package ledger

import (
	"slices"

	"github.com/leased-io/leased/budget"
)

// Without Rules.NamedAccounts, a change of the key template makes every key count the charges of
// all earlier keys: the shared charges. A holder that returns or shortens one of them cannot visit
// every offset that cancels it.
// So with Rules.RekeyedCredits an offset records the shared charges when it is stored, and is
// corrected for the difference when it is read. The trace has no event for this correction.

// sharedCharges returns the shared charges of a limit with keys, by the instants that its offsets
// use. A token bucket includes those that have ended, since its accounts may not be advanced that
// far. The offset of a limit without keys is corrected at once: see creditedAccounts.
func (l *Limit) sharedCharges() (shared budget.Charges) {
	if !l.ledger.rules.RekeyedCredits || !l.keyspec.keyed {
		return shared
	}
	for _, c := range l.mergeInherited(func(p predecessor) []budget.Out {
		if !p.templateChanged {
			return nil
		}
		return p.charges("")
	}) {
		switch {
		case l.spec.Refills() && c.Until <= 0: // restored usage, which ended before any account began
		case l.spec.Refills():
			shared.Add(c.Until, c.N)
		case c.Until <= l.lookbackStart(l.now()):
		case l.spec.Independent():
			shared.Add(never, c.N)
		default:
			shared.Add(l.chargeExpiresAt(c.Until, l.now()), c.N)
		}
	}
	return shared
}

// correctedFor returns the offset as it is after the shared charges have changed from o.Shared to
// shared. Like correctOffset, it favours the key: a return reduces uncancelled charges first, and
// of the charges that have left an instant, the cancelled ones are assumed to have moved.
func (o *offset) correctedFor(shared budget.Charges) *offset {
	if slices.Equal(o.Shared.List, shared.List) {
		return o
	}
	next := *o
	next.Cancelled, next.Uncancelled = o.Cancelled.Clone(), o.Uncancelled.Clone()
	next.Shared = shared
	var instants []budget.Instant
	for _, c := range slices.Concat(o.Shared.List, shared.List) {
		instants = append(instants, c.Until)
	}
	slices.Sort(instants)
	// Cancelled and uncancelled have left a later instant, and may have moved to an earlier one.
	// Postponed has come from an earlier instant, because an account merges its settled charges.
	var cancelled, uncancelled, postponed budget.Credits
	for _, until := range slices.Backward(slices.Compact(instants)) {
		added := shared.At(until) - o.Shared.At(until)
		if added > 0 {
			added -= addUpTo(&next.Cancelled, until, added, &cancelled)
			postponed += added - addUpTo(&next.Uncancelled, until, added, &uncancelled)
			continue
		}
		removed := max(0, -added-postponed)
		postponed = max(0, postponed+added)
		removed -= removeUpTo(&next.Uncancelled, until, removed, &uncancelled)
		removeUpTo(&next.Cancelled, until, removed, &cancelled)
	}
	return &next
}

// addUpTo moves up to n credits from a pool to an instant of c, and returns how many.
func addUpTo(
	c *budget.Charges, until budget.Instant, n budget.Credits, pool *budget.Credits,
) budget.Credits {
	if n = min(n, *pool); n > 0 {
		c.Add(until, n)
		*pool -= n
	}
	return n
}

// removeUpTo moves up to n credits from an instant of c to a pool, and returns how many.
func removeUpTo(
	c *budget.Charges, until budget.Instant, n budget.Credits, pool *budget.Credits,
) budget.Credits {
	if n = min(n, c.At(until)); c.Remove(until, n) {
		*pool += n
	}
	return n
}
