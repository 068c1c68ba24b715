package trafficlog

import (
	"bytes"
	"encoding/hex"
	"strings"
)

func isBlank(c byte) bool { return c == ' ' || c == '\t' }

func skipBlanks(text []byte) []byte {
	for len(text) > 0 && isBlank(text[0]) {
		text = text[1:]
	}
	return text
}

func wordLength(text []byte) (n int) {
	for n < len(text) && !isBlank(text[n]) {
		n++
	}
	return n
}

// tokenLength returns the length of the quoted string, bracketed text, word or list at the start of
// text. It returns -1 if there is none, or a quote is not closed. nginx logs a list, such as
// "502, 200", for a request that it sent to several upstream servers.
func tokenLength(text []byte) int {
	switch {
	case len(text) == 0:
		return -1
	case text[0] == '"':
		return stringEnd(text)
	case text[0] == '[':
		if n := bytes.IndexByte(text, ']') + 1; n > 0 && (n == len(text) || isBlank(text[n])) {
			return n
		}
	}
	n := wordLength(text)
	for n > 0 && n < len(text) && text[n-1] == ',' {
		n += 1 + wordLength(text[n+1:])
	}
	return n
}

// unwrapToken removes the quotes or brackets around a token.
func unwrapToken(token []byte) []byte {
	if n := len(token) - 1; n > 0 && (token[0] == '"' || token[0] == '[' && token[n] == ']') {
		return token[1:n]
	}
	return token
}

// stringEnd returns the length of the quoted string at the start of text, or -1 if it is not
// closed.
func stringEnd(text []byte) int {
	if i := quoteIndex(text, 1); i >= 0 {
		return i + 1
	}
	return -1
}

// quoteIndex returns the position of the first unescaped quote from an offset on, or -1.
func quoteIndex(text []byte, from int) int {
	for end := from; ; end++ {
		n := bytes.IndexByte(text[end:], '"')
		if n < 0 {
			return -1
		}
		end += n
		backslashes := 0
		for backslashes < end && text[end-1-backslashes] == '\\' {
			backslashes++
		}
		if backslashes%2 == 0 {
			return end
		}
	}
}

// appendUnescaped decodes the escapes of nginx (\x22) and Apache (\", \n). It keeps unknown ones.
func appendUnescaped(dst, text []byte) []byte {
	for i := 0; i < len(text); i++ {
		c := [1]byte{text[i]}
		if rest := text[i+1:]; c[0] == '\\' && len(rest) > 0 {
			if k := strings.IndexByte(`"\bnrtv`, rest[0]); k >= 0 {
				c[0] = "\"\\\b\n\r\t\v"[k]
				i++
			} else if rest[0] == 'x' && len(rest) > 2 {
				if _, err := hex.Decode(c[:], rest[1:3]); err == nil {
					i += 3
				}
			}
		}
		dst = append(dst, c[0])
	}
	return dst
}
