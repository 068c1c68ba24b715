package accountkey

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// laxSeparators end a cookie for some parsers, although RFC 6265 has only ";".
const laxSeparators = whitespace + ","

// Cookie returns the key for the value of a cookie as a browser sends it, or "" if that is empty.
// The key is hashed.
func Cookie(value string) string {
	if value = decodeCookie(trimSpace(value)); value == "" {
		return ""
	}
	return Secret(value)
}

// FindCookie returns the key for the cookie with a name in the Cookie headers of a request, or ""
// if there is none. It returns an error if parsers can disagree on the value, because the
// application might then use another one than the limiter. The error contains no value.
func FindCookie(headers []string, name string) (key string, err error) {
	found := false
	for _, header := range headers {
		for pair := range strings.SplitSeq(header, ";") {
			if hidesCookie(trimSpace(pair), name) {
				return "", fmt.Errorf("cookie %s is inside another cookie, must follow a semicolon", name)
			}
			pairName, value := cutCookie(pair)
			if pairName != name {
				continue
			}
			if inner, quoted := unquote(value); strings.Contains(inner, `"`) ||
				!quoted && strings.ContainsAny(value, laxSeparators) {
				return "", fmt.Errorf("cookie %s has a space, comma or quote, must have none", name)
			}
			next := Cookie(value)
			if found && next != key {
				return "", fmt.Errorf("cookie %s has several values, must have one", name)
			}
			key, found = next, true
		}
	}
	return key, nil
}

// hidesCookie reports whether a parser with laxSeparators finds a cookie after the start of a pair.
func hidesCookie(pair, name string) bool {
	for {
		i := strings.IndexAny(pair, laxSeparators)
		if i < 0 {
			return false
		}
		pair = pair[i+1:]
		if rest, ok := strings.CutPrefix(pair, name); ok &&
			strings.HasPrefix(strings.TrimLeft(rest, whitespace), "=") {
			return true
		}
	}
}

func cutCookie(pair string) (name, value string) {
	name, value, _ = strings.Cut(pair, "=")
	return trimSpace(name), trimSpace(value)
}

func unquote(value string) (inner string, quoted bool) {
	if len(value) < 2 || value[0] != '"' || value[len(value)-1] != '"' {
		return value, false
	}
	return value[1 : len(value)-1], true
}

// decodeCookie removes the encodings that web frameworks remove: quotes, the backslash escapes
// inside them, and percent-encoding.
func decodeCookie(value string) string {
	value, quoted := unquote(value)
	if !quoted || !strings.Contains(value, `\`) {
		return percentDecode(value)
	}
	decoded := make([]byte, 0, len(value))
	for i := 0; i < len(value); i++ {
		c := value[i]
		if c == '\\' && i+1 < len(value) {
			i++
			c = value[i]
			if i+3 <= len(value) {
				if n, err := strconv.ParseUint(value[i:i+3], 8, 8); err == nil {
					c, i = byte(n), i+2
				}
			}
		}
		decoded = append(decoded, c)
	}
	return percentDecode(string(decoded))
}

// normalizeCookies returns a Cookie header with its cookies sorted and without quotes.
func normalizeCookies(header string) string {
	var pairs []string
	for pair := range strings.SplitSeq(header, ";") {
		if strings.Contains(pair, "=") {
			name, value := cutCookie(pair)
			value, _ = unquote(value)
			pair = name + "=" + value
		}
		if pair = trimSpace(pair); pair != "" {
			pairs = append(pairs, pair)
		}
	}
	slices.Sort(pairs)
	return strings.Join(slices.Compact(pairs), "; ")
}
