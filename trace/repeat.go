package trace

import (
	"bytes"
	"encoding/binary"
)

// Replicas write the same lines, except for their clock readings. A program that compares them
// need not decode every copy.

// Text returns the line of the event that Read returned last, without its line end. It is valid
// until the next call of Read, and undefined for a KindGap.
func (r *Reader) Text() []byte { return r.text }

// SkipRepeat consumes the next line and returns true, if it equals a Text of another reader in all
// but the value of "at". It may also return false for such a line, which Read then returns.
func (r *Reader) SkipRepeat(text []byte) bool {
	const field = `,"at":`
	at := bytes.IndexByte(text, ',')
	if r.err != nil || r.complete || at < 0 || !bytes.HasPrefix(text[at:], []byte(field)) {
		return false
	}
	buffered, _ := r.lines.Peek(r.lines.Buffered()) // it reads nothing, so it cannot fail
	at += len(field)
	if !bytes.HasPrefix(buffered, text[:at]) {
		return false
	}
	want, have := trimDigits(text[at:]), trimDigits(buffered[at:])
	if len(have) <= len(want) || have[len(want)] != '\n' || !bytes.HasPrefix(have, want) {
		return false
	}
	_, _ = r.lines.Discard(len(buffered) - len(have) + len(want) + 1) // these bytes are buffered
	r.line++
	return true
}

func trimDigits(text []byte) []byte {
	for len(text) >= 8 {
		n := leadingDigits(binary.LittleEndian.Uint64(text))
		if text = text[n:]; n < 8 {
			return text
		}
	}
	for len(text) > 0 && text[0]-'0' <= 9 {
		text = text[1:]
	}
	return text
}
