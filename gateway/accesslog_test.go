package gateway_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/test/provider"
	"github.com/leased-io/leased/test/testcluster"
)

// accessLog receives the lines of an access log. It has room for all lines of a test.
type accessLog chan string

func (l accessLog) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

func (l accessLog) enable(c *gateway.Config) {
	c.AccessLog, c.Prices = slog.New(slog.NewJSONHandler(l, nil)), flatPrices{}
}

// next checks the next line for fields given as name=value, and for undocumented fields and
// secrets.
func (l accessLog) next(t *testing.T, fields ...string) map[string]any {
	t.Helper()
	var entry map[string]any
	line := <-l
	page, err := os.ReadFile("../docs/reference/llm-gateway.md")
	if err == nil {
		err = json.Unmarshal([]byte(line), &entry)
	}
	if err != nil || strings.Contains(line, "SECRET") || len(line) > 2000 {
		t.Fatalf("got %s, %v", line, err)
	}
	_, section, _ := strings.Cut(string(page), "\n## Access log\n")
	for name := range entry {
		if !strings.Contains(section, "`"+name+"`") {
			t.Errorf("docs/reference/llm-gateway.md lacks the field %s", name)
		}
	}
	for _, field := range fields {
		if name, want, _ := strings.Cut(field, "="); fmt.Sprint(entry[name]) != want {
			t.Errorf("want %s in %s", field, line)
		}
	}
	return entry
}

func TestAccessLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := make(accessLog, 10)
		w := newPipedWorld(t, always(provider.Answer{Text: []string{"SECRET answer"}, Input: 100,
			CacheRead: 20, Output: 50, Header: http.Header{"X-Request-Id": {"req_1"}},
			Before: func(ctx context.Context, event int) {
				if event < 0 {
					select {
					case <-time.After(2 * time.Second):
					case <-ctx.Done():
					}
				}
			}}))
		d := w.door(log.enable, withKey("SECRET-of-the-provider"), maxWait(0))
		const body = `{"model":"m","stream":true,"messages":[{"content":"SECRET prompt"}]}`
		resp, _ := d.call(chat+"?key=SECRET&q=SECRET", body, "Authorization: Bearer SECRET")
		log.next(t, "msg=request", "id="+resp.Header.Get(gateway.RequestIDHeader), "status=200",
			"path="+chat, "model=m", "input_tokens=100", "cache_read_tokens=20", "output_tokens=50",
			"microdollars=340", "first_byte_ms=2000", "attempts=1", "upstream_request_id=req_1",
			"rejected=<nil>", "aborted=<nil>")

		d.call("/%0A%22"+strings.Repeat("x", 5000), "{}")
		log.next(t, "status=404", "rejected=not_found", "attempts=<nil>")

		cancel := d.sendInBackground(chat, body)
		synctest.Wait()
		_ = cancel()
		log.next(t, "status=499", "aborted=true", "attempts=1")

		w.fleet.Exhaust(w.budget)
		resp, _ = w.door(log.enable, maxWait(0)).call(chat, body)
		log.next(t, "status=429", "id="+resp.Header.Get(gateway.RequestIDHeader), "rejected=limit",
			"budget=llm", "model=m", "microdollars=<nil>")
	})
}

// TestAccessLogHasLateUsage: Bedrock bills a stream to its end, even if the caller has left.
func TestAccessLogHasLateUsage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := make(accessLog, 10)
		d := newPipedWorld(t, always(provider.Answer{Input: 100, Output: 50,
			Before: func(_ context.Context, event int) {
				if event == 1 {
					time.Sleep(time.Second) //nolint:forbidigo // in a bubble
				}
			}})).door(log.enable, of("bedrock"))
		resp, err := d.send(t.Context(), "/model/m/converse-stream", `{"messages":[]}`)
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		first := log.next(t, "msg=request", "status=200", "aborted=true", "output_tokens=<nil>")
		log.next(t, "msg=usage", fmt.Sprint("id=", first["id"]), "model=m", "output_tokens=50")
	})
}

// unfinishedWork is a provider whose batch jobs and background responses never end. The ID of each
// request is its sequence number.
type unfinishedWork struct{ requests atomic.Int64 }

func (u *unfinishedWork) RoundTrip(r *http.Request) (*http.Response, error) {
	body := strings.NewReader(`{"id":"1","status":"queued"}`)
	return &http.Response{StatusCode: http.StatusOK, Request: r,
		Header: http.Header{"X-Request-Id": {fmt.Sprint(u.requests.Add(1))}},
		Body:   io.NopCloser(iotest.DataErrReader(body))}, nil // polling starts before the last write
}

// slowReceiver is a caller that takes longer than a poll interval to receive a response.
type slowReceiver struct{ http.ResponseWriter }

func (w slowReceiver) Write(p []byte) (int, error) {
	pass(90 * time.Second)
	return w.ResponseWriter.Write(p)
}

// TestAccessLogOmitsPolls, even those that precede the end of the request. The request for the size
// of a batch job's file does count.
func TestAccessLogOmitsPolls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for path, want := range map[string]int64{"/v1/responses": 1, "/v1/batches": 2} {
			log, upstream := make(accessLog, 10), &unfinishedWork{}
			w := newPipedWorld(t, provider.Config{}, func(b *budget.Budget) {
				b.Limits = append(b.Limits, budget.Limit{Metric: "queued_kilotokens",
					Kind: budget.KindSliding, Amount: 1000, Per: 24 * time.Hour})
			})
			d := w.door(log.enable, func(c *gateway.Config) { c.Base = upstream })
			d.ServeHTTP(slowReceiver{httptest.NewRecorder()}, httptest.NewRequestWithContext(t.Context(),
				http.MethodPost, path, strings.NewReader(`{"background":true,"input_file_id":"f"}`)))
			log.next(t, "status=200", fmt.Sprint("attempts=", want),
				fmt.Sprint("upstream_request_id=", want))
			if upstream.requests.Load() <= want {
				t.Errorf("%s: the provider was not polled", path)
			}
		}
	})
}

func TestAccessLogHasUpstreamErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := make(accessLog, 10)
		d := newPipedWorld(t, provider.Config{}).door(log.enable, signWith(os.ErrNotExist))
		d.call(converse, `{"messages":[]}`)
		log.next(t, "status=503", "rejected=upstream_error", "attempts=1")
	})
}

// TestAccessLogOfAFailover: the first deployment has no capacity, the second one fails, and the
// third one responds. The request is not a rejection, and has its virtual key's name and labels.
func TestAccessLogOfAFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := func(err error) {
			if err != nil {
				t.Fatal(err)
			}
		}
		log, registry := make(accessLog, 10), prometheus.NewRegistry()
		cfg := gateway.DefaultConfig()
		log.enable(&cfg)
		cfg.Client = testcluster.New(t, testcluster.Config{}).Client()
		cfg.Registerer, cfg.VirtualKeys = registry, true
		_, err := cfg.Client.Admin().PutBudget(t.Context(), budget.Budget{Name: "none",
			Limits: []budget.Limit{{Metric: "requests", Per: time.Hour}}})
		must(err)
		key, token := admin.NewVirtualKey("alice")
		key.Labels = map[string]string{"team": "search"}
		must(cfg.Client.Admin().CreateVirtualKeys(t.Context(), []access.VirtualKey{key}, nil))
		cfg.Base = provider.Pipe(t, provider.New(provider.Config{
			Answer: func(r provider.Request) provider.Answer {
				if r.Host == "broken" {
					return provider.Answer{Status: 500}
				}
				return provider.Answer{Input: 100, Output: 50}
			}}))
		openai, _ := dialect.Named("openai")
		for _, name := range []string{"full", "broken", "healthy"} {
			cfg.Deployments = append(cfg.Deployments, gateway.Deployment{Name: name, Provider: openai,
				Upstream: &url.URL{Scheme: "http", Host: name}})
		}
		cfg.Deployments[0].Budget = "none"
		g, err := gateway.Open(t.Context(), cfg)
		must(err)
		defer func() { must(g.Close(t.Context())) }()
		d := &door{world: &world{t: t}, url: "http://gateway", via: provider.Pipe(t, g)}

		d.call(chat, `{"model":"m"}`, "Authorization: Bearer "+token)
		entry := log.next(t, "status=200", "deployment=healthy", "attempts=2", "rejected=<nil>",
			"key=alice", "labels=map[team:search]", "microdollars=300", "dollars=0.0003")
		if strings.Contains(fmt.Sprint(entry), token) {
			t.Errorf("the token is in %v", entry)
		}
		must(g.Reload(t.Context(), cfg))
		d.call(chat, `{"model":"m"}`, "Authorization: Bearer SECRET")
		log.next(t, "status=401", "rejected=unauthorized", "key=<nil>", "deployment=<nil>")
		got := scrape(t, registry)
		if got["upstream_requests_total 500"] != 1 || got["rejections_total unauthorized"] != 1 ||
			got["rejections_total blocked"] != 0 || got["ready"] != 1 {
			t.Errorf("got the metrics %v", got)
		}
	})
}
