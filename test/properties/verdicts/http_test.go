package verdicts

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/gateway"
)

// upstream stands in for an LLM provider, and counts the requests that reach it.
type upstream struct{ requests int }

func (u *upstream) RoundTrip(r *http.Request) (*http.Response, error) {
	u.requests++
	_, err := io.Copy(io.Discard, r.Body)
	response := httptest.NewRecorder()
	response.Header().Set("Content-Type", "application/json")
	fmt.Fprint(response, `{"usage":{"prompt_tokens":1,"completion_tokens":1}}`)
	result := response.Result()
	result.Request = r
	return result, errors.Join(err, r.Body.Close())
}

// chat returns a request whose output cap is the world's cost. The tests use llm.OvershootHard,
// because the other modes reduce an estimate to the limit and never reach the verdict TooLarge.
func (w *world) chat() *http.Request {
	body := fmt.Sprintf(`{"model":%q,"max_tokens":%d,"messages":[{"role":"user","content":"word"}]}`,
		key, w.cost)
	r, err := http.NewRequestWithContext(w.t.Context(), http.MethodPost,
		"http://provider.test/v1/chat/completions", strings.NewReader(body))
	w.must(err)
	r.Header.Set("Content-Type", "application/json")
	return r
}

// gateway returns a gateway with the world's limiter. Its key is the request's model.
func (w *world) gateway(base http.RoundTripper) *gateway.Gateway {
	w.t.Helper()
	config := gateway.DefaultConfig()
	config.Upstream = &url.URL{Scheme: "http", Host: "provider.test"}
	config.Base, config.MaxWait, config.Overshoot = base, time.Second, llm.OvershootHard
	config.Client, config.Limiter, config.Keyed = w.client, w.limiter, w.keys
	var err error
	config.Provider, err = dialect.Named("openai")
	w.must(err)
	if w.shape == keyed {
		config.Each, err = gateway.ParseEach("model")
		w.must(err)
	}
	g, err := gateway.New(config)
	w.must(err)
	return g
}

func (w *world) serve(g *gateway.Gateway) *httptest.ResponseRecorder {
	response := httptest.NewRecorder()
	g.ServeHTTP(response, w.chat())
	return response
}

var httpMethods = []method{{name: "limiter"}, {name: "keyed", shape: keyed}}

func TestEveryVerdictThroughTheGateway(t *testing.T) {
	for _, m := range httpMethods {
		eachVerdict(t, m, func(w *world, _ client.Verdict, s scenario) {
			provider := &upstream{}
			g := w.gateway(provider)
			response := w.serve(g)
			if response.Code != s.status || (provider.requests == 1) != (s.err == nil) ||
				(g.Status().Refused == 1) != (s.err != nil) {
				w.t.Errorf("got %d %s after %d requests to the provider, %+v; want %d",
					response.Code, response.Body, provider.requests, g.Status(), s.status)
			}
			if strings.Contains(response.Body.String(), "provider") {
				w.t.Errorf("the provider is blamed: %s", response.Body)
			}
		})
	}
}

// TestEveryVerdictThroughTheLLMTransport: a refusal is a response in the provider's format, or the
// verdict's error, and never reaches the provider.
func TestEveryVerdictThroughTheLLMTransport(t *testing.T) {
	for _, m := range httpMethods {
		eachVerdict(t, m, func(w *world, _ client.Verdict, s scenario) {
			provider := &upstream{}
			transport := &llm.Transport{Limiter: w.limiter, Base: provider, MaxWait: time.Second,
				Overshoot: llm.OvershootHard}
			if w.shape == keyed {
				transport.Limiter = w.keys.For(key)
			}
			response, err := transport.RoundTrip(w.chat())
			if err == nil {
				w.must(response.Body.Close())
			}
			if err != nil && !errors.Is(err, s.err) || err == nil && response.StatusCode != s.status ||
				(provider.requests == 1) != (s.err == nil) {
				w.t.Errorf("got %v, %v after %d requests to the provider", response, err, provider.requests)
			}
		})
	}
}
