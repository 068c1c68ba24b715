package gateway

import (
	"errors"
	"io"
	"net/http"
	"strings"
)

// maxDiscardBytes is how much of an unread body net/http discards to keep a connection, in bytes.
const maxDiscardBytes = 256 << 10

// finishChunkedBody reads the rest of a chunked request body, and disables keep-alive unless the
// body ends correctly. In full duplex mode, net/http would parse the bytes after a malformed chunk
// or trailer as the next request.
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
