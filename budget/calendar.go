package budget

import (
	"cmp"
	"strings"
	"time"
)

// Calendar is a point in calendar time: nanoseconds since the beginning of 1970 in UTC. It is
// cluster time plus a replicated offset (CalendarLeap.tla), so that the windows of aligned limits
// begin with the minute or the day. Leases and waits are durations of cluster time, and never
// depend on it.
type Calendar int64

// Add returns the calendar time d later.
func (c Calendar) Add(d time.Duration) Calendar { return c + Calendar(d) }

// Sub returns the calendar time from u to c.
func (c Calendar) Sub(u Calendar) time.Duration { return time.Duration(c - u) }

// CalendarOf converts a wall-clock time to calendar time.
func CalendarOf(wall time.Time) Calendar { return Calendar(wall.UnixNano()) }

// UTC returns c as a time.Time.
func (c Calendar) UTC() time.Time { return time.Unix(0, int64(c)).UTC() }

// Calendar time may be set to anything between MinCalendar and MaxCalendar. After that it can run
// on for a hundred years before it overflows.
var (
	MinCalendar = CalendarOf(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC))
	MaxCalendar = CalendarOf(time.Date(2150, 1, 1, 0, 0, 0, 0, time.UTC))
)

// Align is the calendar unit at which a limit's windows start, in the limit's time zone. Without
// one, windows are consecutive intervals of cluster time and need no wall clock.
type Align string

// The alignments.
const (
	AlignMinute Align = "minute"
	AlignHour   Align = "hour"
	AlignDay    Align = "day"
	AlignWeek   Align = "week" // weeks start on Monday, as in ISO 8601
	AlignMonth  Align = "month"
)

// UTCZone is the zone of an aligned limit that names none.
const UTCZone = "UTC"

// MaxAlignedLease is the longest time that a lease of an aligned limit lasts, however long its
// window is (CalendarLeap: MaxLease). A leap of the calendar is announced at least so long ahead,
// so that no lease outlives it. A holder renews its leases until the window ends. Only a regional
// limiter gets longer leases, of Regional.LeaseTTL, and a leap waits for those too.
const MaxAlignedLease = time.Minute

// maxZoneLen bounds the name of a zone, in bytes. The longest name in use has 32.
const maxZoneLen = 64

// period returns the nominal length of a window, or 0 if there is no such alignment. A day may have
// 23 hours and a month 31 days. The bound does not depend on it, only the rates derived from a
// period do.
func (a Align) period() time.Duration {
	switch a {
	case AlignMinute:
		return time.Minute
	case AlignHour:
		return time.Hour
	case AlignDay:
		return day
	case AlignWeek:
		return 7 * day
	case AlignMonth:
		return 30 * day
	default:
		return 0
	}
}

const (
	allowedAlign = `"minute", "hour", "day", "week" or "month", and only with kind window`
	allowedZone  = "the name of a time zone, such as Europe/Berlin or UTC, and only with align"
)

// completeAlign fills in the period and the zone that an aligned limit leaves out.
func (l Limit) completeAlign() Limit {
	if per := l.Align.period(); per > 0 {
		l.Per = cmp.Or(l.Per, per)
		l.Zone = cmp.Or(l.Zone, UTCZone)
	}
	return l
}

// alignProblem returns what is wrong with the alignment of a canonical limit, or nil. Allowed says
// that limits of its kind may have one.
func (l Limit) alignProblem(allowed bool) *FieldError {
	per := l.Align.period()
	switch {
	case l.Align != "" && (per == 0 || !allowed):
		return &FieldError{Field: "align", Value: Quote(string(l.Align)), Allowed: allowedAlign}
	case l.Align == "" && l.Zone != "" || l.Align != "" && !validZone(l.Zone):
		return &FieldError{Field: "zone", Value: Quote(l.Zone), Allowed: allowedZone}
	case l.Align != "" && l.Per != per:
		return &FieldError{Field: "per", Value: FormatPer(l.Per), Allowed: "nothing, or " +
			FormatPer(per) + ", with align " + string(l.Align)}
	}
	return nil
}

// validZone reports whether a zone could have the name. Which zones exist is up to the log, since
// every replica must agree: see Zone.
func validZone(name string) bool {
	return name != "" && len(name) <= maxZoneLen && strings.Trim(name, zoneLetters) == ""
}

const zoneLetters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_+-/"
