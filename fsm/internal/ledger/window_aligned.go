package ledger

import (
	"fmt"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/calendar"
	"github.com/leased-io/leased/fsm/internal/cow"
)

// The windows of an aligned limit follow the calendar: they begin with a minute, a day or a month
// in a time zone. A window's number is the second of calendar time at which it began, so it does
// not depend on the zone's rules. After a rewind it is shifted, so that it only grows.

// alignment is the calendar state of an aligned limit. It is zero in a retired limit that was
// read from a snapshot, so Apply must not use it once the limit has retired.
type alignment struct {
	cal         *calendar.Calendar
	zone        *budget.Zone
	calendarEnd budget.Calendar // when the next window begins
	rebase      rebase
	// started is when the limit entered its window, from version 10 on. leaptAt is the instant of a
	// leap that is about to end the window.
	started, leaptAt budget.Instant
}

// initAlignment attaches a new limit to the calendar.
func (l *Limit) initAlignment() {
	l.cal, l.zone = l.ledger.calendar, l.ledger.calendar.Zone(l.spec.Zone)
	l.enterWindow(l.ledger.calendar.TimeAt(l.now()))
	l.started = l.windowStart()
	if !l.Closed() {
		l.closedUntil = 0
	}
}

// restoreAlignment attaches a limit that was read from a snapshot to the calendar.
func (l *Limit) restoreAlignment() error {
	if l.spec.Align == "" {
		return nil
	}
	l.cal, l.zone = l.ledger.calendar, l.ledger.calendar.Zone(l.spec.Zone)
	if !l.ledger.calendar.IsSet() || l.zone == nil {
		return fmt.Errorf("limit %d is aligned in %q, and the calendar lacks it", l.serial, l.spec.Zone)
	}
	if w := l.calendarWindow(); w < 0 || w > budget.Window(budget.MaxCalendar.UTC().Unix()) {
		return fmt.Errorf("limit %d is aligned, and in window %d", l.serial, l.window)
	}
	l.calendarEnd = l.zone.End(l.spec.Align, l.calendarStart())
	return nil
}

// SetZone gives the limits in a time zone its new rules. It changes nothing and returns false if
// the rules would move a window that has begun, because leases last until that window ends.
func (ld *Ledger) SetZone(name string, zone *budget.Zone) bool {
	for _, l := range ld.aligned { // in any order, since none is changed unless all may be
		if l.spec.Zone == name && (zone.End(l.spec.Align, l.calendarEnd-1) != l.calendarEnd ||
			zone.Start(l.spec.Align, l.calendarEnd-1) != l.calendarStart()) {
			return false
		}
	}
	for _, l := range ld.aligned {
		if l.spec.Zone == name {
			l.zone = zone
		}
	}
	return true
}

// rollHeap returns the heap that contains the limit. All aligned limits have the same offset to
// cluster time, so a correction of that offset keeps their order.
func (l *Limit) rollHeap() *cow.Heap[*Limit] {
	if l.spec.Align != "" {
		return &l.ledger.aligned
	}
	return &l.ledger.unaligned
}

// rollAligned rolls the aligned limits whose windows have ended (R4).
func (ld *Ledger) rollAligned() {
	for len(ld.aligned) > 0 && ld.aligned[0].windowEnd() <= ld.now {
		l := ld.aligned[0]
		l.keepClosedDuringRestore()
		l.releaseAccounts(l.rollAligned(ld.now))
		l.reclaimAfterRoll()
		ld.expiryEpoch++
		ld.aligned.Fix(0)
		l.emitRoll()
	}
}

// rollAligned is roll for an aligned limit. It keeps the accounts of the previous window, for their
// holder counts, only if that window ended where the new one begins.
func (l *Limit) rollAligned(t budget.Instant) (released []*table) {
	wasActive := l.activeTables()
	l.endWindow()
	prevEnd := l.calendarEnd
	accounts := l.accounts
	l.accounts, l.writtenOff, l.past = nil, 0, nil
	l.rebase = rebase{Shift: l.rebase.Shift}
	l.enterWindow(l.cal.TimeAt(t))
	l.started = min(t, max(l.started, l.leaptAt, l.cal.InstantOf(l.calendarStart())))
	if l.calendarStart() == prevEnd && accounts.len() > 0 {
		l.past = []*table{accounts}
	}
	l.endDrop()
	if !l.Closed() {
		l.closedUntil = 0
	}
	return l.deactivatedTables(wasActive)
}

// enterWindow moves the limit into the window that contains a calendar time.
func (l *Limit) enterWindow(now budget.Calendar) {
	l.window = l.windowOf(now)
	l.calendarEnd = l.zone.End(l.spec.Align, now)
}

// windowOf returns the window that contains a calendar time.
func (l *Limit) windowOf(c budget.Calendar) budget.Window {
	return budget.Window(int64(l.zone.Start(l.spec.Align, c))/int64(time.Second)) + l.rebase.Shift
}

// calendarStart returns the calendar time at which the limit's window began.
func (l *Limit) calendarStart() budget.Calendar {
	return budget.Calendar(int64(l.calendarWindow()) * int64(time.Second))
}

// CalendarBounds is WindowBounds in calendar time, for an active aligned limit.
func (l *Limit) CalendarBounds() (start, end budget.Calendar) {
	return l.calendarStart(), l.calendarEnd
}

// windowAt returns the window that contains t, unless the calendar is corrected before then.
func (l *Limit) windowAt(t budget.Instant) budget.Window {
	if l.spec.Align == "" {
		return l.spec.WindowAt(t.Add(l.phase))
	}
	return l.windowOf(l.cal.TimeAt(t))
}

// leaseExpiry returns when a lease that is granted at t ends. A lease of an aligned limit ends with
// its window or at an announced leap (K3), and is never longer than the notice period of a leap.
func (l *Limit) leaseExpiry(t budget.Instant) budget.Instant {
	if l.spec.Align == "" {
		return l.spec.Until(t.Add(l.phase)).Add(-l.phase)
	}
	until := min(l.windowEnd(), t.Add(budget.MaxAlignedLease))
	if at := l.cal.LeapAt(); at > 0 {
		until = min(until, at)
	}
	return until
}

// alignedWindowStart returns a lower bound of the window's start. The exact instant is unknown: a
// leap may have entered the window at any point, and slow-downs may have changed the offset since.
func (l *Limit) alignedWindowStart() budget.Instant {
	if l.rebase.Pinned {
		return l.rebase.Start
	}
	return max(0, l.cal.InstantOf(l.calendarStart()).Add(-l.cal.Slowed()))
}

// expectedWindowEnd returns when the limit enters its next window that is not stale, taking an
// announced leap into account.
func (l *Limit) expectedWindowEnd() budget.Instant {
	if l.nextWindowIsStale() {
		return l.cal.LeapAt()
	}
	if l.spec.Align != "" && l.cal.LeapReaches(l.calendarEnd) {
		return min(l.cal.LeapAt(), l.windowEnd())
	}
	return l.windowEnd()
}

// alignedViewAt is viewAt for an aligned limit. It always returns a copy.
func (l *Limit) alignedViewAt(t budget.Instant) *Limit {
	rolled, cal := *l, l.cal.At(t)
	if at := l.cal.LeapAt(); at > 0 && at <= t {
		rolled.prepareLeap()
	}
	rolled.cal = &cal
	if rolled.windowEnd() <= t {
		rolled.rollAligned(t)
	}
	return &rolled
}
