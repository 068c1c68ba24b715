package fsm

import (
	"errors"
	"fmt"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/calendar"
	"github.com/leased-io/leased/fsm/internal/ledger"
)

// SetCalendar corrects the calendar clock, or stores the rules of a time zone. Exactly one of Leap,
// Slow, Rewind and Zone is set. The leader chooses the correction; the state machine only checks
// that it is safe, by the rules K1 to K8 of CalendarLeap.tla.
type SetCalendar struct {
	// Revision is the calendar's revision that the correction is based on. The correction is refused
	// if the calendar has changed since then: a leap whose outcome is unknown must not be made twice.
	Revision uint64 `cbor:"1,keyasint,omitempty"`
	// Leap is how much calendar time advances. It does so when no lease of an aligned limit is
	// outstanding (K2), which may be before the next command. It replaces an announced leap or rewind.
	// Before version 9, it waits for at least MaxAlignedLease, and cannot replace another.
	Leap time.Duration `cbor:"2,keyasint,omitempty"`
	// Slow is how much calendar time falls back, by running at half speed for a while. It replaces
	// what is left of an earlier slow-down.
	Slow time.Duration `cbor:"3,keyasint,omitempty"`
	Zone *ZoneRules    `cbor:"4,keyasint,omitempty"`
	// Rewind is how much calendar time steps back, since version 9. It waits like a leap. Each aligned
	// limit keeps its window's number and usage, and the window ends by the new calendar time (K8).
	Rewind time.Duration `cbor:"5,keyasint,omitempty"`
}

type (
	// ZoneRules are the rules of a time zone: its Name, the Version of the time zone database, and
	// Data in TZif (RFC 8536). Only rules of a later version replace earlier ones.
	ZoneRules = calendar.ZoneRules
	// CalendarStatus is the calendar clock at an instant: its Time, its offset from cluster time, its
	// pending correction, and the Revision that the next correction must name.
	CalendarStatus = calendar.Status
)

const (
	// MaxZones bounds the zones of a calendar. There are some 600.
	MaxZones = calendar.MaxZones
	// maxVersionLen bounds the name of a database's version, in bytes.
	maxVersionLen = 16
)

// invalidReason returns why c is malformed, regardless of the state, or "".
func (c SetCalendar) invalidReason() string {
	numSet := 0
	for _, isSet := range [...]bool{c.Leap != 0, c.Slow != 0, c.Zone != nil} {
		if isSet {
			numSet++
		}
	}
	switch {
	case c.Rewind < 0:
		return fmt.Sprintf("calendar.rewind: is %d, must be at least 1", c.Rewind)
	case c.Rewind > 0 && numSet > 0:
		return "calendar.rewind: is set with leap, slow or zone, must be set alone"
	case c.Rewind == 0 && numSet != 1:
		return fmt.Sprintf("calendar: %d of leap, slow and zone are set, must be 1", numSet)
	case c.Leap < 0:
		return fmt.Sprintf("calendar.leap: is %d, must be at least 1", c.Leap)
	case c.Slow < 0 || c.Slow > calendar.MaxSlow:
		return fmt.Sprintf("calendar.slow: is %d, must be in 1..%d", c.Slow, calendar.MaxSlow)
	case c.Zone != nil && (c.Zone.Version == "" || len(c.Zone.Version) > maxVersionLen):
		return fmt.Sprintf("calendar.zone.version: has %d bytes, must have 1..%d",
			len(c.Zone.Version), maxVersionLen)
	case c.Zone != nil:
		_, err := budget.NewZone(c.Zone.Name, c.Zone.Data)
		return oneLine(err)
	}
	return ""
}

// setCalendar applies a correction.
func (s *State) setCalendar(c *SetCalendar) Result {
	if c.Zone != nil {
		return s.putZone(c.Zone)
	}
	announced, err := s.calendar.Correct(s.t, c.Revision, c.Leap-c.Rewind, c.Slow)
	if err != nil {
		return Result{Code: CodeCalendar, Detail: err.Error()}
	}
	if announced {
		s.calendar.ScheduleLeap(s.t, s.ledger.ExtendedUntil()) // K2
		s.ledger.EndExtendedLeases(s.calendar.LeapAt())
		s.leapAnnounced = true
	}
	return Result{Code: CodeDone, Changed: true}
}

// advanceCalendar moves the calendar from cluster time before to T, and applies a leap that is due.
func (s *State) advanceCalendar(before budget.Instant) {
	if s.calendar.BringLeapForward(s.t) {
		s.ledger.EndExtendedLeases(s.t)
	}
	if s.calendar.LeapDue(s.t) {
		s.ledger.PrepareLeap()
		s.leapApplied = true
	}
	s.calendar.Advance(before, s.t)
}

// countLease makes leaps wait for a lease that was just granted to a session. A session is counted
// once for each limit, until the latest expiry of its leases.
func (s *State) countLease(ss *session, l *ledger.Limit, held *ledger.Lease, ttl time.Duration) {
	deadline := l.CountLease(ttl)
	if deadline == 0 {
		return
	}
	if ss.reserves { // its records are rebuilt from its leases
		held.Deadline = deadline
	}
	rec := ss.limitRecord(l.Serial())
	s.calendar.ReleaseLease(min(rec.Deadline, deadline))
	rec.Deadline = max(rec.Deadline, deadline)
}

// releaseLeases tells the calendar that a session spends none of its leases of a limit any more.
// The record may be nil.
func (s *State) releaseLeases(rec *limitRecord) {
	if rec != nil {
		s.calendar.ReleaseLease(rec.Deadline)
		rec.Deadline = 0
	}
}

// assumeLostLeases makes leaps wait for the leases of the cluster that this one replaces.
func (s *State) assumeLostLeases() {
	s.calendar.AssumeLeases(s.t, s.t.Add(budget.MaxAlignedLease))
}

// NextLeap returns when the announced leap or rewind is due, or 0 if there is none. The first entry
// at or after that time applies it.
func (s *State) NextLeap() budget.Instant { return s.calendar.NextLeap() }

// putZone stores the rules of a time zone. New rules may change windows that have not begun. They
// must not change a current window, because leases last until its end.
func (s *State) putZone(rules *ZoneRules) Result {
	// The calendar stores every zone that the callback accepts.
	zone, err := s.calendar.PutZone(*rules, func(z *budget.Zone) bool {
		return s.ledger.SetZone(rules.Name, z)
	})
	switch {
	case errors.Is(err, calendar.ErrFull):
		return tableFull("zones", MaxZones)
	case errors.Is(err, calendar.ErrRejected):
		return Result{Code: CodeCalendar, Detail: fmt.Sprintf(
			"zone: %s of %s would change a window that has begun", rules.Name, rules.Version)}
	case err != nil: // SetCalendar.invalidReason has already parsed the rules
		panic(violationMessage("WellFormed", s.index, s.term, err.Error()))
	case zone == nil:
		return Result{Code: CodeDone}
	}
	return Result{Code: CodeDone, Changed: true}
}

// CalendarAt returns the calendar clock at now, or at T if that is later.
func (s *State) CalendarAt(now budget.Instant) CalendarStatus {
	return s.calendar.Status(max(now, s.t))
}

// ZoneVersion returns the database version of a time zone's rules, or "" if they are not in the
// log.
func (s *State) ZoneVersion(name string) string { return s.calendar.ZoneVersion(name) }

// ZonesBefore returns the names of the time zones whose rules are older than a version, in order.
func (s *State) ZonesBefore(version string) []string { return s.calendar.ZonesBefore(version) }
