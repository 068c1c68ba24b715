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

// Limiter reserves costs: a *client.Limiter, or a client.Key of a keyed one.
type Limiter interface {
	Reserve(ctx context.Context, cost client.Cost) (*client.Reservation, error)
	Status() client.Status
}

var _ Limiter = (*client.Limiter)(nil)

// DefaultMaxWait is how long a call waits for its turn, unless Transport.MaxWait says otherwise.
const DefaultMaxWait = 10 * time.Minute

// Transport has calls of an LLM API wait for a budget, and passes everything else on. It does not
// repeat calls: SDKs do, and each attempt is charged. Its fields must not change after the first
// use. It is safe for concurrent use.
//
// A call that uses no tokens passes at once: reading, files, and paths that the provider's table
// does not have. So do counting tokens and batch jobs, unless the budget limits them.
type Transport struct {
	// Limiter has the budget of all calls. Its metrics may be any that dialect.Provider.Cost knows.
	Limiter Limiter
	// Families, if it is set, returns the limiter of a model family in place of Limiter; nil: the
	// family is not limited. With a keyed budget, for an account of each family:
	//
	//	Families: func(family string) llm.Limiter { return keyed.For(family) }
	Families func(family string) Limiter

	// Provider is whose API is called; nil: OpenAI's. See dialect.Named.
	Provider *dialect.Provider
	// Base sends the calls; nil: http.DefaultTransport.
	Base http.RoundTripper
	// MaxWait bounds how long a call waits for its turn, within its own context; 0: DefaultMaxWait.
	// Then it is refused as the provider would, with status 429. See WithMaxWait.
	MaxWait time.Duration
	// Admin, if it is set, has the whole fleet pause a family of models when the provider says for how
	// long to wait: all processes that call it on the same budget, with the same key. Without it only
	// this transport pauses. See client.Client.Admin.
	Admin *admin.Client
	// Logger is told of pauses and of calls that are not in the provider's table; nil: nobody is.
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

// WithMaxWait returns a context whose calls wait for their turn no longer than d, and no longer
// than their transport lets them. With 0 they are decided at once.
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

// CloseIdleConnections closes those of Base, so that http.Client.CloseIdleConnections does.
func (t *Transport) CloseIdleConnections() {
	if c, ok := t.base().(interface{ CloseIdleConnections() }); ok {
		c.CloseIdleConnections()
	}
}

// RoundTrip sends a call once the budget admits it. The error is the context's, Base's, or one of
// the budget that cannot be a matter of time, such as client.ErrUnknownBudget.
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
	c := t.metered(request, accountOf(r))
	if c.body = body; c.limiter == nil {
		if t.Families == nil {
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

func (t *Transport) limiter(family string) Limiter {
	if t.Families != nil {
		return t.Families(family)
	}
	return t.Limiter
}

// RefusedHeader is set in answers that are the Transport's own, and not the provider's.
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
