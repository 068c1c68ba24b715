// Package httpbody inspects the start of an HTTP body that must still be forwarded whole. The LLM
// metering engine and the gateway call it.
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
