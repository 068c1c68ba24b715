// Package jsonscan reads JSON that comes in pieces, and holds almost nothing of it: the place where
// it is, and the beginning of one value. Bodies of LLM calls have values of many megabytes, and a
// limiter needs a few numbers out of them.
package jsonscan

import (
	"hash/maphash"
	"strings"
	"unicode/utf8"
)

const (
	// MaxValue is how many bytes of a value are kept.
	MaxValue = 512
	// MaxName is how many bytes of a member's name are kept: no name that matters is longer.
	MaxName = 64
	// maxDepth bounds how deep values may be nested, and with MaxName the length of a path. What is
	// deeper is not read. encoding/json gives up at 10,000.
	maxDepth = 500
	// window is how far ahead the end of a string is looked for at once. It bounds what is searched
	// again after each escape.
	window = 512
)

// Handler is told what a Scanner reads. A path has the names of the members that lead to a value,
// with * for an element of an array, such as "choices/*/delta/content"; that of a whole text is
// empty. A / in a name is a 0 byte there, and so is an empty name. Nothing that is handed over may
// be kept.
type Handler interface {
	// Open begins an object or array: kind is { or [, and at is its offset.
	Open(path []byte, kind byte, at int64)
	// Part has the next bytes of a string, unescaped.
	Part(path, part []byte)
	// Value ends a string, number, true, false or null.
	Value(path []byte, v Value)
	// Close ends an object or array.
	Close(path []byte)
}

// Value is a string, number, true, false or null.
type Value struct {
	Kind       byte   // " for a string, otherwise the value's first byte
	Text       []byte // its first MaxValue bytes, unescaped
	Size       int64  // of all of it, unescaped
	Start, End int64  // offsets of its first byte, and of the one behind it
}

type state uint8

const (
	wantValue   state = iota // or the end of an array
	wantName                 // or the end of an object
	wantColon                // behind a name
	wantComma                // or the end of what it is in
	inString                 // of a name, too
	inEscape                 // behind a backslash
	inHex                    // behind \u
	inLiteral                // a number, true, false or null
	unparseable              // until Reset
)

// Scanner reads one JSON text after the other. It accepts all that is valid, and some that is not.
// The zero value with a Handler is ready.
type Scanner struct {
	Handler Handler
	// Measure makes Part get only the start of a long string, which is many times as fast.
	Measure bool
	// Hash, if set, gets the raw bytes of each string value before Handler.Value is called.
	Hash *maphash.Hash

	state  state
	at     int64
	frames []frame
	path   []byte
	name   bool // the string is a name

	value Value
	kept  [MaxValue]byte
	few   [utf8.UTFMax]byte // what an escape stands for
	hex   int               // digits read
	code  rune              // that they say
	high  rune              // the first half of a surrogate pair; 0: none
}

// frame is an object or array that is open.
type frame struct {
	array bool
	path  int // the length of its path
}

// Reset forgets an unfinished text, after which a new one begins.
func (s *Scanner) Reset() {
	s.state, s.frames, s.path, s.high, s.name = wantValue, s.frames[:0], s.path[:0], 0, false
}

// Idle reports whether no text has begun since the last one ended.
func (s *Scanner) Idle() bool { return s.state == wantValue && len(s.frames) == 0 }

// Broken reports whether the text is not JSON, or nested too deeply. The rest of it is skipped.
func (s *Scanner) Broken() bool { return s.state == unparseable }

// End says that nothing follows: a number at the top has no other end.
func (s *Scanner) End() {
	if s.state == inLiteral {
		s.endValue()
	}
}

// Write reads on. It takes all of p, and never fails.
func (s *Scanner) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		wasInString := s.inStringValue()
		n := s.step(rest)
		if s.Hash != nil && wasInString && s.inStringValue() {
			_, _ = s.Hash.Write(rest[:n]) // it never fails
		}
		s.at += int64(n)
		rest = rest[n:]
	}
	return len(p), nil
}

func (s *Scanner) inStringValue() bool { return inString <= s.state && s.state <= inHex && !s.name }

// step reads the next bytes, and returns how many. With 0 it has changed the state.
func (s *Scanner) step(p []byte) int {
	c := p[0]
	switch s.state {
	case inString:
		return s.inText(p)
	case inEscape:
		s.escape(c)
		return 1
	case inHex:
		s.hexDigit(c)
		return 1
	case inLiteral:
		if c != '+' && c != '-' && c != '.' && !letterOrDigit(c) {
			s.endValue()
			return 0
		}
		s.keep(p[:1])
		return 1
	case unparseable:
		return len(p)
	}
	if c != ' ' && c != '\n' && c != '\r' && c != '\t' {
		s.between(c)
	}
	return 1
}

// between reads a byte that is in no string, number or word.
func (s *Scanner) between(c byte) {
	switch {
	case c == '}' || c == ']':
		s.close(c == ']')
	case s.state == wantComma && c == ',':
		s.state = wantValue
		if !s.frames[len(s.frames)-1].array {
			s.state = wantName
		}
	case s.state == wantColon && c == ':':
		s.state = wantValue
	case s.state == wantName && c == '"':
		s.path = s.path[:s.frames[len(s.frames)-1].path]
		s.separate()
		s.begin('"', inString)
		s.name = true
	case s.state == wantValue:
		s.element()
		s.open(c)
	default:
		s.state = unparseable
	}
}

// open begins a value.
func (s *Scanner) open(c byte) {
	switch {
	case c == '"':
		s.begin(c, inString)
	case strings.IndexByte("-0123456789tfn", c) >= 0:
		s.begin(c, inLiteral)
		s.keep([]byte{c})
	case (c == '{' || c == '[') && len(s.frames) < maxDepth:
		s.Handler.Open(s.path, c, s.at)
		s.frames = append(s.frames, frame{array: c == '[', path: len(s.path)})
		s.state = wantName
		if c == '[' {
			s.state = wantValue
		}
	default:
		s.state = unparseable
	}
}

// element names the value that begins, if it is in an array.
func (s *Scanner) element() {
	if n := len(s.frames); n > 0 && s.frames[n-1].array {
		s.path = s.path[:s.frames[n-1].path]
		s.separate()
		s.path = append(s.path, '*')
	}
}

func (s *Scanner) separate() {
	if len(s.frames) > 1 {
		s.path = append(s.path, '/')
	}
}

func (s *Scanner) close(array bool) {
	n := len(s.frames)
	if n == 0 || s.frames[n-1].array != array || s.state == wantColon {
		s.state = unparseable
		return
	}
	s.path = s.path[:s.frames[n-1].path]
	s.frames = s.frames[:n-1]
	s.Handler.Close(s.path)
	s.after()
}

// after goes on behind a value.
func (s *Scanner) after() {
	s.state = wantComma
	if len(s.frames) == 0 {
		s.state, s.path = wantValue, s.path[:0]
	}
}

// begin begins a string, number or word.
func (s *Scanner) begin(kind byte, in state) {
	s.value = Value{Kind: kind, Text: s.kept[:0], Start: s.at}
	s.state = in
}

func (s *Scanner) endValue() {
	s.flushSurrogate()
	if s.name {
		if s.name = false; s.value.Size == 0 {
			s.path = append(s.path, 0)
		}
		s.state = wantColon
		return
	}
	s.value.End = s.at
	s.Handler.Value(s.path, s.value)
	s.after()
}
