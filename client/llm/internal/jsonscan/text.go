package jsonscan

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// skim measures a string as far as that is simple, and returns how many bytes it has read.
func (s *Scanner) skim(p []byte) (n int) {
	var saved int64 // by unescaping
	for n < len(p) && p[n] != '"' {
		switch {
		case p[n] != '\\' && len(p)-n >= 8:
			n += plainBytes(binary.LittleEndian.Uint64(p[n:]))
		case p[n] != '\\':
			n++
		case n+1 < len(p) && isLetterEscape[p[n+1]]:
			n, saved = n+2, saved+1
		default:
			size := escapedSize(p[n:])
			if size == 0 {
				p = p[:n]
				break
			}
			n, saved = n+6, saved+6-size
		}
	}
	s.value.Size += int64(n) - saved
	return n
}

var isLetterEscape = func() (is [256]bool) {
	for _, c := range []byte(letters) {
		is[c] = true
	}
	return is
}()

// plainBytes returns how many bytes of a word precede its first quotation mark or backslash.
func plainBytes(word uint64) int {
	const ones = 0x0101010101010101
	quotes, slashes := word^(ones*'"'), word^(ones*'\\')
	return bits.TrailingZeros64(((quotes-ones)&^quotes|(slashes-ones)&^slashes)&(ones<<7)) / 8
}

// escapedSize returns the length of the character that a \u escape stands for; 0: the escape is
// incomplete, wrong, or half of a character.
func escapedSize(p []byte) int64 {
	if len(p) < 6 || p[1] != 'u' {
		return 0
	}
	var code rune
	for _, c := range p[2:6] {
		digit := hexValue(c)
		if digit < 0 {
			return 0
		}
		code = code<<4 | rune(digit)
	}
	if utf16.IsSurrogate(code) {
		return 0
	}
	return int64(utf8.RuneLen(code))
}

// inText reads on in a string.
func (s *Scanner) inText(p []byte) int {
	run := p[:min(len(p), window)]
	if s.Measure && !s.name && s.high == 0 && len(s.value.Text) == MaxValue {
		if n := s.skim(p); n > 0 {
			return n
		}
	}
	if i := bytes.IndexByte(run, '"'); i >= 0 {
		run = run[:i]
	}
	if i := bytes.IndexByte(run, '\\'); i >= 0 {
		run = run[:i]
	}
	if len(run) > 0 {
		s.flushSurrogate()
		s.add(run)
		return len(run)
	}
	if p[0] == '\\' {
		s.state = inEscape
		return 1
	}
	s.at++ // the value ends behind its quotation mark
	s.endValue()
	s.at--
	return 1
}

// flushSurrogate emits U+FFFD for a pending high surrogate that has no low surrogate.
func (s *Scanner) flushSurrogate() {
	if s.high != 0 {
		s.rune(utf8.RuneError)
	}
}

func (s *Scanner) add(run []byte) {
	if !s.name {
		s.keep(run)
		s.Handler.Part(s.path, run)
		return
	}
	for _, c := range run {
		if s.value.Size++; s.value.Size > MaxName {
			return
		}
		if c == '/' {
			c = 0
		}
		s.path = append(s.path, c)
	}
}

func (s *Scanner) keep(run []byte) {
	s.value.Size += int64(len(run))
	room := MaxValue - len(s.value.Text)
	s.value.Text = append(s.value.Text, run[:min(len(run), room)]...)
}

// letters are those behind a backslash, but for the u, and meanings what they stand for.
const letters, meanings = `"\/bfnrt`, "\"\\/\b\f\n\r\t"

func (s *Scanner) escape(c byte) {
	s.state = inString
	if c == 'u' {
		s.state, s.hex, s.code = inHex, 0, 0
		return
	}
	i := strings.IndexByte(letters, c)
	if i < 0 {
		s.state = unparseable
		return
	}
	s.flushSurrogate()
	s.rune(rune(meanings[i]))
}

func (s *Scanner) hexDigit(c byte) {
	digit := hexValue(c)
	if digit < 0 {
		s.state = unparseable
		return
	}
	s.code = s.code<<4 | rune(digit)
	if s.hex++; s.hex < 4 {
		return
	}
	s.state = inString
	high, code := s.high, s.code
	if high != 0 {
		if both := utf16.DecodeRune(high, code); both != utf8.RuneError {
			s.rune(both)
			return
		}
		s.rune(utf8.RuneError)
	}
	if utf16.IsSurrogate(code) && code < 0xdc00 {
		s.high = code // the other half may follow
		return
	}
	s.rune(code)
}

// rune takes one character, which ends what was kept of a surrogate pair.
func (s *Scanner) rune(r rune) {
	s.high = 0
	s.add(utf8.AppendRune(s.few[:0], r))
}

// hexValue returns the value of a hexadecimal digit; -1: it is none.
func hexValue(c byte) int {
	if !letterOrDigit(c) {
		return -1
	}
	return strings.IndexByte("0123456789abcdef", c|' ')
}

func letterOrDigit(c byte) bool {
	return '0' <= c && c <= '9' || 'a' <= c|' ' && c|' ' <= 'z'
}
