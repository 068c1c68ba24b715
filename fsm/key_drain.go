package fsm

import "github.com/leased-io/leased/core/budget"

// A restored token bucket opens when the limit's own bucket has refilled from the end of the lost
// leases. The slower bucket of a plan or key is not full by then, so it counts as drained at that
// end (keyRates.DrainedAt). A Resume waives this, and needs the backup's usage instead.
//
// So from version 8 on, the accounts of a closed limit hold only that usage. The limit grants
// nothing meanwhile. If it opens without a Resume, each account is drained when it is next used.
// The drain then outlasts edits of the limit, and a limit that is created open inherits it.

// initDrain sets the drain of a new limit. One that is open from the start is drained at the end of
// the lost leases, as long as the slowest bucket that a key may have is not full.
func (s *State) initDrain(l *limit) {
	if !s.version.has(featureDeferredDrain) || !l.Refills() || s.origin.resumes(l.Limit) {
		return
	}
	if l.emptyUntil > 0 {
		l.rates.DeferDrain = true
		return
	}
	at := s.origin.countsUntil(l.budget, l.Limit).Add(-l.Memory())
	for _, m := range s.retiredAs[tombstone{l.budget, l.Metric}] {
		if m.rates.DrainedAt <= s.t { // a later one was waived by a Resume
			at = max(at, m.rates.DrainedAt)
		}
	}
	if at > 0 && s.t < at.Add(l.slowestKeyFill()) {
		l.rates.DrainedAt, l.rates.OpenedAt = at, s.t
	}
}

// recordDrain keeps the drain of a retiring limit, which may still be closed, for its successors.
func (s *State) recordDrain(l *limit) {
	if s.version.has(featureDeferredDrain) {
		l.rates.DrainedAt = l.drainedAt()
	}
}

// upgradeDrains applies these rules to the token buckets of an earlier cluster version.
func (s *State) upgradeDrains() {
	for _, l := range s.limits { // in any order
		if l.gone == nil && l.Refills() {
			l.rates.DeferDrain, l.rates.OpenedAt = l.emptyUntil > 0, l.rates.DrainedAt
		}
	}
}

// ratesOnceOpen returns limit.rates for a limit that has just entered a window in which it grants.
func (l *limit) ratesOnceOpen() keyRates {
	r := l.rates
	r.DrainedAt, r.DeferDrain = l.drainedAt(), false
	if l.rates.DeferDrain && r.DrainedAt > 0 {
		r.OpenedAt = l.start()
	}
	return r
}

// missedDrain reports whether an account was last used while the limit deferred the drain.
func (l *limit) missedDrain(a *budget.Account) bool { return a.At < l.rates.OpenedAt }

// drain limits key's account to what its bucket has refilled since keyRates.DrainedAt.
func (l *limit) drain(key string, a *budget.Account) {
	most := l.forKey(key).Advance(budget.Account{At: l.rates.DrainedAt}, l.pacesOf(key), 0, a.At)
	if most.Tokens < a.Tokens || most.Tokens == a.Tokens && most.Parts < a.Parts {
		a.Tokens, a.Parts = most.Tokens, most.Parts
	}
}
