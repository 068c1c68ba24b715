package middleware_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission/admissiontest"
	"github.com/leased-io/leased/client/middleware"
)

func newMux(pattern string, h http.Handler) *http.ServeMux {
	mux := http.NewServeMux()
	mux.Handle(pattern, h)
	return mux
}

// handlerTransport sends requests to a handler.
type handlerTransport struct{ http.Handler }

func (h handlerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	return admissiontest.Serve(h, r).Result(), nil
}

// Without a visible router, each path once had its own account, and later all routes shared one.
func TestRouteNeedsARouter(t *testing.T) {
	type limiter = *middleware.Limiter
	mux := newMux("/api/orders/{id}", ok)
	mux.Handle("/api/users/{id}", ok)
	wrapped := func(l limiter) http.Handler { return l.Handler(http.MaxBytesHandler(mux, 1)) }
	transport := func(l limiter) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			response, err := l.Transport(handlerTransport{mux}).RoundTrip(r)
			if errors.Is(err, client.ErrInvalid) {
				http.Error(w, err.Error(), http.StatusInternalServerError)
			} else if err != nil || response.Body.Close() != nil {
				w.WriteHeader(http.StatusTooManyRequests)
			}
		})
	}
	route := middleware.Route()
	for name, c := range map[string]struct {
		config   middleware.Config
		handler  func(limiter) http.Handler
		accounts int
		rejects  bool
		warns    bool
	}{
		"mux": {handler: func(l limiter) http.Handler { return l.Handler(mux) }, accounts: 3},
		"nested muxes": {accounts: 3,
			handler: func(l limiter) http.Handler { return l.Handler(newMux("/api/", mux)) }},
		"StripPrefix in the mux": {accounts: 1, handler: func(l limiter) http.Handler {
			return l.Handler(newMux("/api/", http.StripPrefix("/api", ok)))
		}},
		"StripPrefix before the limiter": {accounts: 2, handler: func(l limiter) http.Handler {
			return http.StripPrefix("/api", l.Handler(newMux("/orders/{id}", ok)))
		}},
		"inside the mux": {accounts: 2, handler: func(l limiter) http.Handler {
			outer := newMux("/api/orders/{id}", l.Handler(ok))
			outer.Handle("/api/{kind}/{id}", l.Handler(ok))
			return outer
		}},
		"subtrees": {accounts: 3, warns: true, handler: func(l limiter) http.Handler {
			outer := newMux("/api/orders/", l.Handler(ok))
			outer.Handle("GET /api/users/{path...}", l.Handler(ok))
			outer.Handle("/api/", l.Handler(ok))
			return outer
		}},
		"router under the root": {rejects: true,
			handler: func(l limiter) http.Handler { return newMux("/", wrapped(l)) }},
		"router under a wildcard": {rejects: true,
			handler: func(l limiter) http.Handler { return newMux("/{rest...}", wrapped(l)) }},
		"router under the root with a method": {rejects: true,
			handler: func(l limiter) http.Handler { return newMux("GET /", wrapped(l)) }},
		"router under a host": {rejects: true,
			handler: func(l limiter) http.Handler { return newMux("example.com/{rest...}", wrapped(l)) }},
		"Transport in a proxy": {rejects: true,
			handler: func(l limiter) http.Handler { return newMux("/api/{kind}/{id}", transport(l)) }},
		"wrapped mux": {handler: wrapped, rejects: true},
		"wrapped mux with Config.Route": {handler: wrapped, accounts: 3,
			config: middleware.Config{Route: middleware.MuxRoute(mux)}},
		"combined key": {handler: wrapped, rejects: true, config: middleware.Config{
			Key: middleware.Hashed(middleware.Join(middleware.Method(), middleware.FirstOf(route)))}},
		"rule": {handler: wrapped, rejects: true, config: middleware.Config{
			Key: middleware.Path(), Rules: []middleware.Rule{{Budget: "api", Key: route}}}},
		"optional rule that fails open": {handler: wrapped, rejects: true, config: middleware.Config{
			FailOpen: true, Rules: []middleware.Rule{{Budget: "api", Key: route, Optional: true}}}},
		"Path":      {handler: wrapped, accounts: 9, config: middleware.Config{Key: middleware.Path()}},
		"Transport": {handler: transport, rejects: true},
		"Transport with Config.Route": {handler: transport, accounts: 3,
			config: middleware.Config{Route: middleware.MuxRoute(mux)}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var log bytes.Buffer
			c.config.Logger, c.config.MaxWait = slog.New(slog.NewTextHandler(&log, nil)), 1
			if name != "combined key" && name != "Path" && c.config.Rules == nil {
				c.config.Key = route
			}
			h, admitted := c.handler(limited(t, onePerMinute, c.config, true)), 0
			for i := range 9 {
				path := fmt.Sprintf("/api/%s/%d", []string{"orders", "users", "other"}[i%3], i)
				w := admissiontest.Serve(h, httptest.NewRequest(http.MethodGet, path, nil))
				if w.Code == http.StatusOK || w.Code == http.StatusNotFound {
					admitted++
				}
				explained := strings.Contains(log.String()+w.Body.String(), "Config.Route")
				if (c.rejects || c.warns) != explained ||
					c.rejects != (w.Code == http.StatusInternalServerError) {
					t.Errorf("%s: got status %d and the log %q", name, w.Code, &log)
				}
			}
			if admitted != c.accounts {
				t.Errorf("%s: got %d admissions, want %d", name, admitted, c.accounts)
			}
		})
	}
}

func TestShadowModeOnlyLogsAMissingRouter(t *testing.T) {
	cluster := twoBudgets(t)
	cluster.Put(budget.Budget{Name: "trial", Keyed: true, Rules: budget.Rules{Mode: budget.ModeShadow},
		Limits: []budget.Limit{{Metric: "requests", Amount: 1, Per: time.Hour}}})
	var log bytes.Buffer
	l := newLimiter(t, cluster.Client(), middleware.Config{Budget: "trial", Key: middleware.Route(),
		Logger: slog.New(slog.NewTextHandler(&log, nil))})
	w := admissiontest.Serve(l.Handler(ok), httptest.NewRequest(http.MethodGet, "/", nil))
	if w.Code != http.StatusOK || !strings.Contains(log.String(), "Config.Route") {
		t.Errorf("got status %d and the log %q, want 200 and an error", w.Code, &log)
	}
}

func TestMuxRouteKeepsHostsAndIgnoresRedirectPaths(t *testing.T) {
	inner := newMux("GET /orders", ok)
	inner.Handle("b.example/own", ok)
	root := newMux("a.example/", inner)
	root.Handle("GET b.example/", newMux("/", inner))
	root.Handle("/users/{id}/", ok)
	for _, c := range []struct{ method, url, want string }{
		{http.MethodGet, "http://a.example/orders", "GET a.example/orders"},
		{http.MethodGet, "http://b.example/orders", "GET b.example/orders"},
		{http.MethodGet, "http://b.example/own", "b.example/own"},
		{http.MethodGet, "http://a.example/other", ""},
		{http.MethodGet, "/users/1", "/users/{id}/"},
		{http.MethodConnect, "/users/1/", "/users/{id}/"},
		{http.MethodConnect, "/users/1", ""},
	} {
		if got := middleware.MuxRoute(root)(httptest.NewRequest(c.method, c.url, nil)); got != c.want {
			t.Errorf("%s %s: got the route %q, want %q", c.method, c.url, got, c.want)
		}
	}
}
