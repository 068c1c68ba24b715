// Package wildcard matches model and host names against patterns in which * is any text. Unlike in
// path.Match, that includes slashes, which model names have.
package wildcard

import (
	"slices"
	"strings"
)

// MatchAny reports whether text matches one of the patterns.
func MatchAny(patterns []string, text string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return Match(pattern, text) })
}

// Match reports whether all of text matches the pattern.
func Match(pattern, text string) bool {
	prefix, pattern, hasStar := strings.Cut(pattern, "*")
	text, found := strings.CutPrefix(text, prefix)
	if !hasStar {
		return found && text == ""
	}
	for found {
		part, rest, more := strings.Cut(pattern, "*")
		if !more {
			return strings.HasSuffix(text, part)
		}
		_, text, found = strings.Cut(text, part)
		pattern = rest
	}
	return false
}
