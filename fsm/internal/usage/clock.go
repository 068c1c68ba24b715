package usage

import (
	"time"

	"github.com/leased-io/leased/core/backup"
	"github.com/leased-io/leased/core/budget"
)

const (
	hoursPerDay   = 24
	millisPerHour = int64(time.Hour / time.Millisecond)
)

// Hour counts hours since the Unix epoch. The zero value means "not recorded".
type Hour int32

// HourOf returns the hour that contains a wall time, or 0 for the wall time 0.
func HourOf(wall backup.UnixMillis) Hour {
	return Hour(min(max(0, int64(wall)), millis(budget.MaxCalendar)) / millisPerHour)
}

// date returns the hour's UTC day, in days since the Unix epoch.
func (h Hour) date() int32 { return int32(h) / hoursPerDay }

func (h Hour) ofDay() int8 { return int8(h % hoursPerDay) }

func (h Hour) start() time.Time { return time.UnixMilli(int64(h) * millisPerHour).UTC() }

func millis[T ~int64](t T) int64 { return int64(t) / int64(time.Millisecond) }

// ClockSet reports whether the store has a wall time. It records nothing until it does.
func (s *Store) ClockSet() bool { return s.hour != 0 }

// SetClock sets the wall time that corresponds to the cluster time now, and closes any open gaps.
// It reports whether the current hour has changed, in which case the caller should call Expire.
func (s *Store) SetClock(now budget.Instant, wall budget.Calendar) (newHour bool) {
	s.offset = millis(min(max(wall, budget.Calendar(time.Hour)), budget.MaxCalendar)) - millis(now)
	s.closeGaps(now)
	return s.setHour(now)
}

// Advance moves the clock to now without a new wall time. Its result is that of SetClock.
func (s *Store) Advance(now budget.Instant) (newHour bool) {
	if s.hour == 0 || now.Sub(s.hourStart) < time.Hour {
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
	s.hour = Hour(wall / millisPerHour)
	s.hourStart = budget.Instant((wall - wall%millisPerHour - s.offset) * int64(time.Millisecond))
	s.generation++
	return s.hour != before
}
