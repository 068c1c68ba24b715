package deferred

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/internal/httpbody"
)

const (
	// requestTimeout bounds a request of the tracker to the provider, other than a download.
	requestTimeout = 30 * time.Second
	// maxJSON bounds what is parsed of a job, a file's metadata or a list of jobs, in bytes.
	maxJSON = 1 << 20
)

// ErrUnreadable is returned when the provider does not serve a job's requests or results, or leased
// does not know their format.
var ErrUnreadable = errors.New("its content cannot be read")

var errNotFound = fmt.Errorf("%w: the provider returned status 404", ErrUnreadable)

// Upstream is how a Tracker reaches the provider.
type Upstream struct {
	Provider *dialect.Provider
	// Base sends the tracker's own requests, which have the credentials of a caller's request.
	Base   http.RoundTripper
	Poller http.RoundTripper // if set, it replaces Base for the requests that no caller waits for
	Logger *slog.Logger
}

// newGet returns a GET request with the query and the credentials of r. The segments are appended
// to the path, where they replace "batches" and what follows it.
func newGet(r *http.Request, segments ...string) *http.Request {
	u, query, header := r.URL.JoinPath(), r.URL.Query(), r.Header.Clone()
	if i := strings.LastIndex(u.Path, "/batches"); i >= 0 {
		u.Path, u.RawPath = u.Path[:i+1], ""
	}
	for _, segment := range segments {
		u = u.JoinPath(url.PathEscape(segment))
	}
	for _, paging := range []string{"limit", "after", "after_id", "before_id"} {
		query.Del(paging)
	}
	for _, name := range []string{
		"Content-Type", "Content-Length", "Idempotency-Key", "Accept", "Accept-Encoding", "Range",
	} {
		header.Del(name)
	}
	u.RawQuery = query.Encode()
	return &http.Request{Method: http.MethodGet, URL: u, Host: r.Host, Header: header}
}

// get calls read with a successful response to r.
func (u Upstream) get(
	ctx context.Context, r *http.Request, timeout time.Duration, read func(*http.Response) error,
) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	resp, err := u.Base.RoundTrip(r.Clone(ctx))
	if err != nil { // which is not wrapped, because it may quote credentials
		return errors.New("the provider did not respond")
	}
	defer resp.Body.Close()
	switch status := resp.StatusCode; {
	case status == http.StatusOK:
		return read(resp)
	case status == http.StatusNotFound:
		return errNotFound
	case status >= http.StatusInternalServerError, status == http.StatusTooManyRequests,
		status == http.StatusRequestTimeout:
		return fmt.Errorf("the provider returned status %d", status)
	}
	return fmt.Errorf("%w: the provider returned status %d", ErrUnreadable, resp.StatusCode)
}

// getJSON decodes a successful response to r into v.
func (u Upstream) getJSON(ctx context.Context, r *http.Request, v any) error {
	return u.get(ctx, r, requestTimeout, func(resp *http.Response) error {
		return json.NewDecoder(io.LimitReader(resp.Body, maxJSON)).Decode(v)
	})
}

// peekJSON decodes a body into v without consuming it. Invalid JSON leaves v unchanged.
func peekJSON(body *io.ReadCloser, v any) {
	_ = json.Unmarshal(httpbody.Peek(body, maxJSON), v)
}

// withoutCompression returns a copy of r whose response can be parsed: net/http decompresses a
// response only if the request has no Accept-Encoding of its own.
func withoutCompression(r *http.Request) *http.Request {
	r = r.Clone(r.Context())
	if r.Header.Get("Accept-Encoding") != "identity" {
		r.Header.Del("Accept-Encoding")
	}
	return r
}
