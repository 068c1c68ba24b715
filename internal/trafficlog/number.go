package trafficlog

import (
	"bytes"
	"strconv"
	"strings"
	"unicode/utf8"
)

const (
	// maxDigits always fit into an int64.
	maxDigits = 18
	// groupSeparators may separate thousands.
	groupSeparators = ".,_' \u00a0\u202f\u2009\u2019"

	decimalHint = "name the decimal mark with --decimal point or --decimal comma"
)

var (
	errNumber          = &lineError{cause: "not a number"}
	errTokens          = &lineError{cause: "a token count is not a whole number"}
	errAmbiguousNumber = &lineError{hint: decimalHint, fatal: true,
		cause: "ambiguous number, whose separator may mark thousands or decimals"}
	errMixedMarks = &lineError{hint: decimalHint, fatal: true,
		cause: "the file has both decimal points and decimal commas"}
)

// numberParser converts the numbers of one file, and learns their decimal mark.
type numberParser struct {
	mark  byte // 0: not known yet
	fixed bool // by an option
	// preferPoint reads 1.234 as a fraction while the mark is unknown. Locales with a decimal comma
	// do not write JSON or comma-separated files that way.
	preferPoint bool
}

func newNumberParser(decimal string, preferPoint bool) numberParser {
	mark := map[string]byte{"point": '.', "comma": ','}[decimal]
	return numberParser{mark: mark, fixed: mark != 0, preferPoint: preferPoint}
}

// append appends a number as digits with an optional decimal point.
func (p *numberParser) append(dst, text []byte) ([]byte, *lineError) {
	if countDigits(text) == len(text) {
		return append(dst, text...), nil
	}
	if !isDigit(text[0]) || !isDigit(text[len(text)-1]) {
		text = bytes.Trim(text, "$+ \u00a0")
	}
	if p.mark != 0 {
		if out, ok := appendDecimal(dst, text, p.mark); ok {
			return out, nil
		}
	}
	_, withPoint := appendDecimal(dst, text, '.')
	_, withComma := appendDecimal(dst, text, ',')
	mark := byte('.')
	switch {
	case p.fixed || !withPoint && !withComma:
		return dst, errNumber
	case p.mark != 0:
		return dst, errMixedMarks
	case !withComma:
		p.mark = '.'
	case !withPoint:
		p.mark, mark = ',', ','
	case bytes.ContainsRune(text, ',') || bytes.ContainsRune(text, '.') && !p.preferPoint:
		return dst, errAmbiguousNumber
	}
	dst, _ = appendDecimal(dst, text, mark)
	return dst, nil
}

// appendDecimal is append for a given decimal mark. It drops the fraction's trailing zeros.
func appendDecimal(dst, text []byte, mark byte) (out []byte, ok bool) {
	n := countDigits(text)
	out, rest := append(dst, text[:n]...), text[n:]
	for first := rune(0); n >= 1 && n <= 3 && text[0] != '0' && len(rest) > 0 && rest[0] != mark; {
		r, size := utf8.DecodeRune(rest)
		if first != 0 && r != first || !strings.ContainsRune(groupSeparators, r) ||
			countDigits(rest[size:]) != 3 {
			break
		}
		first, out, rest = r, append(out, rest[size:size+3]...), rest[size+3:]
	}
	if n == 0 {
		out = append(out, '0')
	}
	if len(rest) > 0 && rest[0] == mark {
		digits := countDigits(rest[1:])
		if fraction := bytes.TrimRight(rest[1:1+digits], "0"); len(fraction) > 0 {
			out = append(append(out, '.'), fraction...)
		}
		n, rest = n+digits, rest[1+digits:]
	}
	if n == 0 || len(rest) == 0 || rest[0] != 'e' && rest[0] != 'E' {
		return out, n > 0 && len(rest) == 0
	}
	out = append(out, rest...)
	value, err := strconv.ParseFloat(string(out[len(dst):]), 64)
	return strconv.AppendFloat(out[:len(dst)], value, 'f', -1, 64), err == nil
}

func isDigit(c byte) bool  { return c-'0' < 10 }
func isLetter(c byte) bool { return (c|0x20)-'a' < 26 }

// countDigits returns the number of digits at the start of text.
func countDigits(text []byte) (n int) {
	for n < len(text) && isDigit(text[n]) {
		n++
	}
	return n
}

// atoi converts digits whose value fits into an int64.
func atoi(digits []byte) (n int64) {
	for _, c := range digits {
		n = n*10 + int64(c-'0')
	}
	return n
}
