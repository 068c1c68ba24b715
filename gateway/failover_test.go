package gateway_test

import (
	"context"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/test/provider"
)

func pass(d time.Duration) {
	time.Sleep(d) //nolint:forbidigo // in a synctest bubble
}

func TestFailoverChargesTheCallerOnce(t *testing.T) {
	for name, failure := range map[string]http.HandlerFunc{
		"500": respond(500, "{}"), "529": respond(529, "{}"), "429": respond(429, "{}"),
		"401": respond(401, "{}"), "404": respond(404, "{}"),
		"reset":   func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
		"timeout": func(_ http.ResponseWriter, r *http.Request) { pass(time.Minute) },
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(t *testing.T, s *site) {
				limits := []budget.Limit{hourly("requests", 100), hourly("tokens", 10_000)}
				s.deploy("a", "openai").Budget = s.put("a", "", limits...)
				s.cfg.Deployments[0].ResponseTimeout = time.Second
				s.deploy("b", "openai").Budget = s.put("b", "", limits...)
				s.cfg.Limits = []gateway.Limit{{Budget: s.put("caller", "", limits...)}}
				s.handle("a", failure)
				s.start()
				s.expect(200, "a b", chat, ask("m"))
				if r := s.received[1]; r.body != ask("m") ||
					r.header.Get("Authorization") != "Bearer "+secretOf("b") {
					t.Errorf("the second deployment got %+v", r)
				}
				pass(time.Minute)
				for _, name := range []string{"caller", "b"} {
					if got := s.used(name, ""); !slices.Equal(got, []budget.Credits{1, 15}) {
						t.Errorf("%s is charged %v, want 1 request and 15 tokens", name, got)
					}
				}
			})
		})
	}
}

func TestFailingDeploymentIsTriedLast(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.deploy("a", "openai")
		s.deploy("b", "openai")
		s.deploy("other-api", "anthropic")
		s.start()
		s.handle("a", respond(400, "{}"))
		s.expect(400, "a", chat, ask("m")) // the caller's mistake
		s.handle("a", respond(500, "{}"))
		s.expect(200, "a b", chat, ask("m"))
		s.expect(200, "b", chat, ask("m"))
		s.handle("b", respond(503, "{}"))
		s.expect(503, "b a", chat, ask("m"))
		s.handle("b", nil)
		s.expect(200, "a b", chat, ask("m")) // a cooldown never rejects a request
		s.handle("a", nil)
		pass(6 * time.Second)
		s.expect(200, "a", chat, ask("m"))
	})
}

func TestNoFailoverAfterTheFirstByte(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.deploy("a", "openai")
		s.deploy("b", "openai")
		s.handle("a", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/event-stream")
			_, _ = io.WriteString(w, "data: {}\n\n")
			_ = http.NewResponseController(w).Flush()
			panic(http.ErrAbortHandler)
		})
		s.start()
		resp, err := s.send(t.Context(), chat, `{"model":"m","stream":true}`)
		if err == nil {
			_, err = io.ReadAll(resp.Body)
		}
		if synctest.Wait(); err == nil || len(s.received) != 1 {
			t.Errorf("got %v after %d requests, want a broken stream after 1", err, len(s.received))
		}
	})
}

func TestDeploymentWithCapacityIsChosen(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.deploy("hourly", "openai").Budget = s.put("hourly", "", hourly("requests", 1))
		s.deploy("fast", "openai").Budget = s.put("fast", "",
			budget.Limit{Metric: "requests", Amount: 1, Per: 10 * time.Second})
		s.cfg.Limits = []gateway.Limit{{Budget: s.put("caller", "", hourly("requests", 100))}}
		s.start()
		began := time.Now()
		s.expect(200, "hourly", chat, ask("m"))
		s.expect(200, "fast", chat, ask("m"))
		s.expect(429, "", chat, ask("m"), gateway.WaitHeader+": 0")
		if took := time.Since(began); took > time.Second {
			t.Errorf("requests waited %s although a deployment had capacity", took)
		}
		s.expect(200, "fast", chat, ask("m"))
		if took := time.Since(began); took > 11*time.Second {
			t.Errorf("the request waited %s, want at most one window of the faster deployment", took)
		}
		if got := s.used("caller", ""); got[0] != 3 {
			t.Errorf("the caller is charged %v requests, want 3", got)
		}
	})
}

// TestPauseSurvivesReload also shows that requests avoid a deployment that asks for a backoff.
func TestPauseSurvivesReload(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.deploy("a", "openai")
		s.deploy("b", "openai")
		s.handle("a", func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Retry-After", "30")
			respond(429, `{"error":{"code":"rate_limit_exceeded"}}`)(w, r)
		})
		s.start()
		s.expect(200, "a b", chat, ask("m"))
		s.handle("a", nil)
		if err := s.Reload(t.Context(), s.cfg); err != nil {
			t.Fatal(err)
		}
		s.expect(200, "b", chat, ask("m"))
		s.expect(200, "a", chat, ask("other"))
		pass(40 * time.Second)
		s.expect(200, "a", chat, ask("m"))
	})
}

func TestQueuedRequestsUseAllDeployments(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		slow := provider.New(always(provider.Answer{Before: func(_ context.Context, event int) {
			if event < 0 {
				pass(2 * time.Second)
			}
		}}))
		for _, name := range []string{"a", "b"} {
			s.deploy(name, "openai").Budget = s.put(name, "",
				budget.Limit{Metric: "concurrency", Kind: budget.KindSlots, Amount: 1, Per: 10 * time.Second})
			s.handle(name, slow.ServeHTTP)
		}
		s.start()
		began := time.Now()
		var requests sync.WaitGroup
		for range 12 {
			requests.Go(func() {
				if resp, text := s.call(chat, ask("m")); resp.StatusCode != 200 {
					t.Errorf("got %s", text)
				}
			})
		}
		requests.Wait()
		t.Log(time.Since(began))
		if took := time.Since(began); took > 18*time.Second {
			t.Errorf("12 requests of 2 s took %s in two slots", took)
		}
	})
}

func TestFailoverLogsItsCause(t *testing.T) {
	hang := func(http.ResponseWriter, *http.Request) { pass(time.Minute) }
	for cause, failure := range map[string]http.HandlerFunc{
		"deployment=a status=503":                respond(503, `{"error":"secret"}`),
		`deployment=a error="no response within`: hang,
		"malformed HTTP status code":             echoMalformed("HTTP/1.1 "),
	} {
		inSite(t, func(t *testing.T, s *site) {
			a := s.deploy("a", "openai")
			a.ResponseTimeout, a.Key, a.ForwardKey = time.Second, nil, true
			s.deploy("b", "openai")
			s.handle("a", failure)
			s.start()
			s.expect(200, "a b", chat+"?user=secret", ask("m"), "Authorization: Bearer secret")
			pass(time.Minute)
			if log := s.log.String(); !strings.Contains(log, cause) || strings.Contains(log, "secret") {
				t.Errorf("got the log %s, want %q and no secret", log, cause)
			}
		})
	}
}

// TestCooldownAtAnthropicSpendCap: its 429 has no retry delay, so every request tried it first.
func TestCooldownAtAnthropicSpendCap(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.deploy("a", "anthropic")
		s.deploy("b", "anthropic")
		s.handle("a", respond(429, `{"type":"error","error":{"type":"rate_limit_error",`+
			`"message":"No more.","details":{"error_code":"enforced_spend_limit_reached"}}}`))
		s.start()
		s.expect(200, "a b", "/v1/messages", ask("m"))
		s.expect(200, "b", "/v1/messages", ask("m"))
		s.expect(200, "b", "/v1/messages", ask("another-model"))
		pass(6 * time.Second)
		s.expect(200, "a b", "/v1/messages", ask("m"))
	})
}

func TestFailoverAtAnthropicSpendLimit(t *testing.T) {
	const reached, resumes = "You have reached your specified ", ". Access resumes at 00:00 UTC."
	for _, tt := range []struct {
		message    string
		forwardKey bool
		status     int
		hosts      string
	}{
		{reached + "API usage limits" + resumes, false, 200, "a b"},
		{reached + "workspace API usage limits" + resumes, false, 200, "a b"},
		{reached + "API usage limits" + resumes, true, 400, "a"}, // the caller's own limit
		{reached + "API usage limits: Extra inputs are not permitted", false, 400, "a"},
		{"Unknown tool " + reached + "API usage limits", false, 400, "a"},
	} {
		inSite(t, func(t *testing.T, s *site) {
			if a := s.deploy("a", "anthropic"); tt.forwardKey {
				a.Key, a.ForwardKey = nil, true
			}
			s.deploy("b", "anthropic")
			body := `{"type":"error","error":{"type":"invalid_request_error","message":"` +
				tt.message + `"}}`
			s.handle("a", respond(400, body))
			s.start()
			got := s.expect(tt.status, tt.hosts, "/v1/messages", ask("m"), "X-Api-Key: own")
			if tt.status == 400 && got != body {
				t.Errorf("got %s, want %s", got, body)
			}
		})
	}
}

// A response that outlasted its reservation's lifetime gave up its slot.
func TestLongResponseKeepsItsSlot(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		const duration = 20 * time.Minute
		var first sync.Once
		s.deploy("a", "openai").Budget = s.put("a", "",
			budget.Limit{Metric: "concurrency", Kind: budget.KindSlots, Amount: 1, Per: time.Minute})
		s.handle("a", provider.New(always(provider.Answer{Before: func(context.Context, int) {
			long := false
			if first.Do(func() { long = true }); long {
				pass(duration)
			}
		}})).ServeHTTP)
		s.start()
		began := time.Now()
		var long sync.WaitGroup
		long.Go(func() { s.call(chat, ask("m")) })
		pass(duration - 10*time.Second)
		s.expect(200, "a", chat, ask("m"))
		if took := time.Since(began); took < duration || took > duration+time.Second {
			t.Errorf("the second request ended after %s, want %s", took, duration)
		}
		long.Wait()
	})
}
