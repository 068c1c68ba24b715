package dialect

import (
	"bytes"

	"github.com/leased-io/leased/internal/jsonscan"
)

// events reads server-sent events, of which only the data count. Lines end with CR, LF or both.
type events struct {
	answer  *Answer
	scanner jsonscan.Scanner

	line  lineState
	name  []byte // of the field, as far as it could be "data"
	empty bool   // nothing of the line was read yet
	cr    bool   // the last byte was CR: an LF belongs to it
	head  []byte // of the event's data, as far as it could be done
	over  bool   // the head says that the answer is complete, as nothing had before
}

type lineState uint8

const (
	inName lineState = iota
	beforeData
	inData
	inOther // a comment, or a field that does not count
)

// done is what OpenAI sends in the end, in place of JSON.
const done = "[DONE]"

func newEvents(a *Answer) *events {
	return &events{
		answer: a, scanner: jsonscan.Scanner{Handler: &eventReader{answer: a}}, empty: true,
	}
}

// Write reads on.
func (e *events) Write(p []byte) (int, error) {
	for i := 0; i < len(p); {
		c := p[i]
		pair := e.cr && c == '\n'
		e.cr = c == '\r'
		switch {
		case pair:
			i++
		case c == '\r' || c == '\n':
			e.endLine()
			i++
		case e.line == inData:
			n := endOfLine(p[i:])
			e.data(p[i : i+n])
			i += n
		case e.line == inOther:
			i += endOfLine(p[i:])
		default:
			e.field(c)
			i++
		}
	}
	return len(p), nil
}

// endOfLine returns how many bytes are before the end of the line.
func endOfLine(p []byte) int {
	if i := bytes.IndexByte(p, '\n'); i >= 0 {
		p = p[:i]
	}
	if i := bytes.IndexByte(p, '\r'); i >= 0 {
		return i
	}
	return len(p)
}

// field reads the name of a line, and the blank behind its colon.
func (e *events) field(c byte) {
	e.empty = false
	switch {
	case e.line == beforeData:
		e.line = inData
		if c != ' ' {
			e.data([]byte{c})
		}
	case c == ':' && string(e.name) == "data":
		e.line = beforeData
	case c == ':' || len(e.name) == len("data"):
		e.line = inOther
	case c < 0x80: // and not a byte-order mark
		e.name = append(e.name, c)
	}
}

func (e *events) data(p []byte) {
	if room := len(done) + 1 - len(e.head); room > 0 {
		e.head = append(e.head, p[:min(room, len(p))]...)
	}
	// More may come that makes it something else.
	if is := string(e.head) == done; is != e.over && (e.over || !e.answer.result.Complete) {
		e.over, e.answer.result.Complete = is, is
	}
	_, _ = e.scanner.Write(p)
}

// endLine ends a line. An empty one ends the event, and so does JSON that is complete, or none: not
// every server has the empty line.
func (e *events) endLine() {
	if e.line == inData {
		_, _ = e.scanner.Write([]byte{'\n'})
	}
	if e.empty || e.scanner.Idle() || e.scanner.Broken() {
		e.scanner.Reset()
		e.head, e.over = e.head[:0], false
	}
	e.line, e.name, e.empty = inName, e.name[:0], true
}
