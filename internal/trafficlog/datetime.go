package trafficlog

import (
	"bytes"
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"
)

// The layouts of dates, by the order of their parts. Those of order "" have only one meaning.
var dateLayouts = map[string][]string{
	"": {time.DateOnly, "2/Jan/2006", "2006-1-2", "2006/1/2", "2006.1.2", "Jan 2, 2006",
		"January 2, 2006", "2 Jan 2006", "2 January 2006", "2-Jan-2006", "2-Jan-06",
		"Mon, 2 Jan 2006"},
	"dmy": {"2/1/2006", "2.1.2006", "2-1-2006", "2/1/06", "2.1.06", "2-1-06"},
	"mdy": {"1/2/2006", "1.2.2006", "1-2-2006", "1/2/06", "1.2.06", "1-2-06"},
	"ymd": {"06/1/2", "06.1.2", "06-1-2"},
}

// zoneLayouts are the layouts of what follows the time of day.
var zoneLayouts = []string{"", "Z07:00", "Z0700", "Z07", " Z07:00", " Z0700", " Z07", " MST"}

// basicLayouts are those of ISO 8601 without separators.
var basicLayouts = []string{"20060102T150405Z0700", "20060102T150405"}

// timeParts splits a time into date, separator, seconds, the space before AM or PM, that word, and
// zone. Spreadsheets write a no-break space before AM.
var timeParts = regexp.MustCompile(`^(.*?\d)([T:_]|,? +(?:@ |at )?)\d\d?:\d\d(:\d\d(?:[.,]\d+)?)?` +
	`(?:([ \x{a0}\x{202f}]?)([AP]M|[ap]m))?(.*)$`)

// timeLayout is a layout for time.Parse, and what times of that layout state.
type timeLayout struct {
	text                               string
	hasSeconds, hasOffset, hasZoneName bool
}

// parse reads a time of the layout. Go also takes "+03" and "GMT+1" for names of zones, and then
// ignores their offsets.
func (l timeLayout) parse(text string) (time.Time, error) {
	t, err := time.ParseInLocation(l.text, text, time.UTC)
	if name, _ := t.Zone(); l.hasZoneName && strings.ContainsAny(name, "+-") {
		return t, errors.New("trafficlog: an offset is no zone name")
	}
	return t, err
}

// withoutZoneName drops the name after an offset, as in "+0100 CET", because the offset decides.
func withoutZoneName(text []byte) []byte {
	end := bytes.LastIndexByte(text, ' ')
	start := end - len(" +0100")
	if start >= 0 && text[start] == ' ' && (text[start+1] == '+' || text[start+1] == '-') {
		return text[:end]
	}
	return text
}

// findLayout returns the first of the layouts that parses text.
func findLayout(layouts []string, text string) (layout string, ok bool) {
	i := slices.IndexFunc(layouts, func(layout string) bool {
		_, err := time.ParseInLocation(layout, text, time.UTC)
		return err == nil
	})
	if i < 0 {
		return "", false
	}
	return layouts[i], true
}

// isDate reports whether text is a date in any order, with or without a time of day.
func isDate(text string) bool {
	if parts := timeParts.FindStringSubmatch(text); parts != nil {
		text = parts[1]
	}
	for _, layouts := range dateLayouts {
		if _, ok := findLayout(layouts, text); ok {
			return true
		}
	}
	_, ok := findLayout(basicLayouts, text)
	return ok
}

// parseDate converts a date with a time of day. It tries the previous time's layout first.
func (p *timeParser) parseDate(text []byte) (int64, *lineError) {
	text, layout := withoutZoneName(text), p.layout
	t, err := layout.parse(string(text))
	if err != nil {
		var problem *lineError
		layout, problem = p.detectLayout(string(text))
		if problem != nil {
			return 0, problem
		}
		t, err = layout.parse(string(text))
	}
	if err != nil || t.Year() < minYear || t.Year() > maxYear {
		return 0, errTime
	}
	p.sawSeconds = p.sawSeconds || layout.hasSeconds
	p.sawFraction = p.sawFraction || hasFractionalSeconds(text)
	switch zone, _ := t.Zone(); {
	case layout.hasOffset, layout.hasZoneName && (zone == "UTC" || zone == "GMT"):
		p.sawZoned = true
		return t.UnixNano(), nil
	case layout.hasZoneName:
		return p.inZone(t, zone)
	}
	return p.inZone(t, "")
}

// hasFractionalSeconds reports whether a time has a fraction, even one of zero.
func hasFractionalSeconds(text []byte) bool {
	i := max(bytes.LastIndexByte(text, '.'), bytes.LastIndexByte(text, ','))
	return i >= len(":05") && text[i-len(":05")] == ':' ||
		i == len("20060102T150405") && text[len("20060102")] == 'T'
}

// detectLayout composes the layout of a time from those of its parts. It stores the layout for the
// following times, unless it has guessed the order of a date such as 03/03/2025.
func (p *timeParser) detectLayout(text string) (timeLayout, *lineError) {
	if basic, ok := findLayout(basicLayouts, text); ok {
		p.layout = timeLayout{text: basic, hasSeconds: true,
			hasOffset: strings.Contains(basic, "Z07")}
		return p.layout, nil
	}
	parts := timeParts.FindStringSubmatch(text)
	switch {
	case parts == nil && isDate(text):
		return timeLayout{}, errDateOnly
	case parts == nil:
		return timeLayout{}, errTime
	}
	separator, seconds, space, meridiem := parts[2], parts[3], parts[4], parts[5]
	zone, ok := findLayout(zoneLayouts, parts[6])
	if !ok {
		return timeLayout{}, errTime
	}
	date, unambiguous := findLayout(dateLayouts[""], parts[1])
	if !unambiguous {
		var problem *lineError
		date, problem = p.orderedLayout(parts[1])
		if problem != nil {
			return timeLayout{}, problem
		}
	}
	clock := "15:04"
	if seconds != "" {
		clock += ":05"
	}
	switch meridiem {
	case "AM", "PM":
		clock = "3" + clock[len("15"):] + space + "PM"
	case "am", "pm":
		clock = "3" + clock[len("15"):] + space + "pm"
	}
	layout := timeLayout{text: date + separator + clock + zone, hasSeconds: seconds != "",
		hasOffset: strings.Contains(zone, "Z07"), hasZoneName: strings.Contains(zone, "MST")}
	if unambiguous || p.order != "" {
		p.layout = layout
	}
	return layout, nil
}

// orderedLayout returns the layout of a date whose meaning depends on the file's date order. It
// learns the order from a date that is valid in only one.
func (p *timeParser) orderedLayout(date string) (string, *lineError) {
	if p.order != "" && p.order == p.format {
		layout, ok := findLayout(dateLayouts[p.order], date)
		if !ok {
			return "", errTime
		}
		return layout, nil
	}
	dayFirst, isDayFirst := findLayout(dateLayouts["dmy"], date)
	monthFirst, isMonthFirst := findLayout(dateLayouts["mdy"], date)
	evidence := ""
	switch {
	case !isDayFirst && !isMonthFirst:
		return "", errTime
	case strings.HasSuffix(cmp.Or(dayFirst, monthFirst), "-06"): // 25-03-14 may start with the year
		return "", errDateOrder
	case !isDayFirst:
		evidence = "mdy"
	case !isMonthFirst, strings.Contains(date, ".") && p.order == "":
		evidence = "dmy"
	}
	p.order = cmp.Or(p.order, evidence)
	switch {
	case evidence != "" && evidence != p.order:
		return "", errMixedOrder
	case p.order == "mdy":
		return monthFirst, nil
	case p.order == "dmy":
		return dayFirst, nil
	}
	t, _ := time.ParseInLocation(dayFirst, date, time.UTC) // findLayout has parsed it
	if t.Day() != int(t.Month()) {
		return "", errDateOrder
	}
	return dayFirst, nil
}
