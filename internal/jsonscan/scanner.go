// Package jsonscan parses and rewrites JSON that arrives in chunks. It keeps only its position and
// the start of the current value, because the bodies of LLM requests have values of many megabytes.
// The decoder of encoding/json/jsontext would buffer each value whole, and cannot be written to.
package jsonscan

import (
	"bytes"
	"encoding/json/jsontext"
	"fmt"
	"hash/maphash"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	// MaxValue is how many bytes of a value are kept.
	MaxValue = 512
	// MaxName is how many bytes of a member's name are kept. No name that matters is as long.
	MaxName = 64
	// maxDepth bounds the nesting of values, and with MaxName the length of a path.
	maxDepth = 500
	// maxMembers bounds the names that a strict scanner keeps. A logit_bias can have 200,000.
	maxMembers = 1 << 18
)

// Handler receives what a Scanner reads. A path has the names of the members that lead to a value,
// with * for an element of an array, such as "choices/*/delta/content". The path of a whole text is
// empty. A / in a name becomes a 0 byte, and so does an empty name. Arguments must not be retained.
type Handler interface {
	// Open begins an object or array: kind is { or [, and at is its offset.
	Open(path []byte, kind byte, at int64)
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
	Start, End int64  // offsets of its first byte, and of the one after it
}

// ValueFunc is a Handler that also gets the start of an object or array, as a Value with only Kind.
type ValueFunc func(path []byte, v Value)

// Open implements Handler.
func (f ValueFunc) Open(path []byte, kind byte, _ int64) { f(path, Value{Kind: kind}) }

// Value implements Handler.
func (f ValueFunc) Value(path []byte, v Value) { f(path, v) }

// Close implements Handler.
func (ValueFunc) Close([]byte) {}

type state uint8

const (
	wantValue state = iota // or the end of an array
	wantName               // or the end of an object
	wantColon
	wantComma // or the end of the enclosing object or array
	inString  // which may be a name
	inLiteral // a number, true, false or null
	broken    // until Reset
)

// Scanner reads a sequence of JSON texts. It continues after errors that leave the structure clear,
// such as NaN or a trailing comma. The zero value with a Handler is ready.
type Scanner struct {
	Handler Handler
	// Part, if set, gets each string value unescaped, in parts of at most MaxValue bytes. Otherwise
	// the scanner only measures the rest of a long string, which is many times as fast.
	Part func(path, part []byte)
	// Hash, if set, gets the raw bytes of each string value before Handler.Value is called.
	Hash *maphash.Hash
	// Strict makes End accept only one standard text (RFC 8259) whose objects have unique names.
	Strict bool
	// Framed makes the scanner read only objects, and skip all bytes between them, such as the
	// framing of server-sent events or the brackets of an outer array.
	Framed bool

	state    state
	at       int64
	previous byte // the first byte of the latest token; 0 before the first
	err      error
	frames   []frame
	path     []byte

	isName  bool // the current string is a name
	value   Value
	kept    [MaxValue]byte
	decoded [utf8.UTFMax]byte // the current escape sequence
	pending string            // an escape sequence that the last chunk has cut off

	names     [][]byte // of the members of the open objects; they point into nameBytes
	nameBytes []byte
}

// frame is an open object or array, with the lengths of the scanner's slices at its start.
type frame struct {
	array                  bool
	path, names, nameBytes int
}

// Scan passes one standard JSON text to a handler, or returns why the text is not one.
func Scan(text []byte, h Handler) error {
	s := Scanner{Handler: h, Strict: true}
	_, _ = s.Write(text)
	return s.End()
}

// Reset discards an unfinished text, and restarts the offsets at 0.
func (s *Scanner) Reset() {
	s.state, s.at, s.previous, s.err, s.pending = wantValue, 0, 0, nil, ""
	s.frames, s.path, s.names, s.nameBytes = s.frames[:0], s.path[:0], nil, nil
}

// Idle reports whether no text has begun since the last one ended.
func (s *Scanner) Idle() bool { return s.state == wantValue && len(s.frames) == 0 }

// Broken reports whether the scanner cannot follow the structure, and skips all input until Reset.
func (s *Scanner) Broken() bool { return s.state == broken }

// Write parses the next chunk. It consumes all of p, and never fails.
func (s *Scanner) Write(p []byte) (int, error) {
	rest := p
	for ; s.pending != "" && len(rest) > 0; rest = rest[1:] {
		escape := append([]byte(s.pending), rest[0])
		s.pending = ""
		s.scan(escape)
	}
	s.scan(rest)
	return len(p), nil
}

// End signals the end of the input, and returns its first error.
func (s *Scanner) End() error {
	if s.state == inLiteral && len(s.frames) == 0 {
		s.endValue()
	}
	if !s.Idle() || s.previous == 0 {
		s.fail("an unexpected end")
	}
	return s.err
}

// fail records an error, unless there is an earlier one.
func (s *Scanner) fail(problem string) {
	if s.err == nil {
		s.err = fmt.Errorf("invalid JSON at offset %d: %s", s.at, problem)
	}
}

// stop records an error after which the structure is unknown.
func (s *Scanner) stop(problem string) {
	s.fail(problem)
	s.state = broken
}

func (s *Scanner) scan(p []byte) {
	for len(p) > 0 && s.state != broken {
		n := 1
		switch c := p[0]; {
		case s.state == inString:
			n = s.readString(p)
		case s.state == inLiteral:
			n = s.readLiteral(p)
		case s.Framed && len(s.frames) == 0 && c != '{':
			framing, _, _ := bytes.Cut(p, []byte("{"))
			n = len(framing)
			s.at += int64(n)
		case c == ' ', c == '\n', c == '\r', c == '\t':
			s.at++
		default:
			s.readToken(c)
			s.at, s.previous = s.at+1, c
		}
		p = p[n:]
	}
}

// readToken reads punctuation, or the first byte of a name or value.
func (s *Scanner) readToken(c byte) {
	switch {
	case s.state == wantName && c == '"':
		s.begin(c, inString)
		s.isName = true
	case s.state == wantColon && c == ':':
		s.state = wantValue
	case s.state == wantComma && c == ',':
		s.state = wantName
		if s.frames[len(s.frames)-1].array {
			s.state = wantValue
		}
	case c == '}' || c == ']':
		s.close(c == ']')
	case s.state == wantValue:
		s.beginValue(c)
	default:
		s.stop("an unexpected character")
	}
}

func (s *Scanner) beginValue(c byte) {
	switch n := len(s.frames); {
	case n > 0 && s.frames[n-1].array:
		s.setName([]byte{'*'})
	case n == 0 && s.previous != 0 && s.Strict:
		s.fail("a second value")
	}
	switch {
	case c == '"':
		s.begin(c, inString)
	case (c == '{' || c == '[') && len(s.frames) == maxDepth:
		s.stop("too many nested values")
	case c == '{' || c == '[':
		s.Handler.Open(s.path, c, s.at)
		s.frames = append(s.frames, frame{c == '[', len(s.path), len(s.names), len(s.nameBytes)})
		if c == '{' {
			s.state = wantName
		}
	case strings.IndexByte("-0123456789tfnNI", c) >= 0: // Python writes NaN and Infinity
		s.begin(c, inLiteral)
		s.keep([]byte{c})
	default:
		s.stop("an unexpected character")
	}
}

// begin begins a string or a literal.
func (s *Scanner) begin(kind byte, in state) {
	s.value.Kind, s.value.Text, s.value.Size, s.value.Start = kind, s.kept[:0], 0, s.at
	s.state, s.isName = in, false
}

// setName sets the last segment of the path, and returns it.
func (s *Scanner) setName(name []byte) []byte {
	s.path = s.path[:s.frames[len(s.frames)-1].path]
	if len(s.frames) > 1 {
		s.path = append(s.path, '/')
	}
	s.path = append(s.path, name...)
	return s.path[len(s.path)-len(name):]
}

func (s *Scanner) endName() {
	s.state = wantColon
	if s.value.Size == 0 {
		s.keep([]byte{0})
	}
	name := s.setName(s.value.Text[:min(len(s.value.Text), MaxName)])
	if s.Strict && len(name) < MaxName {
		s.rememberName(name)
	}
	for i := bytes.IndexByte(name, '/'); i >= 0; i = bytes.IndexByte(name, '/') {
		name[i] = 0
	}
}

// rememberName keeps a name until its object ends. The names of the outermost object are compared
// without their case, which servers written in Go ignore.
func (s *Scanner) rememberName(name []byte) {
	if s.names == nil { // room for most requests
		s.names, s.nameBytes = make([][]byte, 0, 16), make([]byte, 0, 128)
	}
	start := len(s.nameBytes)
	switch {
	case len(s.names) == maxMembers:
		s.fail("too many members")
		return
	case len(s.frames) > 1:
		s.nameBytes = append(s.nameBytes, name...)
	default:
		for _, c := range string(name) {
			s.nameBytes = utf8.AppendRune(s.nameBytes, unicode.ToLower(unicode.ToUpper(c)))
		}
	}
	s.names = append(s.names, s.nameBytes[start:])
}

func (s *Scanner) endValue() {
	s.value.End = s.at
	if s.Strict && s.value.Kind != '"' &&
		(s.value.Size > MaxValue || !jsontext.Value(s.value.Text).IsValid()) {
		s.fail("an invalid number or literal")
	}
	s.Handler.Value(s.path, s.value)
	s.afterValue()
}

func (s *Scanner) close(array bool) {
	n := len(s.frames)
	if n == 0 || s.frames[n-1].array != array || s.state == wantColon {
		s.stop("an unexpected bracket")
		return
	}
	if s.previous == ',' || s.previous == ':' {
		s.fail("a missing value")
	}
	f := s.frames[n-1]
	s.checkUnique(s.names[f.names:])
	s.frames, s.path = s.frames[:n-1], s.path[:f.path]
	s.names, s.nameBytes = s.names[:f.names], s.nameBytes[:f.nameBytes]
	s.Handler.Close(s.path)
	s.afterValue()
}

// checkUnique rejects a duplicate name, of which parsers use either the first or the last value.
func (s *Scanner) checkUnique(names [][]byte) {
	slices.SortFunc(names, bytes.Compare)
	for i := 1; i < len(names) && s.err == nil; i++ {
		if bytes.Equal(names[i-1], names[i]) {
			s.fail(fmt.Sprintf("the object that ends there has the field %q twice", names[i]))
		}
	}
}

func (s *Scanner) afterValue() {
	s.state = wantComma
	if len(s.frames) == 0 {
		s.state = wantValue
	}
}
