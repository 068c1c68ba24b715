package metering

import (
	"bytes"
	"io"
	"net/http"
	"strconv"
	"sync/atomic"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/internal/httpbody"
)

// maxBuffered is how much of a body without GetBody is buffered and parsed. SDKs set GetBody.
const maxBuffered = 32 << 20

// requestBody is a body that is parsed before it is sent.
type requestBody struct {
	next    io.ReadCloser                 // the copy to send
	getBody func() (io.ReadCloser, error) // returns another copy; may be nil
	// sent is set once a transport has read from the body, so that the provider may have received it.
	// It is a pointer because a response refers to it, and must not keep the whole Ticket alive.
	sent *atomic.Bool
}

// parse takes over the body of r and parses a copy, unless the caller has done so.
func (b *requestBody) parse(r *http.Request, c *Call) (dialect.Request, error) {
	b.next, b.getBody, b.sent = r.Body, r.GetBody, new(atomic.Bool)
	var content io.Reader = http.NoBody
	switch {
	case r.Body == nil:
		b.next = http.NoBody
	case r.GetBody != nil:
		second, err := r.GetBody()
		if err != nil {
			return dialect.Request{}, err
		}
		defer second.Close()
		content = second
	default:
		start, err := io.ReadAll(io.LimitReader(r.Body, maxBuffered))
		if err != nil {
			return dialect.Request{}, err
		}
		content = bytes.NewReader(start)
		b.next = httpbody.ReadCloser{Reader: io.MultiReader(bytes.NewReader(start), r.Body),
			Closer: r.Body}
	}
	if c.Parsed != nil {
		if request, ok := c.Parsed.For(c.Route); ok {
			return request, nil
		}
	}
	return c.Route.ReadRequest(content)
}

// rewind prepares to send the body again, and reports whether it can. It requires getBody.
func (b *requestBody) rewind() bool {
	next, err := b.getBody()
	if err == nil {
		b.next = next
	}
	return err == nil
}

// request returns a copy of r whose body has an edit applied.
func (b *requestBody) request(r *http.Request, edit dialect.Edit) *http.Request {
	out := r.Clone(r.Context())
	if out.Header == nil {
		out.Header = make(http.Header)
	}
	getBody, sent := b.getBody, b.sent
	out.Body = outgoingBody{edit.Apply(b.next), b.next, sent}
	if b.next == http.NoBody {
		out.Body = r.Body
	}
	if r.ContentLength > 0 {
		out.ContentLength += edit.Grows()
		if out.Header.Get("Content-Length") != "" {
			out.Header.Set("Content-Length", strconv.FormatInt(out.ContentLength, 10))
		}
	}
	// net/http uses GetBody to retry on a dead connection. Without an idempotency key it retries only
	// if nothing was written, which is safe. With one, the SDK must retry, so that both are charged.
	out.GetBody = nil
	if getBody != nil && r.Header.Get("Idempotency-Key") == "" &&
		r.Header.Get("X-Idempotency-Key") == "" {
		out.GetBody = func() (io.ReadCloser, error) {
			body, err := getBody()
			if err != nil {
				return nil, err
			}
			return outgoingBody{edit.Apply(body), body, sent}, nil
		}
	}
	// net/http decompresses the response only if the request has no Accept-Encoding. "identity" needs
	// no decompression, and may be part of a signature.
	if out.Header.Get("Accept-Encoding") != "identity" {
		out.Header.Del("Accept-Encoding")
	}
	return out
}

// outgoingBody records whether a transport has read from a request body.
type outgoingBody struct {
	content io.Reader
	io.Closer
	sent *atomic.Bool
}

// Read implements io.Reader.
func (b outgoingBody) Read(p []byte) (int, error) {
	b.sent.Store(true)
	return b.content.Read(p)
}

// Unwrap lets a transport that signs requests read a copy from GetBody without it counting as sent.
func (b outgoingBody) Unwrap() io.Reader { return b.content }
