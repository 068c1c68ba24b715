package trace

import (
	"encoding/binary"
	"math"
)

// scanner walks over the tokens of a canonical line. The first thing it does not expect
// clears ok, and it stays cleared.
type scanner struct {
	rest []byte
	ok   bool
}

// literal takes text.
func (s *scanner) literal(text string) {
	if len(s.rest) < len(text) || string(s.rest[:len(text)]) != text {
		s.ok = false
		return
	}
	s.rest = s.rest[len(text):]
}

// skip takes text if it comes next, and reports whether it did.
func (s *scanner) skip(text string) bool {
	n := len(text)
	// The last byte rules out most other texts without a call.
	if len(s.rest) < n || s.rest[n-1] != text[n-1] || string(s.rest[:n]) != text {
		return false
	}
	s.rest = s.rest[n:]
	return true
}

// untilQuote takes a string that contains no escape, and its closing quote.
func (s *scanner) untilQuote() []byte {
	for i, c := range s.rest {
		switch {
		case c == '"':
			text := s.rest[:i]
			s.rest = s.rest[i+1:]
			return text
		case c < ' ' || c > 0x7e || c == '\\':
			s.ok = false
			return nil
		}
	}
	s.ok = false
	return nil
}

// uint64 takes a decimal number that has no leading zero and fits.
func (s *scanner) uint64() uint64 {
	var v uint64
	i := 0
	for i < 16 && len(s.rest) >= i+8 {
		digits, ok := eightDigits(binary.LittleEndian.Uint64(s.rest[i:]))
		if !ok {
			break
		}
		v, i = v*1e8+digits, i+8
	}
	for ; i < len(s.rest); i++ {
		digit := uint64(s.rest[i] - '0')
		if digit > 9 {
			break
		}
		// 19 digits always fit; a longer number, or one that may wrap, goes the slow way.
		if i >= 19 {
			s.ok = false
			return 0
		}
		v = v*10 + digit
	}
	if i == 0 || i > 1 && s.rest[0] == '0' {
		s.ok = false
		return 0
	}
	s.rest = s.rest[i:]
	return v
}

// eightDigits returns the number that eight bytes spell in decimal, the first in the lowest byte.
// It reports false unless all are digits. Instants have 10 to 19 digits, and fill much of a trace.
func eightDigits(b uint64) (uint64, bool) {
	const each = 0x0101010101010101
	if b&(0xf0*each) != '0'*each || (b+6*each)&(0xf0*each) != '0'*each {
		return 0, false
	}
	b = (b & (0x0f * each)) * (10<<8 + 1) >> 8
	b = (b & 0x00ff00ff00ff00ff) * (100<<16 + 1) >> 16
	return (b & 0x0000ffff0000ffff) * (10000<<32 + 1) >> 32, true
}

// int64 takes a number that may be negative.
func (s *scanner) int64() int64 {
	if len(s.rest) > 0 && s.rest[0] == '-' {
		s.rest = s.rest[1:]
		v := s.uint64()
		// The least int64 is left to the slow way, as is -0.
		s.ok = s.ok && v >= 1 && v <= math.MaxInt64
		return -int64(v)
	}
	v := s.uint64()
	s.ok = s.ok && v <= math.MaxInt64
	return int64(v)
}
