package ledger

import "github.com/leased-io/leased/budget"

// A restored token bucket opens when the limit's own bucket has refilled from the end of the lost
// leases. The slower bucket of a plan or key is not full by then, so it counts as drained at that
// end (keyRates.DrainedAt). Resume waives this, and uses the backup's usage instead.
//
// With Rules.DeferredDrain, the accounts of a closed limit therefore hold only that usage. If the
// limit opens without a Resume, each account is drained when it is next used. The drain then
// outlasts edits of the limit, and a limit that is created open inherits it.

// initDrain sets the drain of a new limit. One that is open from the start is drained at the end of
// the lost leases, as long as the slowest bucket that a key may have is not full.
func (l *Limit) initDrain() {
	if !l.ledger.rules.DeferredDrain || !l.spec.Refills() ||
		l.ledger.origin().isResumed(l.budget, l.spec) {
		return
	}
	if l.closedUntil > 0 {
		l.rates.DeferDrain = true
		return
	}
	if l.ledger.origin().waitsBriefly(l.budget) {
		return
	}
	at := l.ledger.origin().chargesExpireAt(l.budget, l.spec).Add(-l.spec.Memory())
	for _, other := range l.ledger.retiredByName[limitName{l.budget, l.spec.Metric}] {
		if other.rates.DrainedAt <= l.now() { // a later one was waived by a Resume
			at = max(at, other.rates.DrainedAt)
		}
	}
	if at > 0 && l.now() < at.Add(l.slowestKeyFill()) {
		l.rates.DrainedAt, l.rates.OpenedAt = at, l.now()
	}
}

// recordDrain keeps the drain of a retiring limit, which may still be closed, for its successors.
func (l *Limit) recordDrain() {
	if l.ledger.rules.DeferredDrain {
		l.rates.DrainedAt = l.drainedAt()
	}
}

// upgradeDrains applies Rules.DeferredDrain to the token buckets of an earlier cluster version.
func (ld *Ledger) upgradeDrains() {
	for _, l := range ld.limits { // in any order
		if l.retirement == nil && l.spec.Refills() {
			l.rates.DeferDrain, l.rates.OpenedAt = l.closedUntil > 0, l.rates.DrainedAt
		}
	}
}

// drainedAt returns keyRates.DrainedAt, also while the limit is still closed.
func (l *Limit) drainedAt() budget.Instant {
	if l.closedUntil > 0 && l.rates.Fill > 0 && !l.ledger.origin().waitsBriefly(l.budget) {
		return max(0, l.closedUntil.Add(-l.spec.Memory()))
	}
	return l.rates.DrainedAt
}

// ratesAfterOpening returns Limit.rates for a limit that has just entered a window in which it
// grants.
func (l *Limit) ratesAfterOpening() keyRates {
	r := l.rates
	r.DrainedAt, r.DeferDrain = l.drainedAt(), false
	if l.rates.DeferDrain && r.DrainedAt > 0 {
		r.OpenedAt = l.windowStart()
	}
	return r
}

// missedDrain reports whether an account was last used while the limit deferred the drain.
func (l *Limit) missedDrain(a *budget.Account) bool { return a.At < l.rates.OpenedAt }
