package keycsv

import (
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/leased-io/leased/internal/textfile"
)

const months = `(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]{0,6}`

// converted matches text that a spreadsheet converts to a number, date, time or boolean.
var converted = regexp.MustCompile(`(?i)^(?:` +
	`[(.,]?\d[\d.,:/+%() et-]*(?:[ap]m?|z|\p{Sc})?|` +
	`(?:\d+[ ./-]*)?` + months + `[ ./-]*\d[\d ,./-]*|\d+[ ./-]*` + months + `|` +
	`true|false|wahr|falsch|vrai|faux|verdadero|falso)$`)

// damaged matches what a spreadsheet leaves of a key that it has converted: scientific notation, a
// short date, or an error value.
var damaged = regexp.MustCompile(`^(?:\d(?:[.,]\d+)?E[+-]\d{2,3}|` +
	`\d{1,2}-(?:Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)|` +
	`#(?:NAME\?|VALUE!|REF!|DIV/0!|NUM!|N/A|ERROR!|##+))$`)

// signedNumber matches text that starts like a formula, but that a spreadsheet reads as a number.
var signedNumber = regexp.MustCompile(`^[+-]\d+(?:\.\d+)?$`)

// Text returns s as a cell that no spreadsheet runs. It puts an apostrophe before a formula, such
// as "=1+1", and changes nothing else. ReadFrom removes the apostrophe.
func Text(s string) string {
	if isFormula(s) {
		return "'" + s
	}
	return s
}

// isFormula ignores leading apostrophes, so that the cells of the keys "'=1" and "=1" differ. It
// ignores leading white space, because a spreadsheet may trim it.
func isFormula(s string) bool {
	s = trim(strings.TrimLeft(s, "'"))
	first, _ := utf8.DecodeRuneInString(s)
	return strings.ContainsRune("=+-@＝＋－＠", first) && !signedNumber.MatchString(s)
}

// keyText is Text for a key in an export. It also marks a key that ReadFrom would change or reject.
func keyText(key string) string {
	if read, _ := fromText(key); read != key || damaged.MatchString(key) ||
		textfile.IsSummaryLabel(key) {
		return "'" + key
	}
	return Text(key)
}

// mayBeMarked reports whether an apostrophe before s marks it as text, and so is not part of it.
// People mark what a spreadsheet would run or convert, and what reads like a summary row's label.
func mayBeMarked(s string) bool {
	if s = strings.TrimLeft(s, "'"); s == "" {
		return false
	}
	first, _ := utf8.DecodeRuneInString(s)
	return strings.ContainsRune("=+-@#＝＋－＠", first) || unicode.Is(unicode.Sc, first) ||
		trim(s) != s || converted.MatchString(s) || textfile.IsSummaryLabel(s)
}

// fromText is the inverse of Text and keyText. It also reads ="007", which other programs write for
// the same purpose. marked reports that the cell was marked as text in one of these ways.
func fromText(cell string) (s string, marked bool) {
	if rest, ok := strings.CutPrefix(cell, "'"); ok && mayBeMarked(rest) {
		return rest, true
	}
	s = trim(cell)
	if len(s) > len(`=""`) && strings.HasPrefix(s, `="`) && strings.HasSuffix(s, `"`) {
		return s[2 : len(s)-1], true
	}
	return s, false
}

// trim removes surrounding white space, including the zero-width characters of pasted text.
func trim(s string) string {
	return strings.TrimFunc(s, func(r rune) bool {
		return unicode.IsSpace(r) || r == '\ufeff' || r == '\u200b'
	})
}

// exactDigits is how many digits of a number a spreadsheet keeps. It replaces the others with 0.
const exactDigits = 15

// longNumber reports whether key is a number with more than exactDigits digits, and whether all
// further digits are 0.
func longNumber(key string) (long, rounded bool) {
	if len(key) <= exactDigits || strings.Trim(key, "0123456789") != "" {
		return false, false
	}
	return true, strings.Trim(key[exactDigits:], "0") == ""
}
