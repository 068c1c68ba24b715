package metering

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/internal/httpbody"
	"github.com/leased-io/leased/internal/metering/deferred"
)

// maxErrorBody is how much of an error response is inspected, in bytes.
const maxErrorBody = 64 << 10

// Ticket is an admitted request. It holds the request's reservations until Send is called.
type Ticket struct {
	engine  *Engine
	call    *Call
	request *http.Request
	body    requestBody // of a request whose cost depends on it

	// At most one of these is set. With none, the request has no reservation.
	meter   *meter
	session *session
	job     *deferred.Job
}

// Send sends the request through base, and must be called exactly once. The request is settled when
// the response body ends or is closed, or when its context ends.
//
// base gets no other request, but gets this one again if the server rejects an option that the
// engine has added.
func (t *Ticket) Send(base http.RoundTripper) (*http.Response, error) {
	r, c, tracker := t.request, t.call, &t.engine.deferred
	switch class := c.Route.Class; {
	case t.meter != nil:
		return t.sendMetered(base)
	case t.session != nil:
		return t.session.connect(base)
	case t.job != nil:
		return t.job.Submit(base)
	case class == dialect.Metered, class == dialect.Counting:
		return base.RoundTrip(t.body.request(r, dialect.Edit{}))
	case class == dialect.Free && dialect.Retrieves(r) != "":
		return tracker.ForwardRetrieval(c.upstream(), deferred.Retrieval{Request: r, Route: c.Route,
			Accounts: c.trackerAccounts, FinalCost: c.finalCost}, base)
	case class == dialect.Free && !c.ModelsOnly && deferred.IsBatchStatusRequest(r):
		return tracker.ForwardBatchStatus(c.upstream(), r, base, c.trackerAccounts(r.Context(), ""))
	}
	return base.RoundTrip(r)
}

// sendMetered sends a request that has reservations, and arranges for their settlement.
func (t *Ticket) sendMetered(base http.RoundTripper) (*http.Response, error) {
	r, m := t.request, t.meter
	if !m.request.AskUsage.IsZero() && t.engine.noUsageOption.has(r.URL.String()) {
		m.request.AskUsage = dialect.Edit{}
	}
	sent := t.body.request(r, m.request.AskUsage.With(m.addedCap.edit))
	wrapBody := func(body io.ReadCloser) io.ReadCloser { return body }
	if m.request.Stream && t.call.Provider.BillsAbandoned {
		var ctx context.Context
		ctx, wrapBody = t.engine.drainIfAbandoned(r.Context())
		sent = sent.WithContext(ctx)
	}
	resp, err := base.RoundTrip(sent)
	if err != nil {
		m.checkFailover(nil, err)
		if t.body.sent.Load() {
			m.settle(dialect.Result{})
		} else {
			m.cancel()
		}
		return nil, err
	}
	if t.rejectsUsageOption(resp) && t.body.rewind() {
		_ = resp.Body.Close()
		m.request.AskUsage = dialect.Edit{}
		resp, err := t.sendMetered(base)
		// If the request fails again, the caller's own stream_options are at fault, and other callers'
		// streams must still report their usage.
		if err == nil && resp.StatusCode < http.StatusMultipleChoices {
			t.engine.noUsageOption.swap(r.URL.String(), "")
		}
		return resp, err
	}
	if m.request.Background { // without the body: a prompt may be large, and polling may take hours
		m.background = &http.Request{URL: r.URL.JoinPath(), Host: r.Host, Header: r.Header.Clone()}
	}
	m.answer = t.call.Route.NewAnswer(resp.StatusCode, resp.Header)
	if resp.StatusCode == http.StatusTooManyRequests && m.estimate.Counts == 0 {
		refusal := dialect.ReadRefusal(time.Now(), resp.StatusCode, resp.Header,
			httpbody.Peek(&resp.Body, maxErrorBody))
		if pause := refusal.Pause(); pause > 0 {
			m.pause(r.Context(), pause)
		}
	}
	m.checkFailover(resp, nil)
	if m.addedCap.lowered && resp.Header != nil {
		resp.Header.Set(OutputCapHeader, strconv.FormatInt(m.addedCap.tokens, 10))
	}
	body := &responseBody{meter: m, body: resp.Body}
	if !m.request.AskUsage.IsZero() {
		body.hider = new(dialect.Hider)
		resp.ContentLength = -1
		resp.Header.Del("Content-Length")
	}
	// A body that is never read or closed is settled when its context ends, or else when the
	// reservation expires.
	body.stop = context.AfterFunc(sent.Context(), m.end)
	resp.Body = wrapBody(body)
	return resp, nil
}

// rejectsUsageOption reports whether the server has rejected the request for the stream_options
// that the engine added to get its usage. Older servers do, and some API versions of Azure. The
// caller could not explain that error, so the request is repeated without them.
func (t *Ticket) rejectsUsageOption(resp *http.Response) bool {
	status := resp.StatusCode
	return !t.meter.request.AskUsage.IsZero() && t.request.GetBody != nil &&
		(status == http.StatusBadRequest || status == http.StatusUnprocessableEntity) &&
		bytes.Contains(httpbody.Peek(&resp.Body, maxErrorBody), []byte("stream_options"))
}

// responseBody forwards a response, and parses a copy for its usage.
type responseBody struct {
	meter *meter
	body  io.ReadCloser
	stop  func() bool    // cancels the settlement at the end of the context
	hider *dialect.Hider // removes the usage that the caller did not request; may be nil
	ready []byte         // output of hider that has not been returned yet
	err   error          // follows ready
}

// Read returns the bytes that have arrived, without waiting for more.
func (b *responseBody) Read(p []byte) (int, error) {
	if b.hider == nil {
		n, err := b.body.Read(p)
		return n, b.parse(p[:n], err)
	}
	for len(b.ready) == 0 && b.err == nil && len(p) > 0 {
		var n int
		n, b.err = b.body.Read(p)
		b.err = b.parse(p[:n], b.err)
		b.ready = b.hider.Hide(b.ready[:0], p[:n])
		if b.err != nil {
			b.ready = b.hider.Flush(b.ready)
		}
	}
	n := copy(p, b.ready)
	if n < len(b.ready) {
		b.ready = b.ready[n:]
		return n, nil
	}
	b.ready = b.ready[:0] // the next event reuses the buffer
	return n, b.err
}

// parse processes the result of a read, and settles at the end of the body. It turns the end of a
// truncated stream into an error, because callers treat io.EOF as success.
func (b *responseBody) parse(p []byte, err error) error {
	m := b.meter
	m.mu.Lock()
	_, _ = m.answer.Write(p)
	if errors.Is(err, io.EOF) {
		if m.answer.End(); m.answer.Result().Cut {
			err = fmt.Errorf("the provider interrupted the stream: %w", io.ErrUnexpectedEOF)
		}
	}
	m.mu.Unlock()
	if err != nil {
		b.stop()
		m.end()
	}
	return err
}

// Close closes the response, and settles with what has been read.
func (b *responseBody) Close() error {
	err := b.body.Close()
	b.stop()
	b.meter.end()
	return err
}
