package gateway

import (
	"cmp"
	"context"
	"crypto/rand"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/metering"
)

// RequestIDHeader is the response header with the ID of the request's access log entry. It is set
// only if the access log is enabled.
const RequestIDHeader = headerPrefix + "Request-Id"

// statusClientClosed is nginx's status for a caller that disconnected before the response.
const statusClientClosed = 499

// telemetry reports requests to the metrics and the access log. The zero value reports nothing.
type telemetry struct {
	metrics *metrics     // nil: disabled
	log     *slog.Logger // nil: disabled
}

func newTelemetry(g *Gateway, c Config) telemetry {
	t := telemetry{log: c.AccessLog}
	if c.Registerer != nil {
		t.metrics = newMetrics(g)
	}
	return t
}

// register exports the metrics. The gateway must be complete, because a scrape reads its state.
func (t *telemetry) register(r prometheus.Registerer) error {
	if r == nil {
		return nil
	}
	return r.Register(t.metrics)
}

// record collects the facts of one request. describe and reject accept a nil record.
type record struct {
	// Only the request's handler uses the response writer and these fields.
	http.ResponseWriter
	id        string // empty without an access log
	began     time.Time
	firstByte time.Duration // until the first byte of the body; 0: there was none
	status    int           // 0 until the header is written
	written   int64
	aborted   bool               // the response was cut off
	denied    metering.Rejection // by the gateway instead of an engine

	mu sync.Mutex // usage can be reported by other goroutines, and after the handler has returned
	facts
	finished bool
}

// facts are what authentication, routing and settlement contribute to a record.
type facts struct {
	class          dialect.Class
	key            string            // the name of the virtual key
	labels         map[string]string // read-only
	deployment     string            // whose response the caller gets
	model          string
	attempts       int // requests sent upstream
	upstreamStatus int // of the last attempt; 0: it got no response
	upstreamID     string
	usage          dialect.Usage
	microdollars   int64
	waited         time.Duration
	rejected       metering.Rejection // the reason; empty if the gateway did not reject the request
	budget         string             // that rejected it
}

// serve calls next, and reports the request when that returns or panics.
func (t *telemetry) serve(
	w http.ResponseWriter, r *http.Request, next func(http.ResponseWriter, *http.Request, *record),
) {
	if t.metrics == nil && t.log == nil {
		next(w, r, nil)
		return
	}
	rec := &record{ResponseWriter: w, began: time.Now(), aborted: true}
	if t.log != nil {
		rec.id = rand.Text()
	}
	defer t.finish(rec, r)
	next(rec, r, rec)
	rec.aborted = false
}

func (t *telemetry) finish(rec *record, r *http.Request) {
	took := time.Since(rec.began)
	rec.mu.Lock()
	rec.finished = true
	f := rec.facts
	rec.mu.Unlock()
	switch {
	case rec.status != 0:
	case f.upstreamStatus == http.StatusSwitchingProtocols: // written to the hijacked connection
		rec.status = f.upstreamStatus
	case r.Context().Err() != nil:
		rec.status = statusClientClosed
	default:
		rec.status = http.StatusInternalServerError
	}
	if t.metrics != nil {
		t.metrics.countRequest(rec, &f, took)
	}
	if t.log != nil {
		logRequest(t.log, r, rec, &f, took)
	}
}

// observe adds a settlement or a rejection to the metrics and to a request's record.
func (t *telemetry) observe(
	ctx context.Context, rec *record, deployment string, r metering.Report,
) {
	if t.metrics != nil {
		t.metrics.countUsage(deployment, r)
	}
	var late *facts
	rec.update(func(f *facts) {
		if rec.finished {
			late = &facts{key: f.key, labels: f.labels}
			f = late
		}
		f.add(deployment, r)
	})
	if late != nil && t.log != nil && late.usage != (dialect.Usage{}) {
		logLateUsage(ctx, t.log, rec.id, late)
	}
}

// add adds a report. A WebSocket has one for each response.
func (f *facts) add(deployment string, r metering.Report) {
	f.deployment, f.model = deployment, cmp.Or(f.model, r.Model)
	if r.Rejected != "" {
		f.rejected, f.budget = r.Rejected, r.Budget
	}
	f.waited += r.Waited
	f.microdollars += r.Microdollars
	if r.FailedOver {
		return // the caller is charged only its money
	}
	f.usage.Input += r.Usage.Input
	f.usage.CacheRead += r.Usage.CacheRead
	f.usage.CacheWrite += r.Usage.CacheWrite
	f.usage.Output += r.Usage.Output
	f.usage.Seconds += r.Usage.Seconds
}

func (rec *record) update(change func(*facts)) {
	if rec != nil {
		rec.mu.Lock()
		defer rec.mu.Unlock()
		change(&rec.facts)
	}
}

// describe adds what the gateway knows about a request when it ends.
func (rec *record) describe(c *caller) {
	rec.update(func(f *facts) {
		if f.class, f.model = c.call.Class, cmp.Or(c.model, f.model); c.key != nil {
			f.key, f.labels = c.key.Name, c.key.Labels
		}
		a := c.attempt
		if a != nil {
			f.deployment = a.deployment.Name
		}
		switch {
		case rec.denied != "" && a != nil && a.outcome == failed:
			f.rejected, f.budget = rejectedUpstreamError, ""
		case rec.denied != "":
			f.rejected, f.budget = rec.denied, ""
		case a == nil || a.outcome != rejected: // only other deployments had no capacity
			f.rejected, f.budget = "", ""
		}
	})
}

// rejectedUpstreamError is the reason for a request that got no response from its deployment.
const rejectedUpstreamError metering.Rejection = "upstream_error"

// rejections name the gateway's own errors in metrics and the access log.
var rejections = map[dialect.Reason]metering.Rejection{
	dialect.Limited: metering.RejectedLimit, dialect.NeverFits: metering.RejectedTooLarge,
	dialect.Unavailable: metering.RejectedUnavailable, dialect.TooLong: "body_too_large",
	dialect.Unauthorized: "unauthorized", dialect.Forbidden: "forbidden",
	dialect.NotFound: "not_found", dialect.Malformed: "invalid",
}

// reject notes that the gateway responds with an error of its own.
func (rec *record) reject(reason dialect.Reason) {
	if rec != nil {
		rec.denied = rejections[reason]
	}
}

// WriteHeader implements http.ResponseWriter.
func (rec *record) WriteHeader(status int) {
	if status >= http.StatusOK && rec.status == 0 { // informational responses come from any goroutine
		rec.status = status
		if rec.id != "" {
			rec.Header().Set(RequestIDHeader, rec.id)
		}
	}
	rec.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (rec *record) Write(p []byte) (int, error) {
	if rec.status == 0 {
		rec.WriteHeader(http.StatusOK)
	}
	if rec.written == 0 {
		rec.firstByte = time.Since(rec.began)
	}
	n, err := rec.ResponseWriter.Write(p)
	rec.written += int64(n)
	return n, err
}

// Unwrap lets http.ResponseController flush and hijack.
func (rec *record) Unwrap() http.ResponseWriter { return rec.ResponseWriter }

// observedUpstream reports the requests that are sent to a deployment.
type observedUpstream struct {
	base       http.RoundTripper
	metrics    *metrics // may be nil
	record     *record  // nil for polls, which only the metrics count
	deployment string
}

// observed wraps base so that it reports its requests, if telemetry is enabled.
func (a *attempt) observed(base http.RoundTripper) http.RoundTripper {
	c := a.caller
	if c.record == nil {
		return base
	}
	return &observedUpstream{base, c.gateway.telemetry.metrics, c.record, a.deployment.Name}
}

// upstreamIDHeaders carry the ID that a provider's support asks for.
var upstreamIDHeaders = [...]string{
	"X-Request-Id", "Request-Id", "X-Amzn-Requestid", "Apim-Request-Id",
}

// RoundTrip implements http.RoundTripper.
func (u *observedUpstream) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := u.base.RoundTrip(r)
	status, id := 0, ""
	if err == nil {
		status = resp.StatusCode
		for _, name := range upstreamIDHeaders {
			id = cmp.Or(id, resp.Header.Get(name))
		}
	}
	if u.metrics != nil {
		u.metrics.countUpstream(u.deployment, status, r.Context().Err() != nil)
	}
	u.record.update(func(f *facts) {
		f.attempts++
		f.upstreamStatus, f.upstreamID = status, id
	})
	return resp, err
}
