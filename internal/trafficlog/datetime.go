package trafficlog

import (
	"bytes"
	"strings"
	"time"
)

// dateTime has the parts of a written time. One pass over its numbers and words covers all the
// combinations of date, clock and zone styles, each of which would need a layout for time.Parse.
type dateTime struct {
	numbers   [3]int // of the date, as they are written
	count     int    // of numbers
	separator byte   // follows the first number
	longYear  bool   // a number has four digits
	month     int    // if it is written as a name

	clock, offset           time.Duration
	hasClock, hasOffset     bool
	hasSeconds, hasFraction bool
	zoneName                []byte // an abbreviation other than UTC
}

// dateWords maps the names of months to their numbers, and words without information to 0.
var dateWords = func() map[string]int {
	words := map[string]int{"sept": 9, "at": 0, "st": 0, "nd": 0, "rd": 0, "th": 0}
	add := func(name string, value int) {
		name = strings.ToLower(name)
		words[name], words[name[:3]] = value, value
	}
	for month := time.January; month <= time.December; month++ {
		add(month.String(), int(month))
	}
	for day := time.Sunday; day <= time.Saturday; day++ {
		add(day.String(), 0)
	}
	return words
}()

// scan reports whether text is a complete date, with an optional time of day and zone.
func (d *dateTime) scan(text []byte) bool {
	for len(text) > 0 {
		n := 0 // the bytes consumed; 0 is a syntax error
		switch c := text[0]; {
		case isDigit(c):
			n = d.scanNumber(text)
		case isLetter(c):
			n = d.scanWord(text)
		case d.hasClock && (c == '+' || c == '-' && (d.hasDate() || d.month != 0)):
			n = d.scanOffset(text)
		case d.hasOffset && (c == '(' || c == '['): // the zone's name, from JavaScript or Java
			n = len(text)
		case strings.IndexByte("-/ .,:_@[]'", c) >= 0:
			n = 1
		default: // spreadsheets put a narrow space before PM
			n = len(text) - len(bytes.TrimLeft(text, "\u00a0\u202f"))
		}
		if n == 0 {
			return false
		}
		text = text[n:]
	}
	return d.hasDate()
}

func (d *dateTime) hasDate() bool { return d.count+min(d.month, 1) == 3 }

func (d *dateTime) scanNumber(text []byte) int {
	n, next := countDigits(text), byte(0)
	if n < len(text) {
		next = text[n]
	}
	switch {
	case !d.hasClock && (d.hasDate() || n <= 2 && next == ':'):
		return d.scanClock(text)
	case d.count == 0 && (n == len("20060102") || n == len("20060102150405")):
		d.numbers = [3]int{int(atoi(text[:4])), int(atoi(text[4:6])), int(atoi(text[6:8]))}
		d.count, d.longYear = 3, true
		return len("20060102")
	case d.count == len(d.numbers) || n == 3 || n > 4:
		return 0
	case d.count == 0:
		d.separator = next
	}
	d.numbers[d.count], d.longYear = int(atoi(text[:n])), d.longYear || n == 4
	d.count++
	return n
}

// scanClock reads 15:04, 15:04:05, 15.04.05 or 150405. Seconds may have a fraction.
func (d *dateTime) scanClock(text []byte) int {
	var parts [3]int64
	n, count := countDigits(text), 1
	if n == len("150405") {
		parts, count = [3]int64{atoi(text[:2]), atoi(text[2:4]), atoi(text[4:6])}, 3
	} else if n <= 2 && n < len(text) && (text[n] == ':' || text[n] == '.') {
		parts[0] = atoi(text[:n])
		for mark := text[n]; count < 3 && n < len(text) && text[n] == mark; count++ {
			if countDigits(text[n+1:]) != 2 {
				return 0
			}
			parts[count] = atoi(text[n+1 : n+3])
			n += 3
		}
	}
	if count < 2 || parts[0] > 23 || parts[1] > 59 || parts[2] > 60 { // 60 is a leap second
		return 0
	}
	d.clock, d.hasClock = time.Duration(parts[0]*3600+parts[1]*60+parts[2])*time.Second, true
	if d.hasSeconds = count == 3; d.hasSeconds && n < len(text) && (text[n] == '.' || text[n] == ',') {
		digits := countDigits(text[n+1:])
		d.clock += time.Duration(nanoseconds(text[n+1:][:digits]))
		n, d.hasFraction = n+1+digits, digits > 0
	}
	return n
}

// nanoseconds converts the digits of a fraction of a second.
func nanoseconds(fraction []byte) int64 {
	n := atoi(fraction[:min(len(fraction), 9)])
	for range 9 - len(fraction) {
		n *= 10
	}
	return n
}

// scanOffset reads +2, +02, +0200 or +02:00.
func (d *dateTime) scanOffset(text []byte) int {
	n := 1 + countDigits(text[1:])
	hours, minutes := atoi(text[1:min(n, 3)]), int64(0)
	switch {
	case n == len("+0200"):
		minutes = atoi(text[3:5])
	case n == 1 || n > len("+02"):
		return 0
	case n < len(text) && text[n] == ':' && countDigits(text[n+1:]) == 2:
		minutes = atoi(text[n+1 : n+3])
		n += 3
	}
	if hours > 14 || minutes > 59 {
		return 0
	}
	d.offset, d.hasOffset = time.Duration(hours*60+minutes)*time.Minute, true
	if text[0] == '-' {
		d.offset = -d.offset
	}
	return n
}

func (d *dateTime) scanWord(text []byte) (n int) {
	var lower [len("september")]byte
	for ; n < len(text) && isLetter(text[n]); n++ {
		if n == len(lower) {
			return 0
		}
		lower[n] = text[n] | 0x20
	}
	switch string(lower[:n]) {
	case "t":
	case "z", "utc", "gmt":
		d.hasOffset = true
	case "am", "pm":
		if !d.hasClock || d.clock >= 13*time.Hour {
			return 0
		}
		if d.clock %= 12 * time.Hour; lower[0] == 'p' {
			d.clock += 12 * time.Hour
		}
	default:
		switch month, known := dateWords[string(lower[:n])]; {
		case known && (month == 0 || d.month == 0):
			d.month += month
		case !known && d.hasClock && n >= 3 && text[n-1] <= 'Z':
			d.zoneName = text[:n]
		default:
			return 0
		}
	}
	return n
}
