package nodestatus

import (
	"fmt"
	"time"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/timetext"
)

// Calendar is the cluster's calendar time and its pending corrections.
type Calendar struct {
	Time     string `json:"time"` // RFC 3339, UTC
	OffsetNS int64  `json:"offset_ns"`
	LeapInNS int64  `json:"leap_in_ns,omitempty"`
	LeapByNS int64  `json:"leap_by_ns,omitempty"`
	SlowNS   int64  `json:"slow_ns,omitempty"`
}

// CalendarOf converts a calendar status, which may be nil.
func CalendarOf(c *admin.CalendarStatus) *Calendar {
	if c == nil {
		return nil
	}
	return &Calendar{c.Time.Format(time.RFC3339Nano), int64(c.Offset), int64(c.LeapIn),
		int64(c.LeapBy), int64(c.Slow)}
}

// LatestCalendar returns the calendar of the node that has applied the most entries, or nil.
func LatestCalendar(nodes []Node) (found *Calendar) {
	applied := uint64(0)
	for _, v := range nodes {
		if v.Calendar != nil && v.Applied >= applied {
			found, applied = v.Calendar, v.Applied
		}
	}
	return found
}

// String describes the calendar in one sentence.
func (v *Calendar) String() string {
	text := "Calendar time is " + v.Time
	short := func(ns int64) string { return timetext.Format(time.Duration(ns)) }
	if v.LeapInNS > 0 {
		text += fmt.Sprintf("; in %s it jumps by %s", short(v.LeapInNS), short(v.LeapByNS))
	}
	if v.SlowNS > 0 {
		text += fmt.Sprintf("; it is slowed down by %s", short(v.SlowNS))
	}
	return text + "."
}
