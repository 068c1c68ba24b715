package ledger

import (
	"slices"

	"github.com/leased-io/leased/budget"
)

// A limit does not count the charges of one that retires beside it: it has its own for the time
// that both were active. With Rules.NamedAccounts, neither does an equal window that succeeds it,
// as after an edit of the key template or a reverted edit. That window omits only charges that had
// ended when the earlier equal window retired, so the bound for outstanding leases still holds.

// recordOverlaps adds l, which is about to retire, to the limits that retired while it was active.
func (l *Limit) recordOverlaps() {
	if !l.ledger.rules.NamedAccounts || l.spec.Lasts() {
		return
	}
	for _, old := range l.ledger.retiredByName[limitName{l.budget, l.spec.Metric}] {
		if r := old.retirement; l.serial <= r.lastSerial {
			r.outlivedBy = append(slices.Clip(r.outlivedBy), l.serial) // a snapshot may share the slice
		}
	}
}

// omitsUntil returns the latest end of the charges of r that l does not count, or 0.
func (l *Limit) omitsUntil(r *retirement) budget.Instant {
	for _, serial := range r.outlivedBy {
		other := l.ledger.limits[serial]
		if other != nil && other.retirement != nil && l.hasWindowsOf(other) {
			return other.retirement.retiredAt
		}
	}
	return 0
}

// hasWindowsOf reports whether both limits have the same kind of window, period and time zone.
func (l *Limit) hasWindowsOf(other *Limit) bool {
	return l.spec.ID() == other.spec.ID() && l.spec.FirstHit == other.spec.FirstHit
}
