package usage

import (
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
)

const (
	hoursPerDay   = 24
	millisPerHour = int64(time.Hour / time.Millisecond)

	// Every time zone's offset is a multiple of a quarter hour.
	quarterHour     = 15 * time.Minute
	quartersPerHour = 4
	quarterShift    = 28 // the position of the quarter in an Hour
)

// Hour counts hours since the Unix epoch. The zero value means "not recorded". Where
// local midnight may divide the hour, two high bits hold the quarter of the hour.
type Hour int32

// HourOf returns the hour and quarter that contain a wall time, or 0 for the wall time 0.
func HourOf(wall backup.UnixMillis) Hour {
	quarters := min(max(0, int64(wall)), millis(budget.MaxCalendar)) / millis(quarterHour)
	return Hour(quarters / quartersPerHour).withQuarter(Hour(quarters % quartersPerHour))
}

func (h Hour) withQuarter(quarter Hour) Hour { return h | quarter<<quarterShift }

// whole returns the hour without its quarter.
func (h Hour) whole() Hour { return h &^ Hour(0).withQuarter(quartersPerHour-1) }

func (h Hour) quarterOfDay() int { return int(h.ofDay())*quartersPerHour + int(h>>quarterShift) }

// date returns the hour's UTC day, in days since the Unix epoch.
func (h Hour) date() int32 { return int32(h.whole()) / hoursPerDay }

func (h Hour) ofDay() int8 { return int8(h.whole() % hoursPerDay) }

func (h Hour) start() time.Time { return time.UnixMilli(int64(h) * millisPerHour).UTC() }

func millis[T ~int64](t T) int64 { return int64(t) / int64(time.Millisecond) }

// ClockSet reports whether the store has a wall time. It records nothing until it does.
func (s *Store) ClockSet() bool { return s.hour != 0 }

// SetClock sets the wall time that corresponds to the cluster time now, and closes any open gaps.
// It reports whether the current hour has changed, in which case the caller should call Expire.
func (s *Store) SetClock(now budget.Instant, wall budget.Calendar) (newHour bool) {
	before := s.WallTime(now)
	s.offset = millis(min(max(wall, budget.Calendar(time.Hour)), budget.MaxCalendar)) - millis(now)
	s.closeGaps(now)
	s.correctGaps(before, s.WallTime(now))
	return s.setHour(now)
}

// Advance moves the clock to now without a new wall time. Its result is that of SetClock.
func (s *Store) Advance(now budget.Instant) (newHour bool) {
	if s.hour == 0 || now.Sub(s.hourStart) < time.Duration(s.quarter+1)*quarterHour {
		return false
	}
	return s.setHour(now)
}

// WallTime returns the wall time at a cluster time, or 0 if the clock is not set.
func (s *Store) WallTime(t budget.Instant) backup.UnixMillis {
	if s.hour == 0 {
		return 0
	}
	return backup.UnixMillis(max(1, millis(t)+s.offset))
}

// setHour derives the current hour from cluster time, and reports whether it has changed.
func (s *Store) setHour(now budget.Instant) (changed bool) {
	wall, before := millis(now)+s.offset, s.hour
	s.hour, s.quarter = Hour(wall/millisPerHour), Hour(wall%millisPerHour/millis(quarterHour))
	s.hourStart = budget.Instant((wall - wall%millisPerHour - s.offset) * int64(time.Millisecond))
	s.generation++
	return s.hour != before
}
