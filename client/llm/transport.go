package llm

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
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
// limits them.
type Transport struct {
	// Limiter is the limiter for all requests. Its budget may use any metric that
	// dialect.Provider.Cost supports.
	Limiter Limiter
	// Families, if set, is used instead of Limiter and returns the limiter for a model family, or nil
	// if the family is not limited. To give each family its own account in a keyed budget:
	//
	//	Families: func(family string) llm.Limiter { return keyed.For(family) }
	Families func(family string) Limiter
	// LimiterFor, if set, is used instead of Limiter and Families. It returns the limiter for a
	// request, or nil if the request is not limited. ctx is the request's context, and family is empty
	// for a batch job. Use it to give each tenant of a program its own account.
	LimiterFor func(ctx context.Context, family string) Limiter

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

	estimator dialect.Estimator
	pauses    pauses
	fleet     fleet
	abandoned atomic.Int64 // answers that are read on without a caller
	jobs      atomic.Int64 // that are watched
	seen      seen         // of what the provider told of jobs
	unasked   unasked      // addresses that refuse to be asked for a usage
	sessions  sessions
	openai    sync.Once
	provider  *dialect.Provider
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

// RoundTrip sends a request once the budget admits it. It returns the context's error, Base's
// error, or a budget error that waiting cannot resolve, such as client.ErrUnknownBudget.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	call := t.dialect().Call(r)
	switch call.Class {
	case dialect.Metered, dialect.Counting:
	case dialect.Session:
		return t.openSession(r, call)
	case dialect.Queued:
		return t.handIn(r, call)
	case dialect.Unknown:
		t.log().Warn("request is not rate limited: unknown path", "method", r.Method, "path", r.URL.Path)
		return t.base().RoundTrip(r)
	default:
		if tellsOfJobs(r) {
			return t.readJobs(r)
		}
		return t.base().RoundTrip(r)
	}
	body, err := readBody(r)
	if err != nil {
		return nil, err
	}
	request, err := call.ReadRequest(body.scanned)
	if err != nil {
		body.close()
		return nil, fmt.Errorf("read request: %w", err)
	}
	c := t.metered(r.Context(), request, accountOf(r))
	if c.body = body; c.limiter == nil {
		if !t.hasLimiter() {
			body.close()
			return nil, errNoLimiter
		}
		return t.base().RoundTrip(body.request(r, dialect.Edit{}))
	}
	if call.Class == dialect.Counting && !has(c.limiter, dialect.CountingRequests) {
		return t.base().RoundTrip(body.request(r, dialect.Edit{}))
	}
	denial, err := c.reserve(r.Context(), t.maxWait(r.Context()))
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
	return t.Limiter != nil || t.Families != nil || t.LimiterFor != nil
}

func (t *Transport) limiter(ctx context.Context, family string) Limiter {
	switch {
	case t.LimiterFor != nil:
		return t.LimiterFor(ctx, family)
	case t.Families != nil:
		return t.Families(family)
	}
	return t.Limiter
}

// RefusedHeader is set on responses generated by the Transport instead of the provider.
const RefusedHeader = "X-Leased-Refused"

// refuse returns the answer that says a denial as the provider would.
func refuse(r *http.Request, f dialect.Format, d dialect.Denial) *http.Response {
	d.RetryAfter = spread(max(d.RetryAfter, time.Second))
	status, header, body := f.Refuse(d)
	header.Set(RefusedHeader, "true")
	return &http.Response{
		Status: fmt.Sprintf("%d %s", status, http.StatusText(status)), StatusCode: status,
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, Header: header,
		Body: io.NopCloser(bytes.NewReader(body)), ContentLength: int64(len(body)), Request: r,
	}
}

// maxSpread is by how much callers that are refused together are told apart.
const maxSpread = 5 * time.Second

// spread returns a little more than d, or all who were refused would come back at one instant.
func spread(d time.Duration) time.Duration {
	return d + rand.N(min(d/10, maxSpread))
}
