package gateway_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/test/provider"
)

// TestEveryAPIPaysWhatItUses: whole endpoints once escaped, requests were counted in place of
// tokens, and Anthropic's usage was counted twice.
func TestEveryAPIPaysWhatItUses(t *testing.T) {
	a := provider.Answer{Input: 100, CacheRead: 20, Output: 30, Reasoning: 10, Noise: true}
	for _, tt := range []struct {
		name, path, body string
		tokens           int64
	}{
		{"openai", chat, `{"model":"m","max_tokens":4000,"messages":[{"content":"x"}]}`, 150},
		{"openai", chat, `{"model":"m","stream":true,"max_tokens":4000,"messages":[]}`, 150},
		{"openai", "/v1/responses", `{"model":"m","input":"x","stream":true}`, 150},
		{"openai", "/v1/embeddings", `{"model":"m","input":["x"]}`, 100},
		{"azure", "/openai/deployments/m/chat/completions?api-version=1",
			`{"stream":true,"max_tokens":500}`, 620}, // Azure keeps the cap charged
		{"anthropic", "/v1/messages", `{"model":"m","max_tokens":6400}`, 130},
		{"anthropic", "/v1/messages", `{"model":"m","max_tokens":6400,"stream":true}`, 130},
		{"vertex", "/v1beta/models/m:streamGenerateContent?alt=sse", `{"contents":[]}`, 150},
		{"bedrock", "/model/us.m-v1%3A0/converse-stream", `{"messages":[]}`, 130},
	} {
		t.Run(tt.name+tt.path, func(t *testing.T) {
			w := newWorld(t, always(a))
			d := w.door(of(tt.name))
			if resp, text := d.call(tt.path, tt.body); resp.StatusCode != 200 {
				t.Fatalf("got %s %s", resp.Status, text)
			}
			w.wantSpent(1, tt.tokens)
			if got := w.provider.Requests()[0].Path; got != tt.path {
				t.Errorf("the provider got %s, want the path as it came: %s", got, tt.path)
			}
		})
	}
}

// TestOneBudgetForAllGateways: a limit for each process is a limit times the processes, and one
// that counts after the answer lets every burst through.
func TestOneBudgetForAllGateways(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newPipedWorld(t, always(provider.Answer{Input: 100, Output: 900}))
		const waits = gateway.WaitHeader + ": 1s"
		doors := []*door{w.door(), w.door(), w.door()}
		var calls sync.WaitGroup
		var passed atomic.Int64
		for i := range 90 {
			calls.Go(func() {
				resp, text := doors[i%len(doors)].call(chat, `{"model":"m","max_tokens":990}`, waits)
				switch resp.StatusCode {
				case http.StatusOK:
					passed.Add(1)
				case http.StatusTooManyRequests:
				default:
					t.Errorf("got %s %s", resp.Status, text)
				}
			})
		}
		calls.Wait()
		if r := w.provider.Report(); r.Tokens > tokensAnHour || passed.Load() < 10 {
			t.Errorf("%d calls have passed, with %d tokens of %d", passed.Load(), r.Tokens, tokensAnHour)
		}
	})
}

// TestFreeCallsPassAnEmptyBudget: agents count tokens 50 times as they start, and a file of batch
// jobs never fits a minute.
func TestFreeCallsPassAnEmptyBudget(t *testing.T) {
	w := newWorld(t, provider.Config{})
	d := w.door()
	d.empty()
	for _, c := range [][2]string{{"/v1/models", ""}, {"/v1/messages/count_tokens", "{}"},
		{"/v1/batches", "{}"}} {
		if resp, text := d.call(c[0], c[1]); resp.StatusCode != 200 {
			t.Errorf("%s: got %s %s", c[0], resp.Status, text)
		}
	}
}

// TestUnknownPathsAreRefused, or pass and are counted, if somebody has said so.
func TestUnknownPathsAreRefused(t *testing.T) {
	w := newWorld(t, provider.Config{})
	if resp, text := w.door().call("/v1/new", "{}"); resp.StatusCode != 404 ||
		!strings.Contains(text, "forwards it only with "+
			"--pass-unknown") || len(w.provider.Requests()) != 0 {
		t.Errorf("got %s %s", resp.Status, text)
	}
	d := w.door(func(c *gateway.Config) { c.PassUnknown = true })
	if _, text := d.call("/v1/new", "{}"); !strings.Contains(text, "no such path") {
		t.Errorf("got %s, want what the provider says", text)
	}
	if n := d.Status().Calls["unknown"]; n != 1 {
		t.Errorf("%d calls were counted, want 1", n)
	}
}

// TestTheGatewayTriesOnce: retries of the application, the SDK and a proxy once made 45 calls of
// one.
func TestTheGatewayTriesOnce(t *testing.T) {
	for name, a := range map[string]provider.Answer{
		"a limit":         {Status: 429, Body: `{"error":{"message":"slow down"}}`},
		"a bad gateway":   {Status: 502, Body: "<html>Bad Gateway</html>"},
		"an overload":     {Status: 529, Body: `{"type":"error"}`},
		"an odd refusal":  {Status: 429, Body: `{"error":"Too Many Requests"}`},
		"an odd success":  {Body: `{"error":{"message":"no"}}`},
		"an empty answer": {Status: 500},
	} {
		t.Run(name, func(t *testing.T) {
			a.Header = http.Header{"Retry-After": {"7"}, "Retry-After-Ms": {"6500"},
				"X-Should-Retry": {"true"}, "X-Other": {"1", "2"}}
			w := newWorld(t, always(a))
			d := w.door()
			resp, text := d.call(chat, `{"model":"m","max_tokens":3000}`, "Idempotency-Key: x")
			if a.Status != 0 && resp.StatusCode != a.Status || text != a.Body {
				t.Errorf("got %s %s", resp.Status, text)
			}
			for name, want := range a.Header {
				if got := resp.Header[name]; strings.Join(got, ",") != strings.Join(want, ",") {
					t.Errorf("%s: got %q, want %q", name, got, want)
				}
			}
			if n := len(w.provider.Requests()); n != 1 {
				t.Errorf("the provider was called %d times", n)
			}
			w.wantSpent(1, 0)
		})
	}
}

// TestEveryLayerMustGrant, and the refusal names the one that binds.
func TestEveryLayerMustGrant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newPipedWorld(t, provider.Config{})
		parent := w.budget
		w.budget, w.keyed = parent+"-each", true
		w.fleet.Put(budget.Budget{Name: w.budget, Keyed: true, Parent: parent,
			Limits: []budget.Limit{{Metric: "tokens", Amount: 20_000, Per: time.Hour}}})
		d := w.door(each("key"), maxWait(0))
		want := func(status, tokens int, key, says string) {
			t.Helper()
			resp, text := d.call(chat, fmt.Sprintf(`{"model":"m","max_tokens":%d}`, tokens),
				"Authorization: Bearer "+key)
			if resp.StatusCode != status || !strings.Contains(text, says) {
				t.Errorf("%s: got %s %s", key, resp.Status, text)
			}
		}
		want(200, 10, "a", "")
		others, err := w.client.Limiter(t.Context(), parent)
		if err != nil {
			t.Fatal(err)
		}
		if err := others.WaitCost(t.Context(), map[string]int64{"tokens": 15_000}); err != nil {
			t.Fatal(err)
		}
		want(429, 19_000, "b", fmt.Sprintf(`of budget \"%s\"`, parent))
	})
}

// TestAnAnswerMayBeginBeforeItsCallHasEnded: Go's server closed the body of the call then, and one
// answer in 150 to a file or a batch job was cut off.
func TestAnAnswerMayBeginBeforeItsCallHasEnded(t *testing.T) {
	w := newWorld(t, provider.Config{})
	upstream := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).EnableFullDuplex()
		_, _ = io.ReadFull(r.Body, make([]byte, 1))
		_, _ = io.WriteString(w, "got 1 and ")
		_ = http.NewResponseController(w).Flush()
		rest, err := io.ReadAll(r.Body)
		fmt.Fprint(w, len(rest), err)
	}))
	defer upstream.Close()
	w.upstream, _ = url.Parse(upstream.URL)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	body, rest := io.Pipe()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, w.door().url+"/v1/files", body)
	if err != nil {
		t.Fatal(err)
	}
	go func() { _, _ = rest.Write([]byte("1")) }()
	resp, err := direct.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	go func() {
		_, _ = rest.Write(make([]byte, 100))
		_ = rest.Close()
	}()
	if text, err := io.ReadAll(resp.Body); string(text) != "got 1 and 100 <nil>" || err != nil {
		t.Errorf("got %q, %v", text, err)
	}
}
