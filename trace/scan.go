package trace

import (
	"encoding/binary"
	"math"
	"math/bits"
)

// These functions parse the token at the start of a text, and return its length, or 0 if it is not
// canonical. They read eight bytes at a time, so the text must end with the padding.

// padding is zero bytes, which no token contains.
var padding [3 * 8]byte

// each has 1 in each byte.
const each = 0x0101010101010101

// literal is a text of at most len(padding) bytes, in the form in which it compares fastest.
type literal struct {
	words, masks [3]uint64
	length       int
}

func newLiteral(text string) (l literal) {
	for i := range len(text) {
		l.words[i/8] |= uint64(text[i]) << (i % 8 * 8)
		l.masks[i/8] |= 0xff << (i % 8 * 8)
	}
	l.length = len(text)
	return l
}

// starts reports whether text starts with the literal.
func (l *literal) starts(text []byte) bool {
	head := (*[len(padding)]byte)(text)
	return (binary.LittleEndian.Uint64(head[0:])^l.words[0])&l.masks[0]|
		(binary.LittleEndian.Uint64(head[8:])^l.words[1])&l.masks[1]|
		(binary.LittleEndian.Uint64(head[16:])^l.words[2])&l.masks[2] == 0
}

// parseString parses a quoted string that contains no escape.
func parseString(text []byte) (content []byte, length int) {
	if text[0] != '"' {
		return nil, 0
	}
	end := 1
	for text[end] != '"' {
		if c := text[end]; c < ' ' || c > '~' || c == '\\' {
			return nil, 0
		}
		end++
	}
	return text[1:end], end + 1
}

var powersOfTen = [...]uint64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8}

// parseUint parses a decimal number that has no leading zero, and at most 19 digits.
func parseUint(text []byte) (v uint64, length int) {
	for n := 8; n == 8; length += n {
		word := binary.LittleEndian.Uint64(text[length:])
		n = leadingDigits(word)
		v = v*powersOfTen[n] + eightDigits(word<<(64-8*uint(n)))
	}
	if length > 19 || text[0] == '0' && length > 1 {
		return 0, 0
	}
	return v, length
}

// parseInt parses a number that may be negative. The least int64 is not canonical, nor is -0.
func parseInt(text []byte) (v int64, length int) {
	if text[0] == '-' {
		u, n := parseUint(text[1:])
		if u == 0 || u > math.MaxInt64 {
			return 0, 0
		}
		return -int64(u), n + 1
	}
	u, n := parseUint(text)
	if u > math.MaxInt64 {
		return 0, 0
	}
	return int64(u), n
}

// leadingDigits returns how many of a word's bytes are digits, from the lowest one on.
func leadingDigits(word uint64) int {
	word ^= '0' * each // a digit is now below 10
	return bits.TrailingZeros64((word+(0x80-10)*each|word)&(0x80*each)) / 8
}

// eightDigits returns the number that a word spells in decimal, the first digit in the lowest byte.
// A zero byte counts as the digit 0.
func eightDigits(word uint64) uint64 {
	word = (word & (0x0f * each)) * (10<<8 + 1) >> 8
	word = (word & 0x00ff00ff00ff00ff) * (100<<16 + 1) >> 16
	return (word & 0x0000ffff0000ffff) * (10000<<32 + 1) >> 32
}
