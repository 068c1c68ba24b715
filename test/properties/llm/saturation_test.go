package llm

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/test/provider"
)

const (
	// callers start together, and each sends its next request when it has a response.
	callers = 200
	// budgetRequests is the sliding budget, in requests a minute.
	budgetRequests = 200
	// saturationTime covers three windows, and the delays of their bursts.
	saturationTime = 170 * time.Second
	// Each request uses requestTokens, of which responseTokens are its output and its cap. The
	// input is short, so that the error of its estimate plays no part.
	requestTokens, responseTokens = 5000, 4980
)

// saturation is a fleet that wants more than the provider's limit.
type saturation struct {
	engines  int  // each has its own client
	gateways bool // the engines are gateways, and not Transports
	tokens   bool // the limits count tokens, and not requests

	limit  int // the provider's, in requests a minute
	window provider.Window

	// connect is the longest time that a request of the first second takes to connect, and jitter that
	// of a later one. generate is the time that the provider takes for a response.
	connect, jitter, generate time.Duration
}

// TestBudgetEqualToTheProvidersLimit: the first burst arrived late and the second promptly, so the
// provider rejected most of the second.
func TestBudgetEqualToTheProvidersLimit(t *testing.T) {
	const ms = time.Millisecond
	for name, s := range map[string]saturation{
		"transports":     {engines: 20, connect: 1500 * ms, generate: 200 * ms},
		"gateways":       {engines: 3, gateways: true, tokens: true, connect: 1500 * ms},
		"slow network":   {engines: 1, connect: 4 * time.Second, jitter: 800 * ms},
		"slow responses": {engines: 3, connect: 1500 * ms, generate: 20 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			s.limit = budgetRequests
			least := 0.97
			if s.generate > time.Second { // the second window is 5.3 s late, and the third 1.3 s more
				least = 0.94
			}
			if r, used := s.measure(t); r.Refused > r.Calls/50 || used < least {
				t.Errorf("want at most 2 %% rejected, and %.0f %% used", 100*least)
			}
		})
	}
}

// TestBudgetAboveTheProvidersLimit: all waiters were sent together when a pause ended. Besides, the
// whole excess of the first burst was in flight before its first 429 returned.
func TestBudgetAboveTheProvidersLimit(t *testing.T) {
	const ms = time.Millisecond
	for name, s := range map[string]saturation{
		"transports":     {engines: 20, generate: 200 * ms},
		"gateways":       {engines: 3, gateways: true, tokens: true},
		"slow responses": {engines: 3, generate: 20 * time.Second},
		"fixed window":   {engines: 1, window: provider.Fixed},
		"token bucket":   {engines: 3, window: provider.Bucket, generate: 200 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			s.limit = budgetRequests * 3 / 4
			if r, used := s.measure(t); r.Refused > (r.Calls+r.Refused)/10 || used < 0.9 {
				t.Error("want at most 10 % rejected, and 90 % used")
			}
		})
	}
}

// measure runs the fleet, and returns the provider's report and the utilization of its limit.
func (s saturation) measure(t *testing.T) (r provider.Report, used float64) {
	synctest.Test(t, func(t *testing.T) {
		p := s.run(t)
		r, used = p.Report(), p.Utilization(s.limit)
	})
	t.Logf("%d served, %d rejected (%.1f %%), %.1f %% of the limit used",
		r.Calls, r.Refused, 100*float64(r.Refused)/float64(r.Calls+r.Refused), 100*used)
	return r, used
}

func (s saturation) run(t *testing.T) *provider.Server {
	limit := provider.Limit{Requests: int64(s.limit), Window: s.window}
	own := budget.Limit{Metric: dialect.Requests, Kind: budget.KindSliding,
		Amount: budgetRequests, Per: time.Minute}
	if s.tokens {
		limit.Requests, limit.Tokens, limit.CapAhead = 0, int64(s.limit)*requestTokens, true
		own.Metric, own.Amount = dialect.Tokens, own.Amount*requestTokens
	}
	p := provider.New(provider.Config{Limits: map[string]provider.Limit{"": limit},
		Answer: func(provider.Request) provider.Answer {
			return provider.Answer{Input: requestTokens - responseTokens, Output: responseTokens,
				Before: func(ctx context.Context, _ int) { wait(ctx, s.generate) }}
		}})
	coordinator := clienttest.NewCoordinator(budget.Budget{Name: "llm", Limits: []budget.Limit{own}})
	t.Cleanup(coordinator.Close)
	base := network{saturation: s, provider: p, began: time.Now()}
	engines := make([]http.RoundTripper, s.engines)
	for i := range engines {
		engines[i] = s.newEngine(t, coordinator, base)
	}
	ctx, cancel := context.WithTimeout(t.Context(), saturationTime)
	defer cancel()
	var running sync.WaitGroup
	for i := range callers {
		running.Go(func() {
			wait(ctx, rand.N(time.Second)) // processes do not start in the same instant
			for ctx.Err() == nil {
				wait(ctx, chatOnce(ctx, engines[i%len(engines)]))
			}
		})
	}
	running.Wait()
	return p
}

func (s saturation) newEngine(
	t *testing.T, coordinator *clienttest.Coordinator, base http.RoundTripper,
) http.RoundTripper {
	c := coordinator.Client()
	limiter, err := c.Limiter(t.Context(), "llm")
	if err != nil {
		t.Fatal(err)
	}
	if !s.gateways {
		return &llm.Transport{Limiter: limiter, Admin: c.Admin(), Base: base}
	}
	config := gateway.DefaultConfig()
	config.Upstream, config.Base = &url.URL{Scheme: "http", Host: "provider"}, base
	config.Client, config.Limiter = c, limiter
	config.Provider, _ = dialect.Named("openai") // it is built in
	g, err := gateway.New(config)
	if err != nil {
		t.Fatal(err)
	}
	return provider.Pipe(t, g)
}

// network delays the requests to a provider, and its responses.
type network struct {
	saturation
	provider http.Handler
	began    time.Time
}

const latency = 25 * time.Millisecond // in each direction

func (n network) RoundTrip(r *http.Request) (*http.Response, error) {
	extra := n.jitter
	if time.Since(n.began) <= time.Second {
		extra = n.connect
	}
	wait(r.Context(), latency+rand.N(extra+1))
	w := httptest.NewRecorder()
	n.provider.ServeHTTP(w, r)
	wait(r.Context(), latency)
	resp := w.Result()
	resp.Request = r
	return resp, nil
}

// chatBody has the input tokens of a request, at the fake provider's four bytes for each.
var chatBody = func() string {
	const form = `{"model":"m","max_tokens":%d,"messages":[{"role":"user","content":%q}]}`
	size := 4*(requestTokens-responseTokens) - len(fmt.Sprintf(form, responseTokens, ""))
	return fmt.Sprintf(form, responseTokens, strings.Repeat("Some text. ", size)[:size])
}()

// chatOnce sends a request, and returns how long an SDK would wait before the next.
func chatOnce(ctx context.Context, engine http.RoundTripper) time.Duration {
	r, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://provider/v1/chat/completions",
		strings.NewReader(chatBody))
	resp, err := engine.RoundTrip(r)
	if err != nil {
		return time.Second
	}
	defer resp.Body.Close()
	_, _ = io.Copy(io.Discard, resp.Body)
	ms, _ := strconv.Atoi(resp.Header.Get("Retry-After-Ms"))
	return time.Duration(ms) * time.Millisecond
}

func wait(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
