package gateway

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
)

// upload is a streamed request body whose Close does not block. Closing the server's own body waits
// for more data from the caller, and so would delay the end of a failed attempt.
type upload struct {
	body   io.Reader
	closed atomic.Bool
}

// Read implements io.Reader.
func (u *upload) Read(p []byte) (int, error) {
	if u.closed.Load() {
		return 0, http.ErrBodyReadAfterClose
	}
	return u.body.Read(p)
}

// Close implements io.Closer. The handler finishes the server's body after the response.
func (u *upload) Close() error {
	u.closed.Store(true)
	return nil
}

// maxDiscardBytes is how much of an unread body net/http discards to keep a connection, in bytes.
const maxDiscardBytes = 256 << 10

// finishChunkedBody reads the rest of a chunked request body, and disables keep-alive unless the
// body ends correctly. In full duplex mode, net/http would parse the bytes after a malformed
// trailer as the next request.
func finishChunkedBody(w http.ResponseWriter, body io.Reader) {
	if _, err := io.CopyN(io.Discard, body, maxDiscardBytes); errors.Is(err, io.EOF) {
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
