// Package quote quotes text in the same way in every release of Go. The characters that strconv and
// %q escape depend on Go's Unicode version, so nodes of two builds would disagree on any replicated
// text that they produce.
//
// The Go API of this package may change in any release.
package quote

import (
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/rangetable"
)

// assigned has the characters of the Unicode version with which release 0.5.0 was built.
var assigned = rangetable.Assigned("15.0.0")

// IsPrint is unicode.IsPrint for Unicode 15.
func IsPrint(r rune) bool { return unicode.IsPrint(r) && unicode.Is(assigned, r) }

// String is strconv.Quote for Unicode 15.
func String(s string) string {
	var quoted strings.Builder
	for _, r := range strconv.Quote(s) {
		if IsPrint(r) {
			quoted.WriteRune(r)
		} else {
			quoted.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		}
	}
	return quoted.String()
}
