package gateway

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/metering"
	"github.com/leased-io/leased/internal/httpbody"
)

// attempt is one try to have a deployment admit and serve a request.
type attempt struct {
	caller     *caller
	deployment *deployment
	probe      bool // it does not wait, and a rejection is not final
	last       bool // no other deployment remains

	accounts []*admission.Account
	key      string // the deployment's API key

	outcome    outcome
	unpriced   bool          // the deployment cannot meter the request, usually for lack of a price
	retryAfter time.Duration // of a rejection; 0 if retrying cannot help
	resp       *http.Response
	err        error

	streamError int // the status that is equivalent to an error before a stream's content; 0: none
}

// outcome is the result of an attempt. If all attempts of a request fail, the caller gets the
// response with the highest outcome: an object is not missing if a deployment could not be asked.
// A missing message thread is the exception, because the SDK then sends the whole conversation.
type outcome uint8

const (
	notFound outcome = iota // the deployment does not have the model or the object
	failed                  // a connection error, or a status that another deployment may not give
	rejected                // by a limit
	threadNotFound
	served
)

// admit waits for at most maxWait until the accounts of the caller and the deployment admit r. If
// they do not, it records the rejection and returns nil.
func (a *attempt) admit(r *http.Request, maxWait time.Duration) *metering.Ticket {
	c, began := a.caller, time.Now()
	ticket := a.admitOnce(r, maxWait)
	if ticket != nil || !errors.Is(a.err, client.ErrInvalid) {
		return ticket
	}
	// A key template may have changed since its labels were read.
	for _, l := range c.routing.limits {
		c.gateway.rereadLabels(r.Context(), l, began)
	}
	c.gateway.rereadLabels(r.Context(), a.deployment.limit, began)
	if c.body == nil && r.ContentLength != 0 { // the first try has consumed the body
		return nil
	}
	return a.admitOnce(r, maxWait)
}

func (a *attempt) admitOnce(r *http.Request, maxWait time.Duration) *metering.Ticket {
	c, d, g, ctx := a.caller, a.deployment, a.caller.gateway, r.Context()
	a.outcome = rejected // until the request is sent
	var denial *dialect.Denial
	if a.accounts, denial = g.accounts(c, d, c.model); denial != nil {
		a.err = deniedError{*denial}
		return nil
	}
	if a.probe {
		maxWait = 0
	} else if len(c.candidates) > 1 {
		d.waiting.Add(1)
		defer d.waiting.Add(-1)
	}
	r, parsed := a.request(r)
	call := &metering.Call{
		Config: d.config, Route: d.Provider.Call(r), Parsed: parsed, Limiters: a.limiters,
		MaxWait: maxWait, HasFallback: a.probe, Base: a.observed(d.base),
		WillRetry: func(*http.Response, error) bool {
			return !a.last && a.outcome != served && ctx.Err() == nil
		},
	}
	if c.call.Class == dialect.Queued || c.call.Class == dialect.Free {
		if a.err = a.prepareJob(r, call); a.err != nil {
			return nil
		}
	}
	if !a.last {
		call.PreambleFailed = a.preambleFailed
	}
	call.Priority, _ = ctx.Value(metering.PriorityKey{}).(metering.Priority)
	if c.key != nil && c.key.Batch {
		call.Priority = metering.PriorityBatch
	}
	if c.record != nil {
		call.Observe = func(r metering.Report) { g.telemetry.observe(ctx, c.record, d.Name, r) }
	}
	ticket, denial, err := d.engine.Admit(r, call)
	if a.err = err; denial != nil {
		a.retryAfter, a.unpriced = denial.RetryAfter, denial.Reason == dialect.Malformed
		a.resp = metering.Refuse(r, call.Route.Format, *denial) //nolint:bodyclose // it is in memory
	}
	return ticket
}

// send sends the admitted request, and records the result.
func (a *attempt) send(ticket *metering.Ticket) {
	a.resp, a.err = ticket.Send(a.observed(a)) //nolint:bodyclose // by buffer, or by the proxy
}

// request returns a copy of the proxy's request for the attempt's deployment, and the parsed form
// of its body if that is buffered and unchanged.
func (a *attempt) request(r *http.Request) (_ *http.Request, parsed *dialect.Request) {
	c, d := a.caller, a.deployment
	r = r.Clone(r.Context())
	var rename dialect.Edit
	if model := d.upstreamModel(c.model); model != c.model {
		renameInURL(r.URL, c.model, model)
		if c.body != nil {
			rename = c.renameInBody(r.Header, model)
		}
	}
	if c.body != nil && rename.IsZero() {
		parsed = &c.request
	}
	setUpstreamURL(r, d.Upstream)
	if c.body != nil && len(c.body.data) > 0 {
		r.GetBody = func() (io.ReadCloser, error) {
			body := c.body.reader()
			return httpbody.ReadCloser{Reader: rename.Apply(body), Closer: body}, nil
		}
		r.Body, _ = r.GetBody()
		r.ContentLength = int64(len(c.body.data)) + rename.Grows()
		r.Header.Del("Content-Length")
	}
	for name, value := range d.Headers {
		r.Header.Set(name, value)
	}
	if !d.ForwardKey || len(d.secrets) > 0 {
		r.Header.Del("Accept-Encoding") // a compressed response could not be redacted
	}
	switch {
	case d.Key != nil:
		a.key = d.Key()
		d.Provider.Authorize(r, a.key)
	case d.ForwardKey:
		if name, value := c.forwardedHeader(d); name != "" {
			r.Header.Set(name, value)
		} else {
			d.Provider.Authorize(r, c.token)
		}
	}
	return r, parsed
}

var errResponseTimeout = errors.New("no response within the deployment's response timeout")

// RoundTrip is the transport below the ticket. It sees the response before the engine does, so it
// removes credentials from it, and records the outcome that decides which accounts are charged.
func (a *attempt) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := a.deployment.roundTrip(r)
	err = redactResult(resp, err, a.key)
	for _, secret := range a.deployment.secrets {
		err = redactResult(resp, err, secret)
	}
	status := 0
	if a.outcome = failed; err == nil {
		if resp.Request != nil && a.deployment.AWS != nil { // signature errors quote it
			redact(resp, resp.Request.Header.Get("X-Amz-Security-Token"))
		}
		status = a.effectiveStatus(resp)
		a.outcome = a.outcomeOf(status)
	}
	if err == nil || r.Context().Err() == nil {
		a.recordHealth(status)
	}
	return resp, err
}

// preambleFailed records that a stream has failed before any content.
func (a *attempt) preambleFailed(status int) {
	a.outcome, a.streamError = a.outcomeOf(status), status
	a.recordHealth(status)
}

// recordHealth starts or ends the deployment's cooldown. After status 429 the engine pauses only
// the model.
func (a *attempt) recordHealth(status int) {
	if a.outcome == failed && status != http.StatusTooManyRequests {
		now := time.Now()
		a.deployment.failedAt.Store(&now)
	} else if a.outcome == served && a.deployment.failedAt.Load() != nil {
		a.deployment.failedAt.Store(nil)
	}
}

// roundTrip sends a request, and cancels it if the headers take longer than ResponseTimeout.
func (d *deployment) roundTrip(r *http.Request) (*http.Response, error) {
	if d.ResponseTimeout == 0 {
		return d.base.RoundTrip(r)
	}
	ctx, cancel := context.WithCancelCause(r.Context()) // which ends with the caller's request
	timer := time.AfterFunc(d.ResponseTimeout, func() { cancel(errResponseTimeout) })
	resp, err := d.base.RoundTrip(r.WithContext(ctx))
	if !timer.Stop() {
		if err == nil {
			_ = resp.Body.Close()
		}
		return nil, errResponseTimeout
	}
	return resp, err
}

// maxErrorPeek is how much of an error body is read to classify the error.
const maxErrorPeek = 16 << 10

// effectiveStatus returns the status of a response, or the one that describes its error better.
func (a *attempt) effectiveStatus(resp *http.Response) int {
	status := resp.StatusCode
	if status != http.StatusBadRequest && status != http.StatusTooManyRequests {
		return status
	}
	body := httpbody.Peek(&resp.Body, maxErrorPeek)
	switch {
	case !a.deployment.ForwardKey && dialect.OutOfCredit(body):
		return http.StatusPaymentRequired
	case status == http.StatusBadRequest && a.caller.needsAnotherAccount(body):
		return http.StatusNotFound
	}
	return status
}

func (a *attempt) outcomeOf(status int) outcome {
	switch status {
	case http.StatusNotFound:
		return notFound
	case http.StatusForbidden: // Google's status for an object of another project
		if a.caller.call.Class == dialect.Free {
			return notFound
		}
		fallthrough
	case http.StatusUnauthorized, http.StatusPaymentRequired:
		if !a.deployment.ForwardKey {
			return failed
		}
	case http.StatusRequestTimeout, http.StatusTooManyRequests:
		return failed
	default:
		if status >= http.StatusInternalServerError {
			return failed
		}
	}
	return served
}

// cause returns the status or the error of a failed attempt, for the log.
func (a *attempt) cause() slog.Attr {
	if a.err != nil {
		return slog.String("error", redactQuoted(a.err.Error()))
	}
	if a.streamError != 0 {
		return slog.Int("stream_error", a.streamError)
	}
	return slog.Int("status", a.resp.StatusCode)
}

// buffer replaces the response body with a copy of at most limit bytes, and returns the copy.
func (a *attempt) buffer(limit int64) []byte {
	if a.resp == nil {
		return nil
	}
	body, err := io.ReadAll(io.LimitReader(a.resp.Body, limit))
	_ = a.resp.Body.Close()
	if err != nil {
		a.resp, a.err = nil, err
		return nil
	}
	a.setBody(body)
	return body
}

func (a *attempt) setBody(body []byte) {
	a.resp.Body, a.resp.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	a.resp.Header.Set("Content-Length", strconv.Itoa(len(body)))
}
