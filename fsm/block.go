package fsm

import "github.com/leased-io/leased/core/budget"

// A blocked limit grants nothing, for everybody or for one key. That is a state of its own, and no
// amount: the accounts go on as if they were not asked. budget.Account.Left is the place where it
// takes effect, and an override with an amount of 0 is what blocks for a time or until it is
// cleared.

// blockedUntil returns when a key is blocked no more, as far as is known: never, if somebody has to
// clear it, and 0 if it is not blocked. Where one override ends, the next one or the budget
// decides.
func (l *limit) blockedUntil(key string) (until budget.Instant) {
	if !l.forKey(key).Blocked {
		return 0
	}
	for _, of := range [...]string{key, ""} {
		switch o := l.overrides[of]; {
		case o == nil || o.until != 0 && o.until <= until:
		case o.amount > 0:
			return until
		case o.until == 0:
			return never
		default:
			until = o.until
		}
	}
	if l.asPut().Blocked {
		return never
	}
	return until
}
