package gateway_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/test/provider"
)

// site is a gateway with several deployments, in a synctest bubble. Each deployment's host is its
// name, and it serves 10 input and 5 output tokens unless a test sets a handler.
type site struct {
	*door
	cfg gateway.Config

	mu       sync.Mutex
	handlers map[string]http.HandlerFunc
	received []received
	log      strings.Builder
}

type received struct {
	host, uri, body string
	header          http.Header
}

func inSite(t *testing.T, test func(*testing.T, *site)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, fleet: clienttest.NewCoordinator(),
			provider: provider.New(always(provider.Answer{Input: 10, Output: 5}))}
		t.Cleanup(w.fleet.Close)
		w.client = w.fleet.Client()
		s := &site{door: &door{world: w}, cfg: gateway.DefaultConfig(),
			handlers: map[string]http.HandlerFunc{}}
		s.cfg.Client, s.cfg.Base = w.client, provider.Pipe(t, http.HandlerFunc(s.serveUpstream))
		s.cfg.Logger = slog.New(slog.NewTextHandler(s, &slog.HandlerOptions{Level: slog.LevelDebug}))
		test(t, s)
	})
}

// Write collects the gateway's log.
func (s *site) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log.Write(p)
}

func (s *site) serveUpstream(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(strings.NewReader(string(body)))
	s.mu.Lock()
	s.received = append(s.received, received{r.Host, r.RequestURI, string(body), r.Header})
	handler := s.handlers[r.Host]
	s.mu.Unlock()
	if handler == nil {
		handler = s.provider.ServeHTTP
	}
	handler(w, r)
}

func (s *site) handle(host string, h http.HandlerFunc) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.handlers[host] = h
}

func respond(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

func secretOf(name string) string { return "sk-secret-of-deployment-" + name }

// deploy adds a deployment. The result is valid until the next one is added.
func (s *site) deploy(name, providerName string) *gateway.Deployment {
	p, err := dialect.Named(providerName)
	if err != nil {
		s.t.Fatal(err)
	}
	s.cfg.Deployments = append(s.cfg.Deployments, gateway.Deployment{Name: name, Provider: p,
		Upstream: &url.URL{Scheme: "http", Host: name}, Key: func() string { return secretOf(name) }})
	return &s.cfg.Deployments[len(s.cfg.Deployments)-1]
}

func (s *site) route(model string, deployments ...string) {
	s.cfg.Routes = append(s.cfg.Routes,
		gateway.Route{Models: []string{model}, Deployments: deployments})
}

// put creates a budget, which is keyed if it has a template, and returns its name.
func (s *site) put(name, template string, limits ...budget.Limit) string {
	s.fleet.Put(budget.Budget{Name: name, Keyed: template != "", Template: template, Limits: limits})
	return name
}

func hourly(metric string, amount budget.Credits) budget.Limit {
	return budget.Limit{Metric: metric, Amount: amount, Per: time.Hour}
}

func (s *site) start() {
	s.t.Helper()
	var err error
	if s.Gateway, err = gateway.Open(s.t.Context(), s.cfg); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = s.Close(context.Background()) })
	s.url, s.via = "http://gateway", provider.Pipe(s.t, s.Gateway)
}

func ask(model string) string {
	return `{"model":"` + model + `","max_tokens":20,"messages":[{"role":"user","content":"hi"}]}`
}

// expect sends a request, and checks its status and the deployments that have received it.
func (s *site) expect(status int, hosts, path, body string, headers ...string) string {
	s.t.Helper()
	s.mu.Lock()
	s.received = nil
	s.mu.Unlock()
	resp, text := s.call(path, body, headers...)
	synctest.Wait()
	s.mu.Lock() // the polls of jobs arrive at any time
	defer s.mu.Unlock()
	var got []string
	for _, r := range s.received {
		got = append(got, r.host)
	}
	if path == "/v1/models" { // they are asked concurrently
		slices.Sort(got)
	}
	if resp.StatusCode != status || strings.Join(got, " ") != hosts {
		s.t.Errorf("%s %.40s: got status %d after %v, want %d after [%s]: %s", path, body,
			resp.StatusCode, got, status, hosts, text)
	}
	return text
}

// used closes the gateway, which returns its unused credits, and returns an account's usage.
func (s *site) used(name, key string) (used []budget.Credits) {
	s.t.Helper()
	synctest.Wait()
	if err := s.Close(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
	status, err := s.client.Admin().GetBudget(s.t.Context(), name, key)
	if err != nil {
		s.t.Fatal(err)
	}
	for _, l := range status.Limits {
		used = append(used, l.Used)
	}
	return used
}

func TestRoutesSelectDeploymentAndCredentials(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.deploy("openai", "openai")
		s.deploy("bedrock", "bedrock")
		s.deploy("anthropic", "anthropic")
		s.deploy("local", "compatible").Key = nil
		s.route("gpt-*", "openai")
		s.route("*claude-*", "bedrock", "anthropic")
		s.route("*/llama*", "local")
		s.start()
		const own = "Authorization: Bearer sk-of-the-caller"
		s.expect(200, "anthropic", "/v1/messages", ask("claude-haiku-4-5"), own)
		if h := s.received[0].header; h.Get("X-Api-Key") != secretOf("anthropic") ||
			h.Get("Authorization") != "" {
			t.Errorf("anthropic got %v", h)
		}
		s.handle("local", respond(200, "{}"))
		s.expect(200, "local", chat, ask("meta/llama-3"), own)
		if got := s.received[0].header.Get("Authorization"); got != "" {
			t.Errorf("a deployment without ForwardKey got the caller's key: %s", got)
		}
		s.expect(200, "bedrock", "/model/us.anthropic.claude-haiku-4-5/converse", `{"messages":[]}`)
		if resp, _ := s.call(chat, ask("gpt-4o")); resp.Header.Get(gateway.DeploymentHeader) != "openai" {
			t.Errorf("the response does not name its deployment: %v", resp.Header)
		}
		s.expect(404, "", chat, ask("o3"))
		s.expect(404, "", chat, `{"messages":[]}`)
		s.expect(400, "", chat, ask("gpt-4o"), gateway.DeploymentHeader+": local")
		// The provider would run another model than the one that is routed, priced and authorized.
		s.expect(400, "", chat, `{"model":"gpt-4o","model":"o3"}`)
		s.expect(400, "", chat, `{"model":"gpt-4o","mod\u0065l":"o3"}`)
		s.expect(400, "", chat, `{"model":"gpt-4o","stream":true,"stream":false}`)
		s.expect(400, "", chat, `{"model":"gpt-4o","max_tokens":1,"max_tokens":null}`)
		const field = "--b\r\nContent-Disposition: form-data; name="
		const audio, form = "/v1/audio/transcriptions", "Content-Type: multipart/form-data; boundary=b"
		file := field + "file; filename=a.wav\r\n\r\n" + strings.Repeat("x", 10_000) + "\r\n"
		model := func(name string) string { return field + "model\r\n\r\n" + name + "\r\n" }
		s.expect(200, "local", audio, file+model("meta/llama-3")+"--b--\r\n", form)
		s.expect(400, "", audio, model("meta/llama-3")+file+model("o3")+"--b--\r\n", form)
		s.expect(404, "", chat+"?model=gpt-4o", ask("o3"))
		s.expect(200, "openai", "/openai/deployments/gpt-prod/chat/completions", ask("gpt-4o"))
	})
}

func TestRoundRobin(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.deploy("a", "openai")
		s.deploy("b", "openai")
		s.route("*", "a", "b")
		s.cfg.Routes[0].RoundRobin = true
		s.start()
		for _, host := range []string{"a", "b", "a", "b"} {
			s.expect(200, host, chat, ask("m"))
		}
	})
}

func TestRename(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.deploy("a", "openai").Rename = map[string]string{"fast": "org/gpt:mini"}
		s.handle("a", respond(200, "{}"))
		s.start()
		const form = "--b\r\nContent-Disposition: form-data; name=\"model\"\r\n\r\n%s\r\n--b--\r\n"
		for _, tt := range []struct{ path, body, contentType string }{
			{chat, `{"metadata":{"model":"fast"}, "model" : "%s" ,"user":"fast"}`, "application/json"},
			{"/v1/audio/transcriptions", form, "multipart/form-data; boundary=b"},
		} {
			s.expect(200, "a", tt.path, fmt.Sprintf(tt.body, "fast"), "Content-Type: "+tt.contentType)
			if got, want := s.received[0].body, fmt.Sprintf(tt.body, "org/gpt:mini"); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
		s.expect(200, "a", chat, `{"model":"fast","stream":true,"stream_options":{}}`)
		if got, want := s.received[0].body,
			`{"model":"org/gpt:mini","stream":true,"stream_options":{"include_usage":true}}`; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		s.expect(200, "a", "/v1beta/models/fast:generateContent", `{}`)
		if got := s.received[0].uri; got != "/v1beta/models/org%2Fgpt:mini:generateContent" {
			t.Errorf("got %s", got)
		}
	})
}

func TestRequestsWithoutAModel(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.deploy("anthropic", "anthropic")
		s.deploy("a", "openai")
		s.deploy("b", "azure")
		s.start()
		s.handle("anthropic", respond(200, "{}"))
		s.handle("a", respond(404, "{}"))
		s.handle("b", respond(200, `{"id":"resp_1","status":"completed"}`))
		s.expect(200, "anthropic", "/v1/files", "", "Anthropic-Version: 2023-06-01")
		s.expect(404, "", "/v1beta/files", "")
		s.expect(200, "a b", "/v1/responses/resp_1", "")
		s.expect(200, "b", "/v1/files", "{}", gateway.DeploymentHeader+": b")
		s.handle("a", respond(400, `{"error":{"message":"Previous response 'resp_1' not found."}}`))
		s.expect(200, "a b", "/v1/responses", `{"model":"m","previous_response_id":"resp_1"}`)
		s.expect(400, "a", "/v1/responses", `{"model":"m","previous_response_id":"resp_2"}`)

		// Another deployment has other files, and an object is not missing while its owner is down.
		s.handle("a", respond(503, "{}"))
		s.expect(503, "a", "/v1/files", "")
		s.expect(503, "a", "/v1/batches", `{"input_file_id":"file-1"}`)
		s.handle("b", respond(404, "{}"))
		s.expect(503, "b a", "/v1/batches/batch_1", "")
	})
}

func TestModelListsAreMerged(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.deploy("a", "openai").Rename = map[string]string{"fast": "gpt-mini"}
		s.deploy("b", "groq")
		s.deploy("down", "openai")
		s.route("gpt-4*", "a", "down")
		s.route("fast", "a")
		s.route("llama*", "b")
		s.start()
		s.handle("a", respond(200, `{"data":[{"id":"gpt-4o"},{"id":"gpt-mini","created":1}]}`))
		s.handle("b", respond(200, `{"data":[{"id":"llama-3"},{"id":"gpt-4-oss"}]}`))
		s.handle("down", respond(500, "{}"))
		const want = `"data":[{"created":1,"id":"fast"},{"id":"gpt-4o"},{"id":"llama-3"}]`
		if got := s.expect(200, "a b down", "/v1/models", ""); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
		s.expect(500, "down", "/v1/models", "", gateway.DeploymentHeader+": down")
	})
}

// TestUploadPaths: Google's upload paths have the API version in the middle.
func TestUploadPaths(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.deploy("g", "gemini").Upstream.Path = "/proxy/v1beta"
		s.handle("g", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X-Goog-Upload-Url", "http://g/proxy/upload/v1beta/files?upload_id=1")
		})
		s.start()
		resp, _ := s.call("/upload/v1beta/files", "{}")
		synctest.Wait()
		if got, next := s.received[0].uri, resp.Header.Get("X-Goog-Upload-Url"); got !=
			"/proxy/upload/v1beta/files" || next != "http://gateway/upload/v1beta/files?upload_id=1" {
			t.Errorf("the upload went to %s and continues at %s", got, next)
		}
	})
}

func TestProviderOfTheHostsOfSDKs(t *testing.T) {
	for address, want := range map[string]string{
		"bedrock-mantle.us-east-1.api.aws": "bedrock", "aiplatform.eu.rep.googleapis.com": "vertex",
		"x.services.ai.azure.com": "azure", "x.services.ai.azure.com/anthropic": "anthropic",
		"europe-west4-aiplatform.googleapis.com": "vertex", "EU.API.OpenAI.com:443": "openai",
		"api.openai.com.example.org": "compatible",
	} {
		u, _ := url.Parse("https://" + address)
		if got := gateway.ProviderOf(u); got != want {
			t.Errorf("%s: got %s, want %s", address, got, want)
		}
	}
}

func TestReload(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.deploy("old", "openai")
		s.cfg.Limits = []gateway.Limit{{Budget: s.put("all", "", hourly("tokens", 100_000))}}
		release := make(chan struct{})
		s.handle("old", provider.New(always(provider.Answer{Input: 10, Output: 5,
			Before: func(_ context.Context, event int) {
				if event == 1 {
					<-release
				}
			}})).ServeHTTP)
		s.start()
		stream, err := s.send(t.Context(), chat, `{"model":"m","stream":true}`)
		if err != nil {
			t.Fatal(err)
		}
		s.cfg.Deployments = nil
		s.deploy("new", "openai")
		if err := s.Reload(t.Context(), s.cfg); err != nil {
			t.Fatal(err)
		}
		s.expect(200, "new", chat, ask("m"))
		s.cfg.Deployments = nil
		s.deploy("bad", "openai").Budget = "absent"
		if err := s.Reload(t.Context(), s.cfg); !errors.Is(err, client.ErrUnknownBudget) {
			t.Errorf("got %v", err)
		}
		s.expect(200, "new", chat, ask("m"))
		close(release)
		if text, err := io.ReadAll(stream.Body); err != nil || !strings.Contains(string(text), "[DONE]") {
			t.Errorf("the stream ended with %v: %s", err, text)
		}
		if got := s.used("all", ""); got[0] != 45 {
			t.Errorf("%v tokens are charged, want 45", got)
		}
	})
}
