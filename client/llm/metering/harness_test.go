package metering_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/metering"
)

// cluster is the real state machine and an in-memory OpenAI upstream, in virtual time. A request
// uses exactly its max_tokens, so that estimates play no part.
type cluster struct {
	*clienttest.Coordinator
	t *testing.T
	// respond, if set, runs for each request that reaches the upstream. A non-nil result replaces the
	// usual response.
	respond func(r *http.Request) (*http.Response, error)

	mu      sync.Mutex
	sent    []time.Time
	reports []metering.Report
}

func inCluster(t *testing.T, budgets []budget.Budget, test func(t *testing.T, c *cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{Coordinator: clienttest.NewCoordinator(budgets...), t: t}
		defer c.Close()
		test(t, c)
	})
}

func budgetOf(name string, limits ...budget.Limit) budget.Budget {
	return budget.Budget{Name: name, Limits: limits}
}

func keyed(b budget.Budget) budget.Budget {
	b.Keyed = true
	return b
}

func limitOf(kind budget.Kind, metric string, n budget.Credits, per time.Duration) budget.Limit {
	return budget.Limit{Metric: metric, Kind: kind, Amount: n, Per: per}
}

func perDay(metric string, n budget.Credits) budget.Limit {
	return limitOf(budget.KindWindow, metric, n, 24*time.Hour)
}

func sleep(d time.Duration) { time.Sleep(d) } //nolint:forbidigo // in a synctest bubble

func respondWith(status int, header http.Header, body string) *http.Response {
	header.Set("Content-Type", "application/json")
	return &http.Response{StatusCode: status, Header: header,
		Body: io.NopCloser(strings.NewReader(body))}
}

// RoundTrip is the upstream.
func (c *cluster) RoundTrip(r *http.Request) (*http.Response, error) {
	var asked struct {
		MaxTokens int64 `json:"max_tokens"`
	}
	_ = json.NewDecoder(r.Body).Decode(&asked) // side routes have other bodies
	c.mu.Lock()
	c.sent = append(c.sent, time.Now())
	c.mu.Unlock()
	if c.respond != nil {
		if resp, err := c.respond(r); resp != nil || err != nil {
			return resp, err
		}
	}
	return respondWith(http.StatusOK, http.Header{}, fmt.Sprintf(
		`{"choices":[],"usage":{"prompt_tokens":0,"completion_tokens":%d}}`, asked.MaxTokens)), nil
}

func (c *cluster) sentTimes() []time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sent
}

type (
	accountsKey struct{}
	maxWaitKey  struct{}
	priorityKey struct{}
)

// as returns a context whose requests are charged to accounts, each "budget" or "budget/key".
func (c *cluster) as(accounts ...string) context.Context {
	return context.WithValue(c.t.Context(), accountsKey{}, accounts)
}

func withMaxWait(ctx context.Context, d time.Duration) context.Context {
	return context.WithValue(ctx, maxWaitKey{}, d)
}

func withPriority(ctx context.Context, p metering.Priority) context.Context {
	return context.WithValue(ctx, priorityKey{}, p)
}

// gateway is one process with an Engine. Its Call is the template for all of its requests.
type gateway struct {
	metering.Call
	engine   metering.Engine
	t        *testing.T
	client   *client.Client
	limiters map[string]*client.Limiter
	keyed    map[string]*client.KeyedLimiter
}

func providerNamed(t *testing.T, name string) *dialect.Provider {
	t.Helper()
	p, err := dialect.Named(name)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// gateway returns a process that has opened the budgets, each "budget" or, if keyed, "budget/".
func (c *cluster) gateway(budgets ...string) *gateway {
	g := &gateway{t: c.t, client: c.Client(), limiters: map[string]*client.Limiter{},
		keyed: map[string]*client.KeyedLimiter{}}
	for _, b := range budgets {
		var err error
		if name, isKeyed := strings.CutSuffix(b, "/"); isKeyed {
			g.keyed[name], err = g.client.Keyed(c.t.Context(), name)
		} else {
			g.limiters[name], err = g.client.Limiter(c.t.Context(), name)
		}
		if err != nil {
			c.t.Fatal(err)
		}
	}
	g.Call = metering.Call{Base: c, Limiters: g.limitersFor, MaxWait: 10 * time.Minute,
		Config: metering.Config{Provider: providerNamed(c.t, "openai"), UpstreamBudget: "upstream",
			Logger: slog.New(slog.DiscardHandler)},
		Observe: func(r metering.Report) {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.reports = append(c.reports, r)
		}}
	return g
}

func (g *gateway) limitersFor(ctx context.Context, _ string) (limiters []metering.Limiter) {
	accounts, _ := ctx.Value(accountsKey{}).([]string)
	for _, account := range accounts {
		if name, key, isKeyed := strings.Cut(account, "/"); isKeyed {
			limiters = append(limiters, g.keyed[name].For(key))
		} else {
			limiters = append(limiters, g.limiters[name])
		}
	}
	return limiters
}

func (g *gateway) newCall(r *http.Request) *metering.Call {
	call := g.Call
	call.Route = g.Provider.Call(r)
	call.Priority, _ = r.Context().Value(priorityKey{}).(metering.Priority)
	if d, ok := r.Context().Value(maxWaitKey{}).(time.Duration); ok {
		call.MaxWait = d
	}
	return &call
}

// RoundTrip admits and sends a request.
func (g *gateway) RoundTrip(r *http.Request) (*http.Response, error) {
	call := g.newCall(r)
	ticket, denial, err := g.engine.Admit(r, call)
	switch {
	case err != nil:
		return nil, err
	case denial != nil:
		return metering.Refuse(r, call.Route.Format, *denial), nil
	}
	return ticket.Send(g.Base)
}

// outcome is a response that was read to its end, or the error of the round trip.
type outcome struct {
	status int
	header http.Header
	text   string
	took   time.Duration
	err    error
}

func (g *gateway) request(ctx context.Context, method, url, body string) *http.Request {
	r, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		g.t.Error(err)
	}
	r.Header.Set("Content-Type", "application/json")
	return r
}

func (g *gateway) do(r *http.Request) outcome {
	began := time.Now()
	resp, err := g.RoundTrip(r)
	if err != nil {
		return outcome{err: err, took: time.Since(began)}
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	return outcome{resp.StatusCode, resp.Header, strings.ReplaceAll(string(text), `\"`, `"`),
		time.Since(began), err}
}

const chat = "/v1/chat/completions"

func (g *gateway) chatRequest(ctx context.Context, model string, tokens int) *http.Request {
	return g.request(ctx, http.MethodPost, "http://provider"+chat,
		fmt.Sprintf(`{"model":%q,"max_tokens":%d}`, model, tokens))
}

// chat sends a request that uses the given number of tokens.
func (g *gateway) chat(ctx context.Context, tokens int) outcome {
	return g.do(g.chatRequest(ctx, "m", tokens))
}

// want fails the test unless the outcome has the status and mentions the texts.
func (o outcome) want(t *testing.T, status int, mentions ...string) {
	t.Helper()
	if o.status != status {
		t.Errorf("got %d %s %v after %s, want %d", o.status, o.text, o.err, o.took, status)
	}
	for _, text := range mentions {
		if !strings.Contains(o.text, text) {
			t.Errorf("got %s, want it to mention %s", o.text, text)
		}
	}
}

// used closes the gateway, so that it returns its leases, and returns the usage of a budget's first
// limit.
func (c *cluster) used(g *gateway, name, key string) int64 {
	c.t.Helper()
	_ = g.client.Close(c.t.Context()) // it may be closed already
	status, err := c.Client().Admin().GetBudget(c.t.Context(), name, key)
	if err != nil {
		c.t.Fatal(err)
	}
	return int64(status.Limits[0].Used)
}

// load sends requests from several goroutines until the function that it returns is called.
func load(ctx context.Context, goroutines int, send func(ctx context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var senders sync.WaitGroup
	for range goroutines {
		senders.Go(func() {
			for ctx.Err() == nil {
				send(ctx)
			}
		})
	}
	return func() {
		cancel()
		senders.Wait()
	}
}
