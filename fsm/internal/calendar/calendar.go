// Package calendar implements the replicated calendar clock, on which aligned windows are based.
//
// A Calendar owns the offset from cluster time to calendar time, the pending correction of that
// offset, and the rules of time zones. It follows the rules of CalendarLeap.tla:
//   - calendar time is cluster time plus the offset, so no wall clock is read (K1);
//   - a leap waits for the outstanding leases (K2), and only one is announced at a time (K6);
//   - a small backward correction slows the clock down (K5);
//   - a large one is a rewind: a leap backward, which starts no new window (K8).
//
// Before cluster version 9, every leap waits for at least budget.MaxAlignedLease, and there is no
// rewind.
//
// Package fsm advances the calendar with every entry, and applies the leader's corrections. Package
// ledger reads it for aligned limits. The texts of the errors of Correct and Supports enter results
// and the digest, so changing them needs a new cluster version.
package calendar

import (
	"errors"
	"fmt"
	"time"

	"github.com/leased-io/leased/budget"
)

// MaxSlow bounds the size of one backward correction.
const MaxSlow = budget.MaxPer

// slowDivisor makes the clock run at half speed during a slow-down. K5 would allow it to stop.
const slowDivisor = 2

// Calendar is the calendar clock and the known time zones. The zero value is not set.
type Calendar struct {
	// set is true once calendar time is known. Until then only revision and zones may be non-zero.
	set    bool
	offset time.Duration
	leap   leap // the announced leap; At is 0 if there is none
	// owed is the rest of the current slow-down, 0..MaxSlow. It is 0 while a leap is announced.
	owed time.Duration
	// slowed is the total that slow-downs have subtracted from the offset.
	slowed time.Duration
	// revision counts corrections and completed leaps.
	revision uint64
	zones    map[string]*zone

	// tracksLeases is set from cluster version 9 on. leases then counts the outstanding leases by
	// expiry, which is at most budget.MaxRegionalLease and a second away.
	tracksLeases bool
	leases       budget.Charges
	rewinds      []rewind // those that no leap has undone or passed, newest first
}

// leap is a step of the offset by By, at cluster time At. By is negative for a rewind.
type leap struct {
	At budget.Instant `cbor:"1,keyasint"`
	By time.Duration  `cbor:"2,keyasint"`
}

// Advance moves the clock from cluster time before to now. It applies a leap that is due, or the
// part of a slow-down that the elapsed time allows (K5).
func (c *Calendar) Advance(before, now budget.Instant) {
	c.leases.Expire(now)
	switch {
	case c.leap.At > 0 && c.leap.At <= now:
		c.updateRewinds()
		*c = c.At(now)
		c.revision++
	case c.owed > 0:
		by := min(c.owed, now.Sub(before)/slowDivisor)
		c.offset -= by
		c.owed -= by
		c.slowed += by
	}
}

// Correct announces a leap of forward, or starts a slow-down of back; exactly one must be non-zero.
// A negative forward is a rewind, which needs TrackLeases. The first leap sets the calendar, and
// applies at once. Any other is announced, and the caller calls ScheduleLeap. Correct returns an
// error and changes nothing if revision is stale or the correction is not allowed.
func (c *Calendar) Correct(
	now budget.Instant, revision uint64, forward, back time.Duration,
) (announced bool, _ error) {
	from := c.TimeAt(now)
	switch {
	case revision != c.revision:
		return false, fmt.Errorf("calendar.revision: is %d, and the calendar's is %d",
			revision, c.revision)
	case c.leap.At > 0 && (back > 0 || !c.tracksLeases): // K6
		return false, errors.New("calendar: a leap is announced")
	case back > 0 && !c.set:
		return false, errors.New("calendar.slow: the calendar is not set")
	case forward < 0 && (!c.set || from.Add(forward) < budget.MinCalendar):
		return false, fmt.Errorf("calendar.rewind: %s from %s, must lead to %s or later", -forward,
			from.UTC(), budget.MinCalendar.UTC())
	case forward > budget.MaxCalendar.Sub(from) ||
		forward > 0 && from.Add(forward) < budget.MinCalendar:
		return false, fmt.Errorf("calendar.leap: %s from %s, must lead to %s..%s", forward, from.UTC(),
			budget.MinCalendar.UTC(), budget.MaxCalendar.UTC())
	}
	c.revision++
	switch {
	case back > 0:
		c.owed = back
		return false, nil
	case !c.set:
		c.set, c.offset = true, forward
		return false, nil
	default:
		c.owed = 0
		c.leap = leap{At: now.Add(budget.MaxAlignedLease), By: forward} // K2
		return true, nil
	}
}

// IsSet reports whether calendar time is known.
func (c *Calendar) IsSet() bool { return c.set }

// TimeAt converts cluster time to calendar time at the current offset.
func (c *Calendar) TimeAt(t budget.Instant) budget.Calendar {
	return budget.Calendar(t.Add(c.offset))
}

// InstantOf converts calendar time to cluster time at the current offset.
func (c *Calendar) InstantOf(v budget.Calendar) budget.Instant {
	return budget.Instant(v).Add(-c.offset)
}

// EarliestInstantOf returns when calendar time reaches v, given the announced leap and no other
// correction.
func (c *Calendar) EarliestInstantOf(v budget.Calendar) budget.Instant {
	t := c.InstantOf(v)
	if c.leap.At == 0 || t <= c.leap.At {
		return t
	}
	return max(c.leap.At, t.Add(-c.leap.By))
}

// LeapAt returns the cluster time of the announced leap, or 0 if there is none.
func (c *Calendar) LeapAt() budget.Instant { return c.leap.At }

// LeapBy returns the size of the announced leap, or 0 if there is none.
func (c *Calendar) LeapBy() time.Duration { return c.leap.By }

// LeapTarget returns the calendar time right after the announced leap.
func (c *Calendar) LeapTarget() budget.Calendar { return c.TimeAt(c.leap.At).Add(c.leap.By) }

// LeapReaches reports whether the announced leap moves calendar time to v or beyond.
func (c *Calendar) LeapReaches(v budget.Calendar) bool {
	return c.leap.At > 0 && c.LeapTarget() >= v
}

// Slowed returns the total that slow-downs have subtracted from the offset.
func (c *Calendar) Slowed() time.Duration { return c.slowed }

// ForgetSlowdowns resets Slowed.
func (c *Calendar) ForgetSlowdowns() { c.slowed = 0 }

// At returns a read-only copy in which a leap that is due by t is applied. The revision stays.
func (c *Calendar) At(t budget.Instant) Calendar {
	next := *c
	if c.leap.At > 0 && c.leap.At <= t {
		next.offset += c.leap.By
		next.leap = leap{}
	}
	return next
}

// Status is the calendar clock at an instant.
type Status struct {
	// Set is true once a limit has needed the calendar. Until then all fields but Revision are zero.
	Set  bool
	Time budget.Calendar
	// Off is calendar time minus cluster time.
	Off time.Duration
	// LeapIn is the time until the announced leap, and LeapBy its size, which is negative for a
	// rewind. Both are 0 without one.
	LeapIn, LeapBy time.Duration
	// Owed is the rest of the current slow-down.
	Owed time.Duration
	// Revision is the revision that the next correction must name.
	Revision uint64
}

// Status returns the clock at now, which must not be before the last call of Advance.
func (c *Calendar) Status(now budget.Instant) Status {
	if !c.set {
		return Status{Revision: c.revision}
	}
	at := c.At(now)
	st := Status{Set: true, Time: at.TimeAt(now), Off: at.offset, Owed: c.owed, Revision: c.revision}
	if at.leap.At > 0 {
		st.LeapIn, st.LeapBy = at.leap.At.Sub(now), at.leap.By
	}
	return st
}
