package demo

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// layouts are the forms of a time that can mean one thing only. A fraction of a second may follow
// the seconds.
var layouts = []string{
	"2006-01-02 15:04:05", "2006-01-02T15:04:05", "2006-01-02 15:04:05Z07:00",
	"2006-01-02T15:04:05Z07:00", "2006-01-02 15:04:05Z0700", "2006-01-02T15:04:05Z0700",
	"2006-01-02 15:04:05 Z07:00", "2006-01-02 15:04:05 Z0700", "2006-01-02 15:04:05 UTC",
	"2006-01-02 15:04:05 -0700 MST", "2006-01-02 15:04", "2006-01-02T15:04", "2006-01-02T15:04Z07:00",
	"2006/01/02 15:04:05", "2006/01/02 15:04", "20060102T150405Z0700", "20060102T150405",
	"02.01.2006 15:04:05", "02.01.2006 15:04", "2.1.2006 15:04:05", "2.1.2006 15:04",
	time.RFC1123, time.RFC1123Z, "02/Jan/2006:15:04:05 -0700", "2 Jan 2006 15:04:05",
	"Jan 2, 2006 15:04:05",
}

// stamps reads the times of a recording, which have one form as a rule.
type stamps struct {
	layout string        // of the last time that was no number
	unit   time.Duration // of numbers
	found  bool          // a time was read
}

// read reads a time. unit is that of a number, if it is known.
func (s *stamps) read(text string, unit time.Duration) (time.Time, error) {
	text = strings.TrimSpace(text)
	if s.layout != "" {
		if at, err := time.Parse(s.layout, text); err == nil {
			return at, nil
		}
	}
	if n, err := strconv.ParseFloat(text, 64); err == nil && !math.IsInf(n, 0) && !math.IsNaN(n) {
		return s.number(text, n, unit)
	}
	for _, layout := range layouts {
		at, err := time.Parse(layout, text)
		if err != nil {
			continue
		}
		if s.found && (s.unit != 0 || hasZone(s.layout) != hasZone(layout)) {
			return at, errors.New("earlier timestamps have a different format and cannot be " +
				"compared with it")
		}
		s.layout, s.found = layout, true
		return at, nil
	}
	return s.slashed(text)
}

// slashed reads a date whose day and month may be either way round, if only one way is a date. The
// times below are read in the same way.
func (s *stamps) slashed(text string) (time.Time, error) {
	wrong := errors.New("want a time like 2023-11-16 18:17:03.97996")
	if text == "" {
		return time.Time{}, wrong
	}
	for _, clock := range []string{" 15:04:05", " 15:04", " 3:04:05 PM", " 3:04 PM"} {
		dayFirst, err := time.Parse("2/1/2006"+clock, text)
		monthFirst, other := time.Parse("1/2/2006"+clock, text)
		switch {
		case err == nil && other == nil && dayFirst != monthFirst:
			return time.Time{}, fmt.Errorf("it may mean %s or %s: write the year first",
				dayFirst.Format(time.DateOnly), monthFirst.Format(time.DateOnly))
		case (err == nil || other == nil) && s.found:
			return time.Time{}, errors.New("earlier timestamps have a different format")
		case err == nil && other == nil: // such as 5/5/2023, which does not say how others are meant
			return dayFirst, nil
		case err == nil:
			s.layout, s.found = "2/1/2006"+clock, true
			return dayFirst, nil
		case other == nil:
			s.layout, s.found = "1/2/2006"+clock, true
			return monthFirst, nil
		}
	}
	return time.Time{}, wrong
}

func hasZone(layout string) bool {
	return strings.Contains(layout, "Z07") || strings.Contains(layout, "-07") ||
		strings.HasSuffix(layout, "MST") || strings.HasSuffix(layout, "UTC")
}

// epochs are the ranges of times since 1970, from 2001 on, by their units.
var epochs = []struct {
	from, to float64
	unit     time.Duration
}{
	{1e9, 1e10, time.Second}, {1e12, 1e13, time.Millisecond}, {1e15, 1e16, time.Microsecond},
	{1e18, 9e18, time.Nanosecond},
}

// number reads a time that is a number: since 1970, or since some beginning.
func (s *stamps) number(text string, n float64, unit time.Duration) (time.Time, error) {
	if !s.found {
		s.unit = unit
		for _, e := range epochs {
			if n >= e.from && n < e.to {
				s.unit = e.unit
			}
		}
		if s.unit == 0 {
			return time.Time{}, errors.New("it may be seconds or milliseconds: name the column " +
				"timestamp_s or timestamp_ms")
		}
		s.found = true
	}
	if s.unit == 0 {
		return time.Time{}, errors.New("it is a number, but earlier timestamps are not")
	}
	most := math.MaxInt64 / int64(s.unit)
	if whole, err := strconv.ParseInt(text, 10, 64); err == nil && whole < most && whole > -most {
		return time.Unix(0, whole*int64(s.unit)).UTC(), nil
	}
	if math.Abs(n)*float64(s.unit) > math.MaxInt64/2 {
		return time.Time{}, errors.New("it is too large")
	}
	whole, part := math.Modf(n) // a float64 has seconds since 1970 to a microsecond
	at := time.Unix(0, int64(whole)*int64(s.unit)).Add(time.Duration(part * float64(s.unit)))
	return at.Round(time.Microsecond).UTC(), nil
}
