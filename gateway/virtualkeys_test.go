package gateway_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/test/testcluster"
)

// keyedUpstream keeps the last request that it has received, as text.
type keyedUpstream struct{ last string }

func (u *keyedUpstream) RoundTrip(r *http.Request) (*http.Response, error) {
	u.last = fmt.Sprint(r.URL, r.Header)
	return &http.Response{StatusCode: http.StatusOK, Request: r, Header: http.Header{},
		Body: io.NopCloser(strings.NewReader("{}"))}, nil
}

func TestVirtualKeysEndToEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster, upstream := testcluster.New(t, testcluster.Config{}), &keyedUpstream{}
		cluster.Put(budget.Budget{Name: "llm",
			Limits: []budget.Limit{{Metric: "requests", Amount: 1000, Per: time.Minute}}})
		cfg, base := gateway.DefaultConfig(), &url.URL{Scheme: "https", Host: "api.openai.com"}
		openai, _ := dialect.Named("openai")
		cfg.Client, cfg.VirtualKeys, cfg.Base = cluster.Client(), true, upstream
		cfg.Deployments = []gateway.Deployment{{Name: "a", Upstream: base, Budget: "llm",
			Provider: openai, Key: func() string { return "provider-key" }}}
		g, err := gateway.Open(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = g.Close(context.Background()) }()
		key, token := admin.NewVirtualKey("alice")
		key.Models = []string{"gpt-4o"}
		if err := cfg.Client.Admin().CreateVirtualKeys(t.Context(), []access.VirtualKey{key},
			nil); err != nil {
			t.Fatal(err)
		}
		post := func(path, body string, want int) {
			t.Helper()
			r, w := httptest.NewRequest("POST", path, strings.NewReader(body)), httptest.NewRecorder()
			r.Header.Set("Authorization", "Bearer "+token)
			upstream.last = ""
			g.ServeHTTP(w, r)
			if w.Code != want || strings.Contains(upstream.last+w.Body.String(), token) ||
				strings.Contains(upstream.last, "provider-key") != (want == http.StatusOK) {
				t.Errorf("%s %s: got %d %s and sent %q, want %d",
					path, body, w.Code, w.Body, upstream.last, want)
			}
		}
		const chat, allowed = "/v1/chat/completions", `{"model":"gpt-4o"}`
		post(chat, allowed, 200)
		post(chat+"?key="+token, allowed, 200)
		post(chat, `{"model":"o3"}`, 403)
		post("/v1/files", "", 403)
		post("/v1/batches", "{}", 403)
		// The gateway once checked the query or the first field, and providers use the last field.
		post(chat+"?model=gpt-4o", `{"model":"o3"}`, 403)
		post(chat, `{"model":"gpt-4o","model":"o3"}`, 400)
		post(chat, `{"model":"gpt-4o","mod\u0065l":"o3"}`, 400)
		post(chat, `{"model":"gpt-4o","Model":"o3"}`, 400) // Go servers ignore the case
		post(chat, `{"model":"gpt-4o","model":"gpt-4o"}`, 400)
		post("/openai/deployments/gpt-4o/chat/completions", `{"model":"ignored"}`, 200)

		if err := cfg.Client.Admin().RevokeVirtualKeys(t.Context(), key.Hash); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second) //nolint:forbidigo // virtual time
		post(chat, allowed, 401)
	})
}
