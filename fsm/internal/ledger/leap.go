package ledger

import (
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/calendar"
)

// This file has what a leap of the calendar means for aligned limits, from cluster version 9 on.
//
// A window is stale if calendar time plus the announced leap is past its end. The true calendar is
// in a later window then, so a stale window grants nothing (K7).
//
// A rewind does not roll a limit (K8). Neither does the leap that undoes it, unless a new window's
// quota is due. The limit is rebased: it keeps its window's number and accounts, and the window
// gets new calendar bounds.

// rebase is what rebasing has changed about a limit. It is zero in most limits.
type rebase struct {
	// Shift is a window's number minus the second of calendar time at which the window begins.
	Shift budget.Window `cbor:"1,keyasint,omitempty"`
	// Pinned is set while the rebased window lasts. Start is then the lower bound of its start.
	Pinned bool           `cbor:"2,keyasint,omitempty"`
	Start  budget.Instant `cbor:"3,keyasint,omitempty"`
}

// staleAt returns when the limit's window becomes stale. It returns never if the window cannot.
func (l *Limit) staleAt() budget.Instant {
	if l.cal == nil || l.cal.LeapBy() <= 0 || !l.cal.TracksLeases() {
		return never
	}
	return l.windowEnd().Add(-l.cal.LeapBy())
}

// isStale reports whether the limit, which was advanced to t, is in a stale window.
func (l *Limit) isStale(t budget.Instant) bool { return l.staleAt() <= t }

// nextWindowIsStale reports whether the next window is stale from its start.
func (l *Limit) nextWindowIsStale() bool {
	return l.staleAt() != never &&
		l.calendarEnd.Add(l.cal.LeapBy()) >= l.zone.End(l.spec.Align, l.calendarEnd)
}

// grantExpiry returns when a lease that is granted at t ends. It differs from leaseExpiry, which
// also covers the leases from before a leap was announced.
func (l *Limit) grantExpiry(t budget.Instant) budget.Instant {
	if l.isStale(t) {
		return l.leaseExpiry(t) // nothing is granted
	}
	return min(l.leaseExpiry(t), l.staleAt())
}

// CountLease makes leaps wait for a lease that was just granted, if the limit is aligned.
func (l *Limit) CountLease(ttl time.Duration) calendar.Deadline {
	if l.spec.Align == "" {
		return 0
	}
	return l.cal.AddLease(l.now().Add(ttl))
}

// UncountedLeasesEnd returns an instant by which all leases of aligned limits have ended, for a
// state whose calendar has not counted them. It scans accounts: credits that are not settled may
// be in a lease that has just begun.
func (ld *Ledger) UncountedLeasesEnd() (end budget.Instant) {
	for _, l := range ld.limits { // in any order
		if l.spec.Align == "" {
			continue
		}
		var bound budget.Instant
		if l.retirement != nil {
			bound = l.retirement.leaseExpiry
		} else {
			bound = l.untimedExpiry(ld.now)
		}
		for _, a := range l.accounts.all() {
			if end >= bound {
				break
			}
			unsettled := a.Used
			for _, settled := range a.Out {
				unsettled, end = unsettled-settled.N, max(end, min(settled.Until, bound))
			}
			if unsettled > 0 {
				end = max(end, bound)
			}
		}
	}
	return end
}

// EndExtendedLeases records that no extended lease is outstanding after t.
func (ld *Ledger) EndExtendedLeases(t budget.Instant) {
	for _, l := range ld.aligned {
		l.extendedUntil = min(l.extendedUntil, t)
	}
}

// ForgetSlowdowns keeps the slow-downs so far out of the start of later windows. After a restore,
// they would delay the opening of aligned limits. Each current window keeps its start.
func (ld *Ledger) ForgetSlowdowns() {
	if ld.calendar.Slowed() == 0 {
		return
	}
	for _, l := range ld.aligned { // in any order
		l.rebase = rebase{Shift: l.rebase.Shift, Pinned: true, Start: l.windowStart()}
	}
	ld.calendar.ForgetSlowdowns()
}

// PrepareLeap rebases the limits that the announced leap must not roll. The caller then advances
// the calendar, which applies the leap, and calls Roll.
func (ld *Ledger) PrepareLeap() {
	rebased := false
	for _, l := range ld.aligned { // in any order
		rebased = l.prepareLeap() || rebased
	}
	if rebased {
		ld.aligned.DeleteFunc(func(*Limit) bool { return false }) // restores the heap's order
	}
}

// prepareLeap rebases the limit if the announced leap must not roll it, and reports whether it did.
func (l *Limit) prepareLeap() bool {
	target := l.cal.LeapTarget()
	if l.cal.LeapBy() > 0 && (target < l.calendarEnd || !l.leapResumesWindow()) {
		if target >= l.calendarEnd {
			l.leaptAt = min(l.cal.LeapAt(), l.windowEnd())
		}
		return false
	}
	number, start := l.window, l.windowStart()
	l.enterWindow(target)
	l.rebase = rebase{Shift: l.rebase.Shift + number - l.window, Pinned: true, Start: start}
	l.window = number
	return true
}

// earlyStartDivisor sets how early a window may have started on a wrong calendar, and still count
// as the true window: by an hour for a day.
const earlyStartDivisor = 24

// leapResumesWindow reports whether the announced leap undoes a rewind, and leads into a window
// whose quota the limit has already started: before the rewind, or by a roll on the wrong calendar.
func (l *Limit) leapResumesWindow() bool {
	from, ok := l.cal.UndoneRewind()
	// windowStart is a lower bound, from which all slow-downs are subtracted.
	started := l.cal.TimeAt(l.windowStart()).Add(l.cal.Slowed() + l.cal.LeapBy())
	return ok && l.zone.Start(l.spec.Align, l.cal.LeapTarget()) <=
		max(from, started.Add(l.spec.Per/earlyStartDivisor))
}

// calendarWindow returns the number that the limit's window has in every cluster, whatever leaps
// its calendar has made.
func (l *Limit) calendarWindow() budget.Window { return l.window - l.rebase.Shift }
