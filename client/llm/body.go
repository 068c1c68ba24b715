package llm

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync/atomic"

	"github.com/leased-io/leased/client/llm/dialect"
)

// maxBuffered is how much is kept of a body that cannot be read twice. What is longer is not looked
// at behind that. SDKs send bodies that can be.
const maxBuffered = 32 << 20

// requestBody is a body that is looked at before it is sent.
type requestBody struct {
	first   io.ReadCloser                 // to be sent
	again   func() (io.ReadCloser, error) // the same once more; nil: there is only one
	scanned io.ReadCloser                 // a copy to look at
	sent    atomic.Bool                   // something of it was: it may have arrived
}

// readBody takes the body of r, which is to be sent or closed.
func readBody(r *http.Request) (*requestBody, error) {
	b := &requestBody{first: r.Body, again: r.GetBody, scanned: http.NoBody}
	switch {
	case r.Body == nil:
		b.first = http.NoBody
		return b, nil
	case r.GetBody != nil:
		scanned, err := r.GetBody()
		if err != nil {
			b.close()
			return nil, fmt.Errorf("read request: %w", err)
		}
		b.scanned = scanned
		return b, nil
	}
	start, err := io.ReadAll(io.LimitReader(r.Body, maxBuffered))
	if err != nil {
		b.close()
		return nil, fmt.Errorf("read request: %w", err)
	}
	b.scanned = io.NopCloser(bytes.NewReader(start))
	b.first = joined{io.MultiReader(bytes.NewReader(start), r.Body), r.Body}
	return b, nil
}

// joined is a body that is read otherwise than it is closed.
type joined struct {
	io.Reader
	io.Closer
}

// sending is a body that is being sent.
type sending struct {
	joined
	sent *atomic.Bool
}

// Read notes that somebody sends the body.
func (s sending) Read(p []byte) (int, error) {
	s.sent.Store(true)
	return s.joined.Read(p)
}

// Unwrap lets a Base that signs requests read a copy from GetBody without it counting as sent.
func (s sending) Unwrap() io.Reader { return s.joined }

func (b *requestBody) close() {
	_ = b.first.Close()
	_ = b.scanned.Close()
}

// request returns r with the body, changed by edit.
func (b *requestBody) request(r *http.Request, edit dialect.Edit) *http.Request {
	_ = b.scanned.Close()
	sent := r.Clone(r.Context())
	if sent.Header == nil {
		sent.Header = make(http.Header)
	}
	sent.Body = sending{joined{edit.Apply(b.first), b.first}, &b.sent}
	if b.first == http.NoBody {
		sent.Body = r.Body
	}
	if r.ContentLength > 0 {
		sent.ContentLength += edit.Grows()
		if sent.Header.Get("Content-Length") != "" {
			sent.Header.Set("Content-Length", strconv.FormatInt(sent.ContentLength, 10))
		}
	}
	// Go sends a request again if its connection turns out to be dead. That is safe only where
	// nothing was written, which is all that it does without such a key: otherwise the SDK has to
	// decide, and its second attempt is charged.
	sent.GetBody = nil
	if b.again != nil && r.Header.Get("Idempotency-Key") == "" &&
		r.Header.Get("X-Idempotency-Key") == "" {
		sent.GetBody = func() (io.ReadCloser, error) {
			body, err := b.again()
			if err != nil {
				return nil, err
			}
			return sending{joined{edit.Apply(body), body}, &b.sent}, nil
		}
	}
	// Without one of its own Go asks for a packed answer, and unpacks it before we read it. One that
	// wants it plain gets it so, and may have signed that.
	if sent.Header.Get("Accept-Encoding") != "identity" {
		sent.Header.Del("Accept-Encoding")
	}
	return sent
}
