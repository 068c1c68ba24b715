package gateway_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/test/provider"
)

func TestMain(m *testing.M) {
	if os.Getenv(loaderEnv) != "" {
		runLoader()
		return
	}
	os.Exit(m.Run())
}

// world is a budget of a thousand requests and 30,000 tokens an hour, and a provider.
type world struct {
	t        testing.TB
	budget   string
	keyed    bool
	provider *provider.Server
	upstream *url.URL
	pipe     *http.Transport // to the provider; nil: all HTTP servers listen on sockets
	fleet    *clienttest.Coordinator
	client   *client.Client
	doors    []*door
}

const (
	requestsAnHour = 1000
	tokensAnHour   = 30_000
)

// newWorld returns a world whose provider and gateways listen on loopback sockets.
func newWorld(t testing.TB, c provider.Config, change ...func(*budget.Budget)) *world {
	t.Helper()
	w := newUnservedWorld(t, c, change)
	server := httptest.NewServer(w.provider)
	t.Cleanup(server.Close)
	w.upstream, _ = url.Parse(server.URL)
	return w
}

// newPipedWorld returns a world without sockets, for a synctest bubble. Tests with short waits use
// it, so that their outcome does not depend on the machine's speed.
func newPipedWorld(t testing.TB, c provider.Config, change ...func(*budget.Budget)) *world {
	t.Helper()
	w := newUnservedWorld(t, c, change)
	w.upstream, w.pipe = &url.URL{Scheme: "http", Host: "provider"}, provider.Pipe(t, w.provider)
	return w
}

func newUnservedWorld(t testing.TB, c provider.Config, change []func(*budget.Budget)) *world {
	t.Helper()
	w := &world{t: t, budget: "llm", provider: provider.New(c), fleet: clienttest.NewCoordinator()}
	t.Cleanup(w.fleet.Close)
	w.client = w.fleet.Client()
	b := budget.Budget{Name: w.budget, Limits: []budget.Limit{
		{Metric: "requests", Amount: requestsAnHour, Per: time.Hour},
		{Metric: "tokens", Amount: tokensAnHour, Per: time.Hour},
	}}
	for _, f := range change {
		f(&b)
	}
	w.fleet.Put(b)
	w.keyed = b.Keyed
	return w
}

func keyed(b *budget.Budget) { b.Keyed = true }

// door is one gateway.
type door struct {
	*world
	*gateway.Gateway
	url     string
	via     http.RoundTripper // reaches url
	limiter *client.Limiter
}

// each has a gateway use an account for each of something.
func each(text string) func(*gateway.Config) {
	return func(c *gateway.Config) {
		var err error
		if c.Each, err = gateway.ParseEach(text); err != nil {
			panic(err)
		}
	}
}

func of(name string) func(*gateway.Config) {
	return func(c *gateway.Config) {
		var err error
		if c.Provider, err = dialect.Named(name); err != nil {
			panic(err)
		}
	}
}

func maxWait(d time.Duration) func(*gateway.Config) {
	return func(c *gateway.Config) { c.MaxWait = d }
}

func withKey(key string) func(*gateway.Config) {
	return func(c *gateway.Config) { c.Key = key }
}

// door opens a gateway with a limiter of its own.
func (w *world) door(change ...func(*gateway.Config)) *door {
	w.t.Helper()
	d := &door{world: w}
	cfg := gateway.DefaultConfig()
	cfg.Upstream, cfg.Client = w.upstream, w.client
	if w.pipe != nil {
		cfg.Base = w.pipe
	}
	of("openai")(&cfg)
	var err error
	if w.keyed {
		cfg.Keyed, err = w.client.Keyed(w.t.Context(), w.budget)
	} else {
		d.limiter, err = w.client.Limiter(w.t.Context(), w.budget)
		cfg.Limiter = d.limiter
	}
	if err != nil {
		w.t.Fatal(err)
	}
	for _, f := range change {
		f(&cfg)
	}
	if d.Gateway, err = gateway.New(cfg); err != nil {
		w.t.Fatal(err)
	}
	if w.pipe != nil {
		d.url, d.via = "http://gateway", provider.Pipe(w.t, d)
	} else {
		server := httptest.NewServer(d)
		w.t.Cleanup(server.Close)
		d.url, d.via = server.URL, direct
	}
	w.doors = append(w.doors, d)
	return d
}

const chat = "/v1/chat/completions"

// send sends a call. Headers are given as "Name: value".
func (d *door) send(
	ctx context.Context, path, body string, headers ...string,
) (*http.Response, error) {
	d.t.Helper()
	method := http.MethodPost
	if body == "" {
		method = http.MethodGet
	}
	r, err := http.NewRequestWithContext(ctx, method, d.url+path, strings.NewReader(body))
	if err != nil {
		d.t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/json")
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		r.Header.Set(name, value)
	}
	return d.via.RoundTrip(r) // which follows no redirect
}

var direct = &http.Transport{DisableCompression: true}

// sendInBackground sends a call, and returns a function that cancels it and returns its error.
func (d *door) sendInBackground(path, body string) (cancel func() error) {
	ctx, stop := context.WithCancel(d.t.Context())
	ended := make(chan error, 1) // size 1: the test may have failed
	go func() {
		resp, err := d.send(ctx, path, body)
		if err == nil {
			_ = resp.Body.Close()
		}
		ended <- err
	}()
	return func() error { stop(); return <-ended }
}

// call sends a call and returns its whole answer.
func (d *door) call(path, body string, headers ...string) (*http.Response, string) {
	d.t.Helper()
	resp, err := d.send(d.t.Context(), path, body, headers...)
	if err != nil {
		d.t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		d.t.Fatalf("%s: %v behind %s", path, err, text)
	}
	return resp, string(text)
}

// wantSpent waits until so much is charged and not held by a limiter. Settling takes a moment.
func (w *world) wantSpent(requests, tokens int64) {
	w.t.Helper()
	var got [2]int64
	w.eventually(func() bool {
		there, err := w.client.Admin().GetBudget(w.t.Context(), w.budget, "")
		if err != nil {
			w.t.Fatal(err)
		}
		for i, l := range there.Limits {
			got[i] = int64(l.Used)
			for _, d := range w.doors {
				got[i] -= int64(d.limiter.Status().Limits[i].Live)
			}
		}
		return got == [2]int64{requests, tokens}
	}, func() string {
		return fmt.Sprintf("%d requests and %d tokens are spent, want %d and %d", got[0], got[1],
			requests, tokens)
	})
}

// eventually fails the test unless something becomes true within a minute.
func (w *world) eventually(is func() bool, otherwise func() string) {
	w.t.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(time.Minute); !is(); <-tick.C {
		if time.Now().After(end) {
			w.t.Fatal(otherwise())
		}
	}
}

// always returns the same answer to every call.
func always(a provider.Answer) provider.Config {
	return provider.Config{Answer: func(provider.Request) provider.Answer { return a }}
}
