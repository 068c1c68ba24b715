// Package timetext formats measured durations, such as an age or a retry time, for people.
// Configured durations must stay exact and parsable, and use budget.FormatPer instead.
package timetext

import (
	"strconv"
	"time"
)

const day = 24 * time.Hour

// Format rounds d to its two largest units, such as "5d 14h", and omits a unit that is zero. Below
// a minute, it rounds to milliseconds.
func Format(d time.Duration) string {
	size := d.Abs()
	switch {
	case size.Round(time.Millisecond) < time.Minute:
		return d.Round(time.Millisecond).String()
	case d < 0:
		return "-" + Format(size)
	case d.Round(time.Second) < time.Hour:
		return twoUnits(d, time.Minute, time.Second, 'm', 's')
	case d.Round(time.Minute) < day:
		return twoUnits(d, time.Hour, time.Minute, 'h', 'm')
	}
	return twoUnits(d, day, time.Hour, 'd', 'h')
}

// twoUnits avoids fmt, because it runs for every denial that an agent explains.
func twoUnits(d, major, minor time.Duration, majorName, minorName byte) string {
	d = d.Round(minor)
	text := append(strconv.AppendInt(make([]byte, 0, 16), int64(d/major), 10), majorName)
	if rest := d % major / minor; rest > 0 {
		text = append(strconv.AppendInt(append(text, ' '), int64(rest), 10), minorName)
	}
	return string(text)
}
