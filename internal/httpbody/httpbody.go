// Package httpbody inspects and rewrites HTTP bodies that must still be forwarded. The LLM metering
// engine and the gateway call it.
package httpbody

import (
	"bytes"
	"io"
)

// ReadCloser is a body that is read through a wrapper and closed directly.
type ReadCloser struct {
	io.Reader
	io.Closer
}

// Peek returns the first limit bytes of *body, and replaces *body with one that yields them again.
// If reading fails, the new body returns the error after the bytes that were read.
func Peek(body *io.ReadCloser, limit int64) []byte {
	start, err := io.ReadAll(io.LimitReader(*body, limit))
	rest := io.Reader(*body)
	if err != nil {
		rest = errReader{err}
	}
	*body = ReadCloser{io.MultiReader(bytes.NewReader(start), rest), *body}
	return start
}

type errReader struct{ err error }

func (r errReader) Read([]byte) (int, error) { return 0, r.err }

// Transform returns a reader of what a function makes of each chunk of source. The function may
// modify the chunk, and hold bytes back until the last one. Its result must last until its next
// call.
func Transform(source io.Reader, transform func(chunk []byte, isLast bool) []byte) io.Reader {
	return &transformer{source: source, transform: transform}
}

type transformer struct {
	source    io.Reader
	transform func(chunk []byte, isLast bool) []byte
	unread    []byte
	err       error // follows unread
}

// Read implements io.Reader.
func (t *transformer) Read(p []byte) (int, error) {
	for len(t.unread) == 0 && t.err == nil && len(p) > 0 {
		var n int
		n, t.err = t.source.Read(p)
		t.unread = t.transform(p[:n], t.err != nil)
	}
	n := copy(p, t.unread)
	t.unread = t.unread[n:]
	if len(t.unread) > 0 {
		return n, nil
	}
	return n, t.err
}
