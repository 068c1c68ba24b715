package jsonscan

import (
	"encoding/binary"
	"encoding/hex"
	"math/bits"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// readLiteral continues a number, true, false or null, and returns how many bytes it has consumed.
func (s *Scanner) readLiteral(p []byte) int {
	n := 0
	for n < len(p) && isLiteralByte(p[n]) {
		n++
	}
	s.keep(p[:n])
	s.at += int64(n)
	if n < len(p) {
		s.endValue()
	}
	return n
}

func isLiteralByte(c byte) bool {
	return '0' <= c && c <= '9' || 'a' <= c|' ' && c|' ' <= 'z' || c == '+' || c == '-' || c == '.'
}

// readString continues a string, and returns how many bytes it has consumed.
func (s *Scanner) readString(p []byte) int {
	n := plainLen(p[:min(len(p), MaxValue)]) // which is all of most strings
	s.add(p[:n])
	for n < len(p) && p[n] != '"' {
		size := s.readText(p[n:])
		if size == 0 {
			break
		}
		n += size
	}
	if s.Hash != nil && !s.isName {
		_, _ = s.Hash.Write(p[:n]) // it never fails
	}
	s.at += int64(n)
	if n == len(p) || p[n] != '"' {
		return len(p)
	}
	s.at++
	if s.isName {
		s.endName()
	} else {
		s.endValue()
	}
	return n + 1
}

// readText reads plain text or an escape sequence. It returns 0 if that is cut off or invalid.
func (s *Scanner) readText(p []byte) int {
	if s.Part == nil && len(s.value.Text) == MaxValue {
		if n := s.skim(p); n > 0 {
			return n
		}
	}
	if p[0] != '\\' {
		if p[0] < ' ' {
			s.fail("a control character in a string")
		}
		n := 1 + plainLen(p[1:min(len(p), MaxValue)])
		s.add(p[:n])
		return n
	}
	r, n := decodeEscape(p)
	switch {
	case r < 0:
		s.stop("an invalid escape sequence")
	case n == 0:
		s.pending = string(p)
	default:
		s.add(utf8.AppendRune(s.decoded[:0], r))
	}
	return n
}

func (s *Scanner) add(text []byte) {
	s.keep(text)
	if s.Part != nil && !s.isName {
		s.Part(s.path, text)
	}
}

func (s *Scanner) keep(text []byte) {
	v := &s.value
	v.Size += int64(len(text))
	v.Text = v.Text[:len(v.Text)+copy(s.kept[len(v.Text):], text)]
}

// skim measures plain text and escape sequences of two bytes, and returns their length.
func (s *Scanner) skim(p []byte) int {
	n, escapes := plainLen(p), 0
	for ; n+1 < len(p) && p[n] == '\\' && unescaped[p[n+1]] != 0; escapes++ {
		n += 2 + plainLen(p[n+2:])
	}
	s.value.Size += int64(n - escapes)
	return n
}

// plainLen returns how many bytes precede the first quotation mark, backslash or control character.
func plainLen(p []byte) int {
	const ones = 0x0101010101010101
	n := 0
	for ; n <= len(p)-8; n += 8 {
		// Flipping bit 1 makes the quotation mark 0x20, next to the control characters. A subtraction
		// then sets the top bit of the first byte that is below its bound.
		word := binary.LittleEndian.Uint64(p[n : n+8])
		found := (((word ^ ones*2) - ones*0x21) | ((word ^ ones*'\\') - ones)) &^ word & (ones << 7)
		if found != 0 {
			return n + bits.TrailingZeros64(found)/8
		}
	}
	for n < len(p) && p[n] >= ' ' && p[n] != '"' && p[n] != '\\' {
		n++
	}
	return n
}

// unescaped has the meaning of each byte after a backslash, except for u.
var unescaped = [256]byte{
	'"': '"', '\\': '\\', '/': '/', 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t',
}

// decodeEscape decodes the escape sequence at the start of p. The size is 0 if p ends too early, or
// if the sequence is invalid, in which case r is negative. An unpaired surrogate is U+FFFD.
func decodeEscape(p []byte) (r rune, size int) {
	const length = len(`\u0000`)
	switch {
	case len(p) > 1 && unescaped[p[1]] != 0:
		return rune(unescaped[p[1]]), 2
	case len(p) > 1 && p[1] != 'u':
		return -1, 0
	case len(p) < length:
		return 0, 0
	}
	r, next := hexRune(p[2:length]), p[length:]
	switch {
	case r < 0:
		return r, 0
	case !utf16.IsSurrogate(r):
		return r, length
	case !strings.HasPrefix(`\u`, string(next[:min(len(next), 2)])):
		return utf8.RuneError, length
	case len(next) < length:
		return 0, 0
	}
	if r = utf16.DecodeRune(r, hexRune(next[2:length])); r == utf8.RuneError {
		return r, length
	}
	return r, 2 * length
}

// hexRune returns the value of four hexadecimal digits, or -1.
func hexRune(digits []byte) rune {
	var code [2]byte
	if _, err := hex.Decode(code[:], digits); err != nil {
		return -1
	}
	return rune(binary.BigEndian.Uint16(code[:]))
}
