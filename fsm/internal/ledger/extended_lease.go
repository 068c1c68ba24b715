package ledger

import (
	"fmt"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// An extended lease of an aligned limit lets a regional limiter outlast a partition. Unlike other
// aligned leases, it may last longer than budget.MaxAlignedLease and span an announced leap. Two
// rules keep it within its window (Calendar.v, Safe_extended):
//
//   - It ends no later than its window does, given the announced leap.
//   - A leap that is announced later takes effect only after the lease has ended.

// Extend lengthens a lease that was just granted toward ttl, if the limit is aligned. The ttl is at
// most budget.MaxRegionalLease.
func (l *Limit) Extend(key string, g *lease.Grant, ls *Lease, ttl time.Duration) {
	if l.spec.Align == "" || l.cal.LeapBy() < 0 { // a rewind may end the window at any time
		return
	}
	until := min(l.now().Add(ttl), l.cal.EarliestInstantOf(l.calendarEnd), l.staleAt())
	if until > l.leaseExpiry(l.now()) {
		g.TTL = until.Sub(l.now())
		l.extendedUntil = max(l.extendedUntil, until)
		if l.table != nil {
			l.writable(key).Renew(l.accountLease(*ls), ls.Amount, until)
			ls.End = until
		}
	}
}

// ExtendedUntil returns the latest expiry of any extended lease, or 0. It scans all limits.
func (ld *Ledger) ExtendedUntil() (until budget.Instant) {
	for _, l := range ld.limits { // in any order
		until = max(until, l.extendedUntil)
	}
	return until
}

// untimedExpiry returns the latest expiry of the leases granted by t that are not timed.
func (l *Limit) untimedExpiry(t budget.Instant) budget.Instant {
	return max(l.leaseExpiry(t), l.extendedUntil)
}

// checkExtendedLeases verifies that no extended lease outlasts its window or its limit's charges.
func (ld *Ledger) checkExtendedLeases() error {
	for _, l := range ld.limits {
		latest := ld.now.Add(budget.MaxRegionalLease)
		switch {
		case l.spec.Align == "":
			latest = 0
		case l.retirement != nil:
			latest = min(latest, l.retirement.leaseExpiry)
		default:
			latest = min(latest, l.cal.EarliestInstantOf(l.calendarEnd))
		}
		if l.extendedUntil < 0 || l.extendedUntil > latest {
			return fmt.Errorf("limit %d has extended leases until %d, must be in 0..%d",
				l.serial, l.extendedUntil, latest)
		}
	}
	return nil
}
