package trafficlog

import (
	"bytes"
	"slices"
	"strings"
)

// fieldType restricts what a field of a pattern matches.
type fieldType struct {
	// check reports whether text is valid, and returns the field's value. nil accepts any text.
	check func(text []byte) ([]byte, bool)
	// length returns the length of the field at the start of a text, or -1. It may be nil.
	length func(text []byte) int
	// lazy extends the field, over white space too, until the rest of the pattern matches.
	lazy bool
}

var fieldTypes = map[string]fieldType{
	"":          {},
	"text":      {lazy: true},
	"word":      {check: accept(isWord), length: wordLength},
	"number":    {check: checkNumber},
	"address":   {check: checkAddress},
	"endpoint":  {check: checkEndpoint},
	"hostname":  {check: accept(isHostname)},
	"status":    {check: accept(isStatus)},
	"user":      {check: checkUser, lazy: true},
	"time":      {check: accept(mayBeTime), length: timeLength},
	"timestamp": {check: accept(isTimestamp)},
	"file":      {check: accept(isFilled), length: fileNameLength},
	"words":     {length: lengthBeforeObject},
	"scheme":    {check: oneOf("http https h2 h3 grpc grpcs ws wss")},
	"stream":    {check: oneOf("stdout stderr")},
	"month":     {check: oneOf("Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec")},
}

// findFieldType returns a named type. The default for a client address or a time checks its form,
// so that a line with other columns is unreadable instead of misread.
func findFieldType(field, name string) (t fieldType, known bool) {
	if name == "" && !strings.Contains(field, ",") {
		field = normalize(field)
		if ip, _ := resolve([]string{field}, "ip"); ip != nil {
			name = "address"
		} else if slices.Contains(timeNames, field) && field != "date" &&
			!strings.HasPrefix(field, "request") {
			name = "time"
		}
	}
	t, known = fieldTypes[name]
	return t, known
}

func accept(valid func([]byte) bool) func([]byte) ([]byte, bool) {
	return func(text []byte) ([]byte, bool) { return text, valid(text) }
}

func oneOf(list string) func([]byte) ([]byte, bool) {
	words := strings.Fields(list)
	return accept(func(text []byte) bool {
		return slices.ContainsFunc(words, func(word string) bool { return word == string(text) })
	})
}

func isWord(text []byte) bool { return wordLength(text) == len(text) }

// checkNumber accepts the "-" of a missing value, and HAProxy's "+" for one that is not final.
func checkNumber(text []byte) ([]byte, bool) {
	text = bytes.TrimPrefix(text, []byte("+"))
	return text, len(text) > 0 &&
		!slices.ContainsFunc(text, func(c byte) bool { return !isDigit(c) && c != '.' && c != '-' })
}

func isStatus(text []byte) bool {
	return len(text) == 3 && countDigits(text) == 3 || string(text) == "-"
}

// checkAddress returns the first of a list of addresses, each of which may have a port.
func checkAddress(list []byte) ([]byte, bool) {
	address := firstAddress(list)
	return address, LooksLikeIP(address) && !hasLineNumber(address)
}

// checkEndpoint removes the port from ADDRESS:PORT, in which IPv6 needs no brackets.
func checkEndpoint(text []byte) ([]byte, bool) {
	i := bytes.LastIndexByte(text, ':')
	if i < 0 || i+1 == len(text) || i+1+countDigits(text[i+1:]) < len(text) {
		return nil, false
	}
	if string(text[:i]) == "unix" {
		return text[:i], true
	}
	return checkAddress(text[:i])
}

// isHostname also accepts nginx's "unix:" and the hash of an address.
func isHostname(text []byte) bool {
	return string(text) == "unix:" || len(text) > 0 && !bytes.ContainsAny(text, ": [<|")
}

// checkUser accepts spaces, but not the "-" of a further empty column.
func checkUser(text []byte) ([]byte, bool) {
	if string(text) == `""` { // Apache's empty user name
		return text[:0], true
	}
	return text, len(text) < 3 || !bytes.HasPrefix(text, []byte("- ")) &&
		!bytes.HasSuffix(text, []byte(" -")) && !bytes.Contains(text, []byte(" - "))
}

func mayBeTime(text []byte) bool {
	return slices.ContainsFunc(text, isDigit) && bytes.IndexByte(text, '[') < 0
}

// isTimestamp reports whether text starts like a time of RFC 3339.
func isTimestamp(text []byte) bool {
	return len(text) >= len("2006-01-02T15:04:05") && countDigits(text) == 4 && text[4] == '-' &&
		text[10] == 'T' && text[13] == ':'
}

// timeLength returns the length of a word, with a time of day and a UTC offset that follow it.
func timeLength(text []byte) int {
	n := wordLength(text)
	for n+1 < len(text) && text[n] == ' ' {
		next := text[n+1:][:wordLength(text[n+1:])]
		clock := countDigits(next) == 2 && len(next) > 2 && next[2] == ':' &&
			bytes.IndexByte(text[:n], ':') < 0
		offset := len(next) >= len("+0100") && (next[0] == '+' || next[0] == '-') && isDigit(next[1])
		if !clock && !offset {
			break
		}
		n += 1 + len(next)
	}
	return n
}

// fileNameLength finds the FILE in grep's FILE:LINE. An address or a host with a port has none.
func fileNameLength(text []byte) int {
	word := text[:wordLength(text)]
	i := bytes.IndexByte(word, ':')
	if i < 0 || bytes.ContainsAny(word[:i], `["`) || countDigits(word) == i || LooksLikeIP(word) ||
		i+1+countDigits(word[i+1:]) == len(word) || isTimestamp(word) {
		return -1
	}
	return i
}

// lengthBeforeObject returns the length of a few words that a JSON object follows, or -1. Text with
// a separator is not such a prefix, but a row of a table.
func lengthBeforeObject(text []byte) int {
	const maxWords = 3
	i := bytes.Index(text, []byte(` {"`))
	if i < 0 || bytes.ContainsAny(text[:i], ",;\t|\"") ||
		bytes.Count(text[:i], []byte(" ")) >= maxWords {
		return -1
	}
	return i
}

// hasLineNumber reports whether grep -n has put a number before an address. The first group of an
// assigned IPv6 address has four digits, or is 0 or 64 (RFC 6052).
func hasLineNumber(address []byte) bool {
	n := countDigits(address)
	return n > 0 && n < len(address) && address[n] == ':' &&
		(!LooksLikeIP(address) || n != 4 && address[0] != '0' && string(address[:n]) != "64")
}

// LooksLikeIP reports whether text has the form of an address. Unlike netip, it does not allocate.
func LooksLikeIP(text []byte) bool {
	text, _, _ = bytes.Cut(text, []byte("%")) // an IPv6 zone
	var dots, colons, letters int
	for _, c := range text {
		switch {
		case isDigit(c):
		case c == '.':
			dots++
		case c == ':' && dots == 0:
			colons++
		case c|0x20 >= 'a' && c|0x20 <= 'f':
			letters++
		default:
			return false
		}
	}
	return dots == 3 && colons+letters == 0 || colons >= 6 || bytes.Contains(text, []byte("::"))
}
