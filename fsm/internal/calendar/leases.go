package calendar

import (
	"math"
	"time"

	"github.com/leased-io/leased/budget"
)

// The calendar counts the outstanding leases of aligned limits by their expiry (K2). A lease is
// counted from its grant until it expires, or until its holder has proved that it spends no more.
// So a lease that the state machine forgets, such as that of a revoked session, stays counted.

// Deadline is the expiry of a counted lease in seconds of cluster time, rounded up. The zero value
// stands for a lease that is not counted, or cannot be released.
type Deadline uint32

// TrackLeases enables the rules of cluster version 9: a leap waits only for counted leases, may
// replace the announced one, and may go backward.
func (c *Calendar) TrackLeases() { c.tracksLeases = true }

// TracksLeases reports whether TrackLeases was called.
func (c *Calendar) TracksLeases() bool { return c.tracksLeases }

// AddLease counts a lease that expires at a future instant. The caller may pass the result to
// ReleaseLease once.
func (c *Calendar) AddLease(expiry budget.Instant) Deadline {
	if !c.tracksLeases {
		return 0
	}
	seconds := (expiry + tick - 1) / tick
	c.leases.Add(seconds*tick, 1)
	if seconds > math.MaxUint32 {
		return 0
	}
	return Deadline(seconds)
}

// tick is the unit of a Deadline.
const tick = budget.Instant(time.Second)

// ReleaseLease stops counting a lease that can no longer be spent. It may have expired.
func (c *Calendar) ReleaseLease(d Deadline) {
	if d != 0 {
		c.leases.Remove(budget.Instant(d)*tick, 1)
	}
}

// AssumeLeases makes leaps wait until an instant, for leases that were never counted. It has no
// effect on leaps before TrackLeases.
func (c *Calendar) AssumeLeases(now, until budget.Instant) {
	if until > now {
		c.leases.Add(until, 1)
	}
}

// NextLeap returns when the announced leap is due, or 0 if there is none. That is before LeapAt if
// all counted leases end earlier. The result may be in the past.
func (c *Calendar) NextLeap() budget.Instant {
	if c.leap.At == 0 || !c.tracksLeases {
		return c.leap.At
	}
	return min(c.leap.At, max(1, c.leases.Last()))
}

// LeapDue reports whether Advance would apply a leap at now.
func (c *Calendar) LeapDue(now budget.Instant) bool {
	return c.leap.At > 0 && c.NextLeap() <= now
}

// ScheduleLeap sets the instant of the leap that Correct has just announced (K2). Extended is the
// latest expiry of any extended lease.
func (c *Calendar) ScheduleLeap(now, extended budget.Instant) {
	c.leap.At = max(c.leap.At, extended)
	c.leap.At = max(now+1, c.NextLeap())
}

// BringLeapForward moves a leap that is due before its announced instant to now, and reports
// whether it did. No lease is outstanding then.
func (c *Calendar) BringLeapForward(now budget.Instant) bool {
	early := c.LeapDue(now) && now < c.leap.At
	if early {
		c.leap.At = now
	}
	return early
}
