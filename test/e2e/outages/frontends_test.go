//go:build sdkclients

package outages

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	pb "github.com/leased-io/leased/agent/throttlekitv1"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/middleware"
)

// waitTimeout is longer than any restart.
const waitTimeout = 25 * time.Second

// agentBudgets are the front ends whose budgets are in the agent's budget file.
var agentBudgets = []string{"http", "forward-auth", "python-threads", "python-asyncio",
	"typescript"}

// failedOpen is the outcome of a waiting call that was admitted without credits.
const failedOpen outcome = "failed open"

// request makes one request for a key, and returns admitted, denied, unavailable or overloaded.
type request func(policy, key string) outcome

// frontEnd is one way to ask for a decision.
type frontEnd struct {
	name   string
	scopes []scope // besides everyFrontEnd
	decide request
	// wait waits for credits, and waiting reports whether a call does. Both may be nil.
	wait    request
	waiting func(policy, key string) bool
}

func (f frontEnd) isIn(s scope) bool { return s == everyFrontEnd || slices.Contains(f.scopes, s) }

func (w *world) frontEnds() []frontEnd {
	all := []frontEnd{w.goClient(), w.middleware(), w.httpAPI(), w.forwardAuth(), w.envoy(),
		w.throttleKit(), w.gateway()}
	for name := range w.drivers {
		all = append(all, w.library(name))
	}
	return all
}

func (w *world) newClient() *client.Client {
	c, err := client.New([]string{w.link.address}, client.WithLogger(slog.New(slog.DiscardHandler)))
	must(w.t, err)
	w.t.Cleanup(func() { _ = c.Close(w.t.Context()) }) // the context is done, so it does not wait
	return c
}

func (w *world) goClient() frontEnd {
	c, limiters := w.newClient(), map[string]func() *client.KeyedLimiter{}
	budgets := w.parse(budgetFile("go"))
	if !w.blind {
		must(w.t, c.Assume(budgets, nil))
	}
	for _, b := range budgets {
		limiters[strings.TrimPrefix(b.Name, "go/")] = sync.OnceValue(func() *client.KeyedLimiter {
			k, err := c.Keyed(w.t.Context(), b.Name, client.InBackground())
			if err != nil {
				w.t.Error(err)
			}
			return k
		})
	}
	admit := func(wait client.WaitPolicy) request {
		return func(policy, key string) outcome {
			ctx, cancel := context.WithTimeout(w.t.Context(), waitTimeout)
			defer cancel()
			r, err := limiters[policy]().For(key).Admit(ctx, client.Request{N: 1, Wait: wait})
			switch err = errors.Join(err, r.Err()); {
			case r.Verdict == client.FailedOpen && wait == client.WaitForCredits:
				return failedOpen
			case err == nil:
				return admitted
			case errors.Is(err, client.ErrDenied):
				return denied
			case errors.Is(err, client.ErrUnavailable):
				return unavailable
			}
			return outcome(err.Error())
		}
	}
	return frontEnd{"go", []scope{waiters, configured, unconfigured},
		admit(client.WaitForDecision), admit(client.WaitForCredits),
		func(policy, key string) bool { return limiters[policy]().For(key).Status().Waiting > 0 }}
}

func (w *world) middleware() frontEnd {
	c, handlers := w.newClient(), map[string]http.Handler{}
	if !w.blind {
		must(w.t, c.Assume(w.parse(budgetFile("middleware")), nil))
	}
	for _, p := range policies {
		l, err := middleware.New(c, middleware.Config{Budget: "middleware/" + p.name,
			Key: middleware.Header("X-Key"), Logger: slog.New(slog.DiscardHandler)})
		must(w.t, err)
		w.t.Cleanup(func() { _ = l.Close(w.t.Context()) })
		handlers[p.name] = l.Handler(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	}
	return frontEnd{name: "middleware", scopes: []scope{configured, unconfigured},
		decide: func(policy, key string) outcome {
			response, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil)
			r.Header.Set("X-Key", key)
			handlers[policy].ServeHTTP(response, r)
			return ofResponse(response.Code, nil, response.Body.String())
		}}
}

func (w *world) post(path, format string, args ...any) (int, http.Header, string) {
	return send(http.MethodPost, "http://"+w.httpAddress+path, fmt.Sprintf(format, args...))
}

// isWaiting reports whether the agent has a waiting request for a key.
func (w *world) isWaiting(budget, key string) bool {
	code, _, body := w.post("/v1/status", `{"budget": %q, "key": %q}`, budget, key)
	return code == http.StatusOK && !strings.Contains(body, `"waiting":0`)
}

func (w *world) httpAPI() frontEnd {
	return frontEnd{"http", []scope{agentCallers, waiters, configured, unconfigured},
		func(policy, key string) outcome {
			return ofResponse(w.post("/v1/check", `{"budget": "http/%s", "key": %q}`, policy, key))
		},
		func(policy, key string) outcome {
			code, header, body := w.post("/v1/wait", `{"budget": "http/%s", "key": %q, "timeout_ms": %d}`,
				policy, key, waitTimeout.Milliseconds())
			if strings.Contains(body, `"failed_open":true`) {
				return failedOpen
			}
			return ofResponse(code, header, body)
		},
		func(policy, key string) bool { return w.isWaiting("http/"+policy, key) }}
}

func (w *world) forwardAuth() frontEnd {
	return frontEnd{name: "forward-auth", scopes: []scope{agentCallers, configured, unconfigured},
		decide: func(policy, key string) outcome {
			return ofResponse(send(http.MethodGet,
				"http://"+w.httpAddress+"/v1/auth/forward-auth/"+policy+"/key=header:X-Key", "",
				"X-Key", key, "X-Forwarded-Uri", "/"))
		}}
}

// orOverloaded interprets a denial in a protocol that reports overload as one.
func (w *world) orOverloaded(key string, got outcome) outcome {
	if got == denied && key == newKey && w.overloaded.Load() {
		return overloaded
	}
	return got
}

func (w *world) envoy() frontEnd {
	return frontEnd{name: "envoy", scopes: []scope{agentCallers},
		decide: func(policy, key string) outcome {
			return w.orOverloaded(key, ofResponse(w.post("/json",
				`{"domain": "d", "descriptors": [{"entries": [{"key": %q, "value": %q}]}]}`, policy, key)))
		}}
}

func (w *world) throttleKit() frontEnd {
	conn, err := grpc.NewClient(w.grpcAddress,
		grpc.WithTransportCredentials(insecure.NewCredentials()))
	must(w.t, err)
	w.t.Cleanup(func() { _ = conn.Close() })
	return frontEnd{name: "throttlekit", scopes: []scope{agentCallers},
		decide: func(policy, key string) outcome {
			r, err := pb.NewRateLimiterClient(conn).Check(w.t.Context(),
				&pb.CheckRequest{Policy: policy, Key: key})
			switch {
			case status.Code(err) == codes.Unavailable:
				return unavailable
			case err != nil:
				return outcome(err.Error())
			case r.GetDecision().GetAllowed():
				return admitted
			}
			return w.orOverloaded(key, denied)
		}}
}

func (w *world) gateway() frontEnd {
	return frontEnd{name: "gateway", scopes: []scope{configured},
		decide: func(policy, key string) outcome {
			return ofResponse(send(http.MethodPost, "http://"+w.gatewayAddress+"/v1/chat/completions",
				fmt.Sprintf(`{"model": %q, "messages": []}`, policy), "X-Key", key))
		}}
}

func (w *world) library(name string) frontEnd {
	call := func(op string) request {
		return func(policy, key string) outcome {
			command := map[string]any{"op": op, "budget": name + "/" + policy, "key": key,
				"declare": w.declaration(policy), "client": map[string]any{"token": "app",
					"endpoints": []string{"http://" + w.httpAddress}, "fail_open": false,
					"timeout_ms": w.timeoutMS}}
			if op == "wait" {
				command["timeout_ms"] = waitTimeout.Milliseconds()
			}
			switch r := w.drivers[name].Send(command)(); {
			case r["failed_open"] == true && op == "wait":
				return failedOpen
			case r["allowed"] == true:
				return admitted
			case r["allowed"] == false || r["error"] == "Denied":
				return denied
			case r["error"] == "Unavailable":
				return unavailable
			case r["error"] == "Overloaded":
				return overloaded
			default:
				return outcome(fmt.Sprint(r))
			}
		}
	}
	return frontEnd{name, []scope{agentCallers, libraries, waiters, configured, unconfigured},
		call("decide"), call("wait"),
		func(policy, key string) bool { return w.isWaiting(name+"/"+policy, key) }}
}

// declaration returns the arguments with which a library defines a budget, or nil.
func (w *world) declaration(policy string) map[string]any {
	if !w.declares {
		return nil
	}
	d := map[string]any{"keyed": true, "limits": []any{map[string]any{"metric": "requests",
		"amount": amount, "per_ms": (30 * 24 * time.Hour).Milliseconds()}}}
	switch policy {
	case "shadow":
		d["mode"] = policy
	case "share":
		d["degraded"] = map[string]any{policy: amount / share}
	default:
		d["degraded"] = policy
	}
	return d
}

// send returns the status, headers and body of a response. Without one, the body is the error.
func send(method, url, body string, headers ...string) (int, http.Header, string) {
	r, _ := http.NewRequest(method, url, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return 0, nil, err.Error()
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return response.StatusCode, response.Header, string(text)
}

func ofResponse(code int, _ http.Header, body string) outcome {
	switch {
	case code == http.StatusOK:
		return admitted
	case code == http.StatusTooManyRequests:
		return denied
	case code == http.StatusServiceUnavailable && strings.Contains(body, `"overloaded"`):
		return overloaded
	case code == http.StatusServiceUnavailable:
		return unavailable
	}
	return outcome(fmt.Sprint(code, " ", body))
}
