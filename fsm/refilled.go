package fsm

import (
	"time"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
)

// refilledIn returns the value of lease.Denial.Refilled for asks that are denied at t.
func (s *State) refilledIn(at *scope, asks []lease.Ask, t budget.Instant) time.Duration {
	if !s.version.has(featureRefillTime) {
		return 0
	}
	refilled := t + 1 // not 0, which says that it is not known
	for _, a := range asks {
		l, key := at.limit(a.Limit)
		if !l.Refills() {
			continue
		}
		if l = s.limitAt(l, t); l.empty() || len(l.replaced) > 0 { // earlier grants count as well
			return 0
		}
		refilled = max(refilled, l.refilledAt(l.present(key, t), key, l.needOf(key, a)))
	}
	return min(refilled.Sub(t), budget.MaxWait)
}

// refilledAt returns when a bucket has need credits for key, whose account a was advanced to the
// present, if nothing is granted or returned until then. What is leased makes room when the window
// ends.
func (l *limit) refilledAt(a budget.Account, key string, need budget.Credits) budget.Instant {
	if l.offsetsAt(key, a.At) {
		return l.creditedOpensAt(&a, key, need, a.At)
	}
	in, end := l.forKey(key), l.end()
	if at := in.ReadyAt(a, need, end); at < end {
		return at
	}
	return in.ReadyAt(in.Advance(a, l.pacesOf(key), end, end), need, never)
}
