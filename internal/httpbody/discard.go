package httpbody

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"time"
)

// The bounds of DiscardRequest. The size is twice that of a gateway's largest request, by default.
const (
	discardTimeout  = 2 * time.Second
	maxDiscardBytes = 256 << 20
)

// DiscardRequest reads the rest of a request's body, after its handler has written the response.
//
// Closing an HTTP/1 connection with unread data resets it, so a client that is still sending gets a
// write error instead of the response (RFC 9112, section 9.6). net/http discards at most 256 KiB,
// and nothing if the request has "Connection: close".
func DiscardRequest(w http.ResponseWriter, r *http.Request) {
	if !shouldDiscard(r) {
		return
	}
	w = unwrap(w)
	if http.NewResponseController(w).SetReadDeadline(time.Now().Add(discardTimeout)) != nil {
		return
	}
	_, err := io.CopyN(io.Discard, r.Body, maxDiscardBytes+1)
	if !errors.Is(err, io.EOF) && !errors.Is(err, http.ErrBodyReadAfterClose) {
		// In full duplex mode, net/http would parse the rest of the body as the next request.
		closeAfterResponse(w)
	}
}

func shouldDiscard(r *http.Request) bool {
	if r.ProtoMajor != 1 || r.ContentLength == 0 || r.ContentLength > maxDiscardBytes {
		return false
	}
	// An empty read detects the end of a body. It could block on a chunked one, and would send
	// "100 Continue" to a client that has not begun to send.
	if _, awaitsContinue := r.Header["Expect"]; awaitsContinue {
		return false
	}
	if r.ContentLength > 0 {
		if _, err := r.Body.Read(nil); err != nil {
			return false
		}
	}
	return r.Context().Err() == nil // a read timeout cancels the context
}

// unwrap returns the server's own ResponseWriter.
func unwrap(w http.ResponseWriter) http.ResponseWriter {
	for {
		wrapper, ok := w.(interface{ Unwrap() http.ResponseWriter })
		if !ok {
			return w
		}
		w = wrapper.Unwrap()
	}
}

// closeAfterResponse disables keep-alive by exceeding a MaxBytesReader. Unlike a Connection header,
// this also works after WriteHeader.
func closeAfterResponse(w http.ResponseWriter) {
	_, _ = io.ReadAll(http.MaxBytesReader(w, io.NopCloser(strings.NewReader("x")), 0))
}
