package metering

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/metering/deferred"
	"github.com/leased-io/leased/internal/httpbody"
)

// maxErrorBody is how much of an error response is inspected, in bytes.
const maxErrorBody = 64 << 10

// Ticket is an admitted request. It holds the request's reservations until Send is called.
type Ticket struct {
	engine  *Engine
	call    *Call
	request *http.Request
	body    requestBody // of a request whose cost depends on it
	notice  string      // see NoticeHeader

	// At most one of these is set. With none, the request has no reservation.
	meter   *meter
	session *session
	job     *deferred.Job
}

// Send sends the request through base, and must be called exactly once. The request is settled when
// the response body ends. If the body is closed or the context ends before that, it is settled at
// once, or after a Drainer has read its usage. Send may outlast the context: see abandoned.go.
//
// base gets no other request, but gets this one again if the server rejects an option that the
// engine has added.
func (t *Ticket) Send(base http.RoundTripper) (*http.Response, error) {
	resp, err := t.send(base)
	if err == nil && t.notice != "" && resp.Header != nil {
		resp.Header.Set(NoticeHeader, t.notice)
	}
	return resp, err
}

func (t *Ticket) send(base http.RoundTripper) (*http.Response, error) {
	r, c, tracker := t.request, t.call, &t.engine.deferred
	switch class := c.Route.Class; {
	case t.meter != nil:
		return t.sendMetered(base)
	case t.session != nil:
		return t.session.connect(base)
	case t.job != nil:
		return tracker.Submit(t.job, r, base)
	case class == dialect.Metered, class == dialect.Counting:
		return base.RoundTrip(t.body.request(r, dialect.Edit{}))
	case class == dialect.Free && dialect.Retrieves(r) != "":
		return tracker.ForwardRetrieval(c.Provider, func(family string) deferred.Billing {
			return t.engine.observerBilling(r.Context(), c, "", family)
		}, r, base)
	case class == dialect.Free && !c.ModelsOnly && deferred.IsBatchStatusRequest(r):
		b := t.engine.observerBilling(r.Context(), c, dialect.TierBatch, "")
		return tracker.ForwardBatchStatus(b, r, base)
	}
	return base.RoundTrip(r)
}

// sendMetered sends a request that has reservations, and arranges for their settlement.
func (t *Ticket) sendMetered(base http.RoundTripper) (*http.Response, error) {
	r, m := t.request, t.meter
	if t.call.KeepSlots {
		for _, a := range m.accounts {
			a.reservation.Internal().KeepSlots()
		}
	}
	if !m.request.AskUsage.IsZero() && t.engine.noUsageOption.has(r.URL.String()) {
		m.request.AskUsage = dialect.Edit{}
	}
	sent := t.body.request(r, m.request.AskUsage.With(m.addedCap.edit))
	m.sent = time.Now()
	resp, cancel, err := t.roundTripDetached(base, sent)
	if err != nil {
		m.checkFailover(nil, err)
		switch {
		case !t.body.sent.Load():
			m.cancel()
		case r.Context().Err() != nil: // like a caller that leaves before the first byte of the body
			m.settle(dialect.Result{Status: http.StatusOK})
		default:
			m.settle(dialect.Result{})
		}
		return nil, err
	}
	if t.rejectsUsageOption(resp) && t.body.rewind() {
		_ = resp.Body.Close()
		cancel(nil)
		t.body.sent.Store(false) // the rejected request is free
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
	m.updateBackoff(r.Context(), resp)
	if m.addedCap.lowered && resp.Header != nil {
		resp.Header.Set(OutputCapHeader, strconv.FormatInt(m.addedCap.tokens, 10))
	}
	resp.Body = t.meterResponse(resp, cancel)
	if err := r.Context().Err(); err != nil && t.outlivesCaller() {
		_ = resp.Body.Close()
		return nil, err
	}
	return resp, nil
}

// meterResponse decides whether the request fails over, and returns the body for the caller.
func (t *Ticket) meterResponse(resp *http.Response, cancel context.CancelCauseFunc) io.ReadCloser {
	m, caller := t.meter, t.request.Context()
	body, failure := newResponseBody(m, resp, cancel), 0
	// A background response outlives its stream, so a second attempt would be billed too.
	if t.call.PreambleFailed != nil && m.request.Stream && !m.request.Background &&
		resp.StatusCode == http.StatusOK {
		if failure = body.holdPreamble(caller); failure != 0 {
			t.call.PreambleFailed(failure)
		}
	}
	m.checkFailover(resp, nil)
	if failure != 0 && m.failedOver && body.err == nil {
		body.enqueue(nil, io.EOF) // the provider has left the failed stream open
	}
	if body.err != nil {
		body.finish()
	}
	body.watch(caller)
	return body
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
