package trafficlog

import (
	"bytes"
	"cmp"
	"strconv"
	"time"
)

// The supported years, whose Unix nanoseconds fit into an int64 with room to spare.
const (
	minYear     = 1900
	maxYear     = 2199
	maxUnixNano = 7_258_118_400 * int64(time.Second) // the end of maxYear
)

const (
	timeHint = "want a time such as 2025-03-14T09:26:53Z or a Unix time; --time-field selects " +
		"another field"
	orderHint = "set --time-format to dmy, mdy or ymd"
)

var (
	errNoTime   = &lineError{cause: "time is missing", hint: timeHint}
	errTime     = &lineError{cause: "invalid time", hint: timeHint}
	errDateOnly = &lineError{cause: "date has no time of day",
		hint: "name both columns with --time-field DATE+TIME"}
	errUnit = &lineError{cause: "numeric time is not a recent Unix time, so its unit is unknown",
		hint: "set --time-format to s, ms, us or ns, or to excel for a spreadsheet's serial dates"}
	errRounded = &lineError{cause: "time was rounded to scientific notation",
		hint: "export the column with all its digits"}
	errAmbiguousTime = &lineError{cause: "the comma in a time may mark thousands or decimals",
		hint: "write times with a decimal point and no separators", fatal: true}
	errZoneName = &lineError{cause: "ambiguous time zone abbreviation", fatal: true,
		hint: "set --time-zone to the zone that uses it, such as America/Chicago"}
	errMixedZones = &lineError{cause: "some times have a zone and others have none", fatal: true,
		hint: "set --time-zone for those without one"}
	errDateOrder = &lineError{cause: "the order of day and month is ambiguous", hint: orderHint,
		fatal: true}
	errMixedOrder = &lineError{cause: "the file has both day-first and month-first dates",
		hint: orderHint, fatal: true}
)

var timeUnits = map[string]time.Duration{
	"s": time.Second, "sec": time.Second, "seconds": time.Second, "ms": time.Millisecond,
	"millis": time.Millisecond, "milliseconds": time.Millisecond, "us": time.Microsecond,
	"ns": time.Nanosecond,
}

// epochUnits has the unit of a Unix time since 2001, by its number of digits.
var epochUnits = [20]time.Duration{
	10: time.Second, 13: time.Millisecond, 16: time.Microsecond, 19: time.Nanosecond,
}

// timeParser converts the times of one file to Unix nanoseconds, and learns their date order.
type timeParser struct {
	format       string         // Options.TimeFormat
	zone         *time.Location // Options.Zone
	unit         time.Duration  // of all numbers; 0: detect it
	relativeUnit time.Duration  // of numbers that are not Unix times; 0: unknown
	order        string         // "dmy", "mdy", "ymd", or "" while it is unknown
	layout       timeLayout     // of the latest date

	sawLocal, sawZoned, sawRelative bool
	sawSeconds                      bool // a time was not written as hours and minutes
	sawFraction                     bool // a time had a fraction, or a unit below a second
	sawRepeated                     bool // a wall-clock time had two meanings

	direction    int64 // 1: oldest first; -1: newest first; 0: unknown
	previous     int64
	previousText []byte // a busy log repeats the same second
	digits       []byte
}

func newTimeParser(o Options) timeParser {
	p := timeParser{format: o.TimeFormat, zone: o.Zone, unit: timeUnits[o.TimeFormat]}
	if p.unit == 0 && p.format != "excel" {
		p.order = p.format
	}
	return p
}

// rewind prepares for another pass over the file. It keeps the date order.
func (p *timeParser) rewind(newestFirst bool) {
	p.previous, p.previousText, p.sawLocal, p.sawZoned = 0, nil, false, false
	if p.direction = 1; newestFirst {
		p.direction, p.previous = -1, maxUnixNano
	}
}

// setRelativeUnit changes the unit of the following relative times.
func (p *timeParser) setRelativeUnit(unit time.Duration) {
	p.relativeUnit, p.previousText = unit, p.previousText[:0]
}

// parse converts text, which must not be empty.
func (p *timeParser) parse(text []byte) (t int64, problem *lineError) {
	if bytes.Equal(text, p.previousText) {
		return p.previous, nil
	}
	if number, negative := bytes.CutPrefix(text, []byte("-")); p.scanNumber(number) {
		t, problem = p.parseNumber(number)
		p.sawSeconds = p.sawSeconds || problem == nil
		if negative && problem == nil {
			if t = -t; !p.sawRelative {
				problem = errTime
			}
		}
	} else {
		t, problem = p.parseDate(text)
	}
	switch {
	case problem != nil:
		return 0, problem
	case p.sawLocal && p.sawZoned && p.zone == nil:
		return 0, errMixedZones
	}
	p.previous, p.previousText = t, append(p.previousText[:0], text...)
	return t, nil
}

// scanNumber reports whether text is a number, and stores it in p.digits.
func (p *timeParser) scanNumber(text []byte) (ok bool) {
	if bytes.IndexByte(text, ':') >= 0 {
		return false
	}
	if p.digits, ok = appendDecimal(p.digits[:0], text, '.'); !ok {
		p.digits, ok = appendDecimal(p.digits[:0], text, ',')
	}
	return ok
}

func (p *timeParser) parseNumber(text []byte) (int64, *lineError) {
	whole, fraction, _ := bytes.Cut(p.digits, []byte("."))
	n, err := strconv.ParseInt(string(whole), 10, 64)
	if err != nil || len(whole) >= len(epochUnits) {
		return 0, errTime
	}
	epochUnit := epochUnits[len(whole)]
	if p.sawRelative { // a long trace in microseconds reaches ten digits
		epochUnit = 0
	}
	unit := int64(cmp.Or(p.unit, epochUnit, p.relativeUnit))
	switch exponent := bytes.IndexByte(text, 'E'); {
	case p.format == "excel":
		return p.parseSerialDate()
	case epochUnit != 0 && exponent >= 0 && exponent <= len("1.74194"): // a spreadsheet's default
		return 0, errRounded
	case unit == 0 || p.unit == 0 && epochUnit == 0 && p.sawZoned:
		return 0, errUnit
	case n >= maxUnixNano/unit:
		return 0, errTime
	case epochUnit != 0:
		p.sawZoned = true
	default:
		if problem := p.checkRelative(text); problem != nil {
			return 0, problem
		}
	}
	p.sawFraction = p.sawFraction || unit < int64(time.Second) || hasFraction(text, whole)
	return n*unit + nanoseconds(fraction)*unit/int64(time.Second), nil
}

// nanoseconds converts the digits of a fraction of a second.
func nanoseconds(fraction []byte) int64 {
	n := atoi(fraction[:min(len(fraction), 9)])
	for range 9 - len(fraction) {
		n *= 10
	}
	return n
}

// hasFraction reports whether the text of a number has a decimal mark after its whole part.
func hasFraction(text, whole []byte) bool {
	digits := 0
	for _, c := range text {
		if isDigit(c) {
			digits++
		} else if (c == '.' || c == ',') && digits >= len(whole) {
			return true
		}
	}
	return false
}

// checkRelative rejects a relative time such as 1,500, which may be 1.5 or 1500.
func (p *timeParser) checkRelative(text []byte) *lineError {
	if _, after, ok := bytes.Cut(text, []byte(",")); ok && len(after) == 3 && text[0] != '0' &&
		len(text) <= len("999,999") {
		return errAmbiguousTime
	}
	p.sawRelative = true
	return nil
}

// parseSerialDate converts a spreadsheet's days since 1899-12-30, to the millisecond.
func (p *timeParser) parseSerialDate() (int64, *lineError) {
	const unixEpochDay, millisPerDay, lastDay = 25569, 86400e3, 109574
	days, err := strconv.ParseFloat(string(p.digits), 64)
	if err != nil || days < unixEpochDay || days > lastDay {
		return 0, errTime
	}
	return p.inZone(time.UnixMilli(int64((days-unixEpochDay)*millisPerDay+0.5)), "")
}

// inZone converts a wall-clock time, given as UTC, with an optional zone abbreviation. In the hour
// that repeats when daylight saving time ends, the time with the smaller distance applies.
func (p *timeParser) inZone(wall time.Time, abbreviation string) (int64, *lineError) {
	if p.zone == nil {
		if abbreviation != "" {
			return 0, errZoneName
		}
		p.sawLocal = true
		return wall.UnixNano(), nil
	}
	best, problem := int64(0), errTime // the clocks skipped this time
	if abbreviation != "" {
		problem = errZoneName
	}
	for _, shift := range [...]time.Duration{-24 * time.Hour, 24 * time.Hour} {
		_, offset := wall.Add(shift).In(p.zone).Zone()
		t := wall.Add(-time.Duration(offset) * time.Second)
		name, actual := t.In(p.zone).Zone()
		if actual != offset || abbreviation != "" && name != abbreviation {
			continue
		}
		p.sawRepeated = p.sawRepeated || problem == nil && t.UnixNano() != best
		if problem != nil || p.distance(t.UnixNano()) < p.distance(best) {
			best, problem = t.UnixNano(), nil
		}
	}
	return best, problem
}

// distance says how badly t fits after the previous line. A step in the file's direction counts a
// fifth, so a step back of up to 10 minutes is disorder, and a longer one is the clock change.
func (p *timeParser) distance(t int64) int64 {
	step := t - p.previous
	if forward := step * p.direction; forward > 0 {
		return forward / 5
	}
	return max(step, -step)
}
