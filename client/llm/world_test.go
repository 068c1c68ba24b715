package llm_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/test/provider"
)

// world is a coordinator with one budget, and a provider, in a bubble of virtual time.
type world struct {
	t        *testing.T
	fleet    *fake.Cluster
	provider *provider.Server
	base     http.RoundTripper
}

const (
	requestsPerMinute = 1000
	tokensPerMinute   = 30_000
)

// inWorld runs a test with a budget "llm".
func inWorld(t *testing.T, c provider.Config, test func(t *testing.T, w *world)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, fleet: fake.New(t, 1), provider: provider.New(c)}
		w.base = provider.Pipe(t, w.provider)
		perMinute := func(metric string, n budget.Credits) budget.Limit {
			return budget.Limit{Metric: metric, Kind: budget.KindWindow, Amount: n, Per: time.Minute}
		}
		w.fleet.Put("llm", perMinute("requests", requestsPerMinute), perMinute("tokens", tokensPerMinute))
		test(t, w)
	})
}

// client returns a client of the coordinator that is closed before it stops.
func (w *world) client() *client.Client {
	w.t.Helper()
	c, err := client.New(w.fleet.Addrs(), client.WithDialOptions(grpc.WithContextDialer(w.fleet.Dial)))
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if err := c.Close(ctx); err != nil && !errors.Is(err, client.ErrUnavailable) {
			w.t.Errorf("close: %v", err)
		}
	})
	return c
}

// process is one process of the fleet.
type process struct {
	*world
	limiter   *client.Limiter
	transport *llm.Transport
}

// process returns one with a transport of its own.
func (w *world) process(change ...func(*llm.Transport)) *process {
	w.t.Helper()
	l, err := w.client().Limiter(w.t.Context(), "llm")
	if err != nil {
		w.t.Fatal(err)
	}
	p := &process{world: w, limiter: l, transport: &llm.Transport{Limiter: l, Base: w.base}}
	for _, f := range change {
		f(p.transport)
	}
	return p
}

func of(t *testing.T, name string) func(*llm.Transport) {
	t.Helper()
	p, err := dialect.Named(name)
	if err != nil {
		t.Fatal(err)
	}
	return func(tr *llm.Transport) { tr.Provider = p }
}

// post sends a call. The error is that of the round trip.
func (p *process) post(ctx context.Context, path, body string) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://provider"+path,
		strings.NewReader(body))
	if err != nil {
		p.t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/json")
	return (&http.Client{Transport: p.transport}).Do(r)
}

// call sends a call and returns its whole answer.
func (p *process) call(path, body string) (*http.Response, string) {
	p.t.Helper()
	resp, err := p.post(p.t.Context(), path, body)
	if err != nil {
		p.t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		p.t.Fatal(err)
	}
	return resp, string(text)
}

// fails sends a call that has to fail, and returns the error.
func (p *process) fails(ctx context.Context, path, body string) error {
	p.t.Helper()
	resp, err := p.post(ctx, path, body)
	if err == nil {
		_ = resp.Body.Close()
		p.t.Errorf("%s %s: got %s, want an error", path, body, resp.Status)
	}
	return err
}

// exhaust takes all tokens of the budget.
func (p *process) exhaust() {
	p.t.Helper()
	err := p.limiter.WaitCost(p.t.Context(), client.Cost{"tokens": tokensPerMinute})
	if err != nil {
		p.t.Fatal(err)
	}
}

// spent returns what is charged to a limit of the budget and not held by the limiters.
func (w *world) spent(limit int, by ...*process) int64 {
	synctest.Wait()
	used := w.fleet.Used("llm", "", limit)
	for _, p := range by {
		used -= p.limiter.Status().Limits[limit].Live
	}
	return int64(used)
}

const (
	requests = 0 // the limits of the budget, in its order
	tokens   = 1
)

const chat = "/v1/chat/completions"

// always returns the same answer to every call.
func always(a provider.Answer) func(provider.Request) provider.Answer {
	return func(provider.Request) provider.Answer { return a }
}
