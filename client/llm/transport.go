package llm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/llm/dialect"
)

// Limiter reserves costs. It is implemented by *client.Limiter and client.Key.
type Limiter interface {
	Reserve(ctx context.Context, cost client.Cost) (*client.Reservation, error)
	Status() client.Status
}

var _ Limiter = (*client.Limiter)(nil)

// DefaultMaxWait is how long a request waits for capacity if Transport.MaxWait is not set.
const DefaultMaxWait = 10 * time.Minute

// Transport is an http.RoundTripper that rate limits LLM API requests against a budget and forwards
// all other requests. It does not retry: SDKs do, and each attempt is charged. Its fields must not
// be modified after first use. It is safe for concurrent use.
//
// Requests that use no tokens are forwarded immediately: reads, files, and paths that are not in
// the provider's route table. So are token counting requests and batch jobs, unless the budget
// limits them. A blocked account is rejected on all paths.
type Transport struct {
	// Limiter is the limiter for all requests. Its budget may use any of dialect.Metrics. A request
	// also takes one slot of any other metric that has slots, until its response ends.
	Limiter Limiter
	// Families, if set, is used instead of Limiter and returns the limiter for a model family, or nil
	// if the family is not limited. To give each family its own account in a keyed budget:
	//
	//	Families: func(family string) llm.Limiter { return keyed.For(family) }
	Families func(family string) Limiter
	// LimiterFor, if set, is used instead of Limiter and Families. It returns the limiter for a
	// request, or nil if the request is not limited. ctx is the request's context, and family is
	// empty for a request without a model, such as a file or a batch job. Use it to give each tenant
	// of a program its own account.
	LimiterFor func(ctx context.Context, family string) Limiter
	// LimitersFor, if set, is used instead of LimiterFor. A request is charged to all of the limiters
	// that it returns, or to none. If it returns none, pauses and Observe still apply.
	LimitersFor func(ctx context.Context, family string) []Limiter
	// UpstreamBudget names the budget, among those of LimitersFor, that models the provider's own
	// rate limits. It is reserved last, and only it is charged for failed-over attempts and for
	// estimates that the provider does not refund. Only transports with the same one share pauses.
	UpstreamBudget string
	// Overshoot selects how much of a request's possible output is reserved.
	Overshoot Overshoot
	// Prices converts usage to the metric dialect.Microdollars. If a budget has that metric, a
	// request for a model without a price is rejected with status 400.
	Prices Prices
	// Observe, if set, is called once for each request that is settled or rejected, with the
	// request's context, which may have ended. It is called concurrently and must not block.
	Observe func(ctx context.Context, r Report)

	// Provider is the API provider; nil means OpenAI. See dialect.Named.
	Provider *dialect.Provider
	// Base sends the requests; nil means http.DefaultTransport.
	Base http.RoundTripper
	// MaxWait is the maximum time that a request waits for capacity, subject to its own context; 0
	// means DefaultMaxWait. After that the request is rejected with status 429, in the provider's
	// format. See WithMaxWait.
	MaxWait time.Duration
	// Admin, if set, pauses a model family in the whole fleet when the provider requests a backoff.
	// This affects all processes that use the same budget and key. Without it, only this transport
	// pauses. See client.Client.Admin.
	Admin *admin.Client
	// Logger logs pauses and requests to unknown paths; nil disables logging.
	Logger *slog.Logger

	estimator   dialect.Estimator
	pauses      pauses
	fleet       fleet
	abandoned   atomic.Int64 // answers that are read on without a caller
	jobs        atomic.Int64 // that are watched
	seen        seen         // of what the provider told of jobs
	unasked     unasked      // addresses that refuse to be asked for a usage
	sessions    sessions
	background  backgroundResponses
	batchQueues batchQueues
	warnings    warnings
	openai      sync.Once
	provider    *dialect.Provider
}

func (t *Transport) dialect() *dialect.Provider {
	t.openai.Do(func() {
		if t.provider = t.Provider; t.provider == nil {
			t.provider, _ = dialect.Named("openai") // it is built in
		}
	})
	return t.provider
}

type maxWaitKey struct{}

// WithMaxWait returns a context whose requests wait for capacity for at most d, or the transport's
// MaxWait if that is shorter. With 0 they are decided without waiting.
func WithMaxWait(ctx context.Context, d time.Duration) context.Context {
	return context.WithValue(ctx, maxWaitKey{}, max(d, 0))
}

func (t *Transport) maxWait(ctx context.Context) time.Duration {
	most := cmp.Or(t.MaxWait, DefaultMaxWait)
	if d, set := ctx.Value(maxWaitKey{}).(time.Duration); set {
		return min(most, d)
	}
	return most
}

func (t *Transport) base() http.RoundTripper {
	if t.Base != nil {
		return t.Base
	}
	return http.DefaultTransport
}

func (t *Transport) log() *slog.Logger {
	if t.Logger != nil {
		return t.Logger
	}
	return slog.New(slog.DiscardHandler)
}

// CloseIdleConnections closes the idle connections of Base, which makes
// http.Client.CloseIdleConnections work.
func (t *Transport) CloseIdleConnections() {
	if c, ok := t.base().(interface{ CloseIdleConnections() }); ok {
		c.CloseIdleConnections()
	}
}

// RoundTrip sends a request once its budgets admit it. It returns the context's error, Base's
// error, or a budget error that waiting cannot resolve, such as client.ErrUnknownBudget.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	call := t.dialect().Call(r)
	if call.Class == dialect.Metered || call.Class == dialect.Counting {
		return t.roundTripMetered(r, call)
	}
	if rejected := t.rejectBlocked(r, call); rejected != nil {
		return rejected, nil
	}
	switch {
	case call.Class == dialect.Session:
		return t.openSession(r, call)
	case call.Class == dialect.Queued:
		return t.handIn(r, call)
	case call.Class == dialect.Unknown:
		t.log().Warn("request is not rate limited: unknown path",
			"method", r.Method, "path", r.URL.Path)
	case dialect.Retrieves(r) != "":
		return t.retrieve(r, call)
	case tellsOfJobs(r):
		return t.readJobs(r)
	}
	return t.base().RoundTrip(r)
}

// roundTripMetered estimates, admits and sends a request whose cost depends on its body.
func (t *Transport) roundTripMetered(r *http.Request, call dialect.Call) (*http.Response, error) {
	body, err := readBody(r)
	if err != nil {
		return nil, err
	}
	request, err := parseRequest(r.Context(), call, body.scanned)
	if err != nil {
		body.close()
		return nil, fmt.Errorf("read request: %w", err)
	}
	if !t.hasLimiter() {
		body.close()
		return nil, errNoLimiter
	}
	c := t.metered(r.Context(), request, upstreamOf(r, call))
	c.body = body
	var denial *dialect.Denial
	if call.Class == dialect.Counting {
		denial = c.checkBlocked(r.Context())
		c.keepAccountsWith(dialect.CountingRequests)
	}
	if denial == nil && len(c.accounts) == 0 && (t.LimitersFor == nil || c.estimate.Counts > 0) {
		return t.base().RoundTrip(body.request(r, dialect.Edit{}))
	}
	if denial == nil {
		denial, err = c.reserve(r.Context(), t.maxWait(r.Context()))
	}
	if err != nil {
		body.close()
		return nil, err
	}
	if denial != nil {
		body.close()
		return refuse(r, call.Format, *denial), nil
	}
	return c.send(r, call)
}

var errNoLimiter = errors.New("leased: the transport has neither a Limiter nor Families")

func (t *Transport) hasLimiter() bool {
	return t.Limiter != nil || t.Families != nil || t.LimiterFor != nil || t.LimitersFor != nil
}

// needsFamily reports whether only requests with a model have a limiter.
func (t *Transport) needsFamily() bool {
	return t.Families != nil && t.LimiterFor == nil && t.LimitersFor == nil
}
