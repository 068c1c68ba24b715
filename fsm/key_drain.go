package fsm

import "github.com/leased-io/leased/core/budget"

// A restored token bucket opens when the limit's own bucket has refilled from the end of the lost
// leases. The slower bucket of a plan or key is not full by then, so it counts as drained at that
// end (keyRates.DrainedAt). A Resume waives this, and needs the backup's usage instead.
//
// So from version 8 on, the accounts of a closed limit hold only that usage. The limit grants
// nothing meanwhile. If it opens without a Resume, each account is drained when it is next used.

// deferDrain marks a new token bucket that a Resume may open.
func (s *State) deferDrain(l *limit) {
	l.rates.DeferDrain = s.version.has(featureDeferredDrain) && l.Refills() && l.emptyUntil > 0 &&
		s.origin != nil && !s.origin.Resumed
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
