package metering

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/metering/deferred"
)

// Engine meters the requests to one provider. The zero value is ready to use, and it is safe for
// concurrent use.
type Engine struct {
	estimator   dialect.Estimator
	fleet       fleetPauses
	transit     transitEstimator
	batchQueues batchQueues
	sessionIDs  atomic.Int64 // the last ID given to a WebSocket
	containers  containerSessions
	deferred    deferred.Tracker
	drainer     Drainer // for calls without their own

	noUsageOption stringCache // URLs whose server rejects stream_options.include_usage
	warnings      stringCache // the last error of Check that was logged, by budget
}

// Limiter reserves costs. The engine also uses TryReserve and Quotas of a Limiter that has those
// methods of client.Limiter. Money and batch queues need a deferred.Limiter.
type Limiter interface {
	Reserve(ctx context.Context, cost client.Cost) (*client.Reservation, error)
	Status() client.Status
}

// Prices converts usage to money. See llm.Prices.
type Prices interface {
	// Microdollars returns the price of one request in millionths of a dollar, rounded up. The model
	// is the name in the request, not its family. If the model has no price, it returns an error that
	// names the model, whatever the usage. An error for a tier, tool or medium in u rejects the
	// requests that ask for it. It is called concurrently and must not block.
	Microdollars(model string, u dialect.Usage) (int64, error)
}

// Config is the part of a Call that does not depend on the request.
type Config struct {
	// Provider is required, and must be the same in all calls of an Engine.
	Provider *dialect.Provider
	// UpstreamBudget names the budget that models the provider's own limits. It is reserved last, and
	// only it is charged for failed-over attempts and for estimates that the provider keeps.
	UpstreamBudget string
	Overshoot      Overshoot
	Prices         Prices        // nil rejects the requests of budgets that limit money
	Admin          *admin.Client // shares backoffs with the fleet; may be nil
	Logger         *slog.Logger  // required
	// StrictMetrics rejects the requests of a budget that limits a metric such as usd or total_tokens,
	// which no request draws on.
	StrictMetrics bool
	// KeepSlots has a response hold its slots beyond the lifetime of its reservations. The caller must
	// then close every response body.
	KeepSlots bool
	// Poller sends the polls of batch jobs and background responses, which belong to no caller's
	// request; nil means Call.Base.
	Poller http.RoundTripper
	// Drainer, if set, replaces the engine's own, so that a shutdown can wait for several engines.
	Drainer *Drainer
}

// Call says how to meter one HTTP request. It must not be modified after Admit.
type Call struct {
	Config
	// Route is the result of Provider.Call for the request.
	Route dialect.Call
	// Parsed, if set, is the request's body as the caller has parsed it already.
	Parsed *dialect.Request

	// Limiters returns the limiters to charge for a model family, which is empty if the request has
	// no model. It is called again for each event of a WebSocket. Nil elements are ignored.
	Limiters func(ctx context.Context, family string) []Limiter
	// JobLimiters, if set, replaces Limiters for the money of a batch job's requests to a model. For
	// the empty model it returns a limiter of each budget that is known to cover any model.
	JobLimiters func(model string) ([]Limiter, *dialect.Denial)
	// AuthorizeJobRequest, if set, is called for each request of a batch job, and may deny the job. A
	// job whose requests cannot be read is then denied too.
	AuthorizeJobRequest func(dialect.Request) *dialect.Denial
	// SingleLimiter means that Limiters returns at most one, whose budget replaces UpstreamBudget. A
	// request without a limiter is then forwarded without regard to backoffs, and is not reported.
	SingleLimiter bool
	// ModelsOnly exempts files, batch jobs and other requests that name no model in their URL or run
	// none. JobLimiters still applies.
	ModelsOnly bool

	Priority Priority
	MaxWait  time.Duration // for capacity; 0 decides without waiting
	// HasFallback means that another upstream can serve the request. UpstreamBudget then rejects it
	// instead of lowering its output cap.
	HasFallback bool

	// Base sends the engine's own requests, such as for the size of a job's file. It is required.
	Base http.RoundTripper
	// WillRetry, if set, is called once with the result of sending a request that uses tokens, and
	// must not read the body. If it returns true, only UpstreamBudget is charged for the attempt.
	WillRetry func(*http.Response, error) bool
	// PreambleFailed, if set, makes Send hold back a stream until its first content. If the stream
	// fails before that, it is called before WillRetry with the equivalent HTTP status.
	PreambleFailed func(status int)
	// Observe, if set, gets a report of each settlement and rejection. It must not block.
	Observe func(Report)
}

// Admit waits until the call's accounts admit r, and returns a ticket whose Send must be called.
//
// Otherwise it closes r's body, charges nothing, and returns a denial or an error. The denial's
// RetryAfter includes jitter, and is 0 if retrying cannot help. The error is that of r's context or
// body, or a budget error that waiting cannot resolve, such as client.ErrUnknownBudget.
func (e *Engine) Admit(r *http.Request, c *Call) (*Ticket, *dialect.Denial, error) {
	t := &Ticket{engine: e, call: c, request: r}
	denial, err := t.admit()
	if denial == nil && err == nil {
		return t, nil, nil
	}
	if t.request.Body != nil { // r's, or a wrapper of it
		_ = t.request.Body.Close()
	}
	if denial != nil {
		denial.RetryAfter = retryAfter(denial)
	}
	return nil, denial, err
}

func (t *Ticket) admit() (*dialect.Denial, error) {
	class := t.call.Route.Class
	if class == dialect.Metered || class == dialect.Counting {
		return t.admitMetered()
	}
	if denial := t.engine.admitUnmetered(t.request.Context(), t.call); denial != nil {
		return denial, nil
	}
	switch class {
	case dialect.Session:
		t.session = newSession(t.engine, t.call, t.request)
		if t.call.Route.Converses() { // or each new connection would get one response beyond the limit
			return t.session.checkCapacity(t.call.Route.Model)
		}
	case dialect.Queued:
		return t.admitBatch()
	case dialect.Unknown:
		if denial := t.checkUnknownPath(); denial != nil {
			return denial, nil
		}
		t.call.Logger.Warn("request is not rate limited: unknown path",
			"method", t.request.Method, "path", t.request.URL.Path)
	}
	return nil, nil
}

// admitMetered estimates and reserves a request whose cost depends on its body.
func (t *Ticket) admitMetered() (*dialect.Denial, error) {
	r, c := t.request, t.call
	request, err := t.body.parse(r, c)
	if err != nil {
		return nil, fmt.Errorf("read request: %w", err)
	}
	m := t.engine.newMeter(r.Context(), c, request, upstreamOf(r, c.Route))
	if c.Route.Class == dialect.Counting {
		if denial := m.checkBlocked(r.Context()); denial != nil {
			return denial, nil
		}
		m.keepAccountsWith(dialect.CountingRequests)
	}
	if len(m.accounts) == 0 && (c.SingleLimiter || m.estimate.Counts > 0) {
		return nil, nil
	}
	t.meter = m
	for _, a := range m.accounts {
		a.background = request.Background
	}
	denial, err := m.reserve(r.Context(), c.MaxWait)
	if denial == nil && err == nil {
		t.notice = m.queueNotice(m.accounts)
	}
	return denial, err
}
