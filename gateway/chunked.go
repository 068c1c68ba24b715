package gateway

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
)

// chunkedBody is a chunked request body that records whether it has ended correctly.
type chunkedBody struct {
	io.ReadCloser
	complete atomic.Bool // a transport reads in its own goroutine
}

// Read implements io.Reader.
func (b *chunkedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if errors.Is(err, io.EOF) {
		b.complete.Store(true)
	}
	return n, err
}

// finish disables keep-alive unless the body is complete. In full duplex mode, net/http would parse
// the bytes after a malformed trailer as the next request.
func (b *chunkedBody) finish(w http.ResponseWriter) {
	if b.complete.Load() {
		return
	}
	for {
		wrapper, ok := w.(interface{ Unwrap() http.ResponseWriter })
		if !ok {
			break
		}
		w = wrapper.Unwrap()
	}
	// The handler has already written the response headers. An exceeded MaxBytesReader still disables
	// keep-alive, but only on the server's own ResponseWriter.
	_, _ = io.ReadAll(http.MaxBytesReader(w, io.NopCloser(strings.NewReader("x")), 0))
}
