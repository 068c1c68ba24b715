package budget

import (
	"fmt"
	"time"
)

// Zone holds the rules of a time zone, parsed from a TZif file (RFC 8536). It never reads the
// host's time zone database. All replicas get the data from the same log entry, and therefore
// compute the same windows.
type Zone struct {
	name string
	loc  *time.Location
}

// MaxZoneData bounds the TZif bytes of a zone. The largest zone has less than 2,000.
const MaxZoneData = 8 << 10

// NewZone returns the zone that TZif bytes describe. It returns a *FieldError if the name or the
// bytes are malformed.
func NewZone(name string, data []byte) (*Zone, error) {
	if !validZone(name) {
		return nil, &FieldError{Field: "zone", Value: Quote(name), Allowed: allowedZone}
	}
	if len(data) > MaxZoneData {
		return nil, &FieldError{Field: "zone data", Value: fmt.Sprintf("%d bytes", len(data)),
			Allowed: fmt.Sprintf("0..%d bytes", MaxZoneData)}
	}
	loc, err := time.LoadLocationFromTZData(name, data)
	if err != nil {
		return nil, &FieldError{Field: "zone data", Value: Quote(string(data)),
			Allowed: "TZif bytes of a time zone"}
	}
	return &Zone{name, loc}, nil
}

// UTC is the zone that needs no data.
var UTC = &Zone{UTCZone, time.UTC}

// Name returns the zone's name.
func (z *Zone) Name() string { return z.name }

// Time returns c in the zone.
func (z *Zone) Time(c Calendar) time.Time { return c.UTC().In(z.loc) }

// Start returns when the window that c lies in began. End returns when the next one begins.
//
// A minute or an hour begins when the zone's clocks show a full one. A day begins when clocks show
// its date for the first time, a week with its Monday, and a month with its first day. So a day on
// which clocks are set forward or back is shorter or longer, an hour that clocks show twice is two
// windows, and a date that a zone skips has no window. Whatever a zone does, there is no gap
// between windows.
func (z *Zone) Start(a Align, c Calendar) Calendar {
	if unit := a.clock(); unit > 0 {
		return z.fullBefore(unit, c)
	}
	first := firstOf(a, z.reached(c))
	// The search begins well before that date. Zones skip a day at most.
	return z.reaches(first, c.Add(-a.period()-3*day))
}

// End returns the first instant after the window that c lies in.
func (z *Zone) End(a Align, c Calendar) Calendar {
	if unit := a.clock(); unit > 0 {
		return z.fullAfter(unit, c)
	}
	return z.reaches(nextOf(a, z.reached(c)), c)
}

// clock returns the unit of windows that begin when clocks show a full minute or hour. It returns 0
// for windows that begin with a date.
func (a Align) clock() time.Duration {
	if a == AlignMinute || a == AlignHour {
		return a.period()
	}
	return 0
}

// regime is a stretch of time during which the zone's offset from UTC stays the same.
type regime struct {
	offset   time.Duration
	from, to Calendar // to is after it
}

// The bounds of a regime that has always been or will always be.
const (
	beginning = Calendar(-1 << 62)
	forever   = Calendar(1<<63 - 1)
)

// regimeAt returns the regime that c lies in, or the part of it that surrounds c.
func (z *Zone) regimeAt(c Calendar) regime {
	t := z.Time(c)
	_, seconds := t.Zone()
	r := regime{time.Duration(seconds) * time.Second, beginning, forever}
	from, to := t.ZoneBounds()
	// Nobody asks about instants that do not fit nanoseconds, so a bound there counts as none.
	if !from.IsZero() && from.Unix() > int64(beginning/1e9) {
		r.from = CalendarOf(from)
	}
	if !to.IsZero() && to.Unix() < int64(forever/1e9) {
		r.to = CalendarOf(to)
	}
	// For a rule that holds for all years to come, package time returns the bounds of one year, and
	// gives leap years 365 days. The last day of a leap year then lies behind the end of its year.
	if r.to <= c {
		r.to = r.to.Add(day)
	}
	return r
}

// fullAfter returns the first instant after c at which clocks show a full unit.
func (z *Zone) fullAfter(unit time.Duration, c Calendar) Calendar {
	for {
		r := z.regimeAt(c)
		at := c.Add(unit - floorMod(int64(c)+int64(r.offset), unit))
		if at < r.to {
			return at
		}
		if next := z.regimeAt(r.to); floorMod(int64(r.to)+int64(next.offset), unit) == 0 {
			return r.to
		}
		c = r.to
	}
}

// fullBefore returns the last instant up to c at which clocks showed a full unit.
func (z *Zone) fullBefore(unit time.Duration, c Calendar) Calendar {
	for {
		r := z.regimeAt(c)
		at := c.Add(-floorMod(int64(c)+int64(r.offset), unit))
		if at >= r.from {
			return at
		}
		c = r.from - 1
	}
}

// date counts days from 1970-01-01.
type date int64

func (r regime) date(c Calendar) date {
	local := int64(c) + int64(r.offset)
	return date((local - int64(floorMod(local, day))) / int64(day))
}

// reached returns the latest date that clocks showed up to c. Clocks that are set back across
// midnight show the day before again, but its window is over.
func (z *Zone) reached(c Calendar) date {
	r := z.regimeAt(c)
	d := r.date(c)
	if r.from > beginning && c.Sub(r.from) < 2*day {
		d = max(d, z.regimeAt(r.from-1).date(r.from-1))
	}
	return d
}

// reaches returns the first instant from c on at which clocks show d or a later date.
func (z *Zone) reaches(d date, c Calendar) Calendar {
	for {
		r := z.regimeAt(c)
		midnight := Calendar(int64(d)*int64(day) - int64(r.offset))
		if at := max(c, midnight); at < r.to {
			return at
		}
		c = r.to
	}
}

// civil returns the beginning of d in UTC, to compute with its year, month and day.
func (d date) civil() time.Time { return time.Unix(int64(d)*int64(day/time.Second), 0).UTC() }

func dateOf(t time.Time) date { return date(t.Unix() / int64(day/time.Second)) }

// firstOf returns the first date of the day, week or month that d lies in.
func firstOf(a Align, d date) date {
	switch a {
	case AlignWeek:
		return d - date(floorMod(int64(d)+3, 7)) // 1970-01-01 was a Thursday
	case AlignMonth:
		t := d.civil()
		return d - date(t.Day()-1)
	default:
		return d
	}
}

// nextOf returns the first date after the day, week or month that d lies in.
func nextOf(a Align, d date) date {
	switch a {
	case AlignWeek:
		return firstOf(a, d) + 7
	case AlignMonth:
		return dateOf(firstOf(a, d).civil().AddDate(0, 1, 0))
	default:
		return d + 1
	}
}

// floorMod returns n modulo m, in 0..m-1.
func floorMod(n int64, m time.Duration) time.Duration {
	r := n % int64(m)
	if r < 0 {
		r += int64(m)
	}
	return time.Duration(r)
}
