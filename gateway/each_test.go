package gateway_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/test/provider"
)

// Each further space after the scheme gave a caller a new account.
func TestOneTokenHasOneAccount(t *testing.T) {
	for _, source := range []string{"key", "header:Authorization"} {
		synctest.Test(t, func(t *testing.T) {
			w := newPipedWorld(t, provider.Config{}, keyed, func(b *budget.Budget) {
				b.Limits = []budget.Limit{{Metric: "requests", Amount: 1, Per: time.Hour}}
			})
			d := w.door(each(source), maxWait(0))
			for _, call := range []struct {
				value string
				want  int
			}{{"Bearer a", 200}, {"bearer a", 429}, {"Bearer   a", 429}, {"Bearer A", 200},
				{"Bearer\t a", 429}, {"Basic YTpiYw==", 200}, {"basic  YTpiYw", 429}} {
				resp, text := d.call(chat, `{"model":"o3"}`, "Authorization: "+call.value)
				if resp.StatusCode != call.want {
					t.Errorf("%s, %+v: got %s %s", source, call, resp.Status, text)
				}
			}
		})
	}
}

// The gateway counted the first credential of a request, but forwarded the provider's header.
func TestTheForwardedKeyIsCounted(t *testing.T) {
	for _, source := range []string{"key", ""} { // the label key needs no source
		inSite(t, func(t *testing.T, s *site) {
			a := s.deploy("a", "anthropic")
			a.Key, a.ForwardKey = nil, true
			if source != "" {
				each(source)(&s.cfg)
			}
			s.cfg.MaxWait = 0
			s.cfg.Limits = []gateway.Limit{{Budget: s.put("keys", "{key}", hourly("requests", 1))}}
			s.start()
			const path, own = "/v1/messages", "X-Api-Key: own"
			s.expect(200, "a", path, ask("m"), own)
			s.expect(429, "", path, ask("m"), "Authorization: Bearer other", own)
			s.expect(429, "", path, ask("m"), "Proxy-Authorization: other", own)
			s.expect(429, "", path+"?key=own", ask("m"), "Proxy-Authorization: other")
			if source != "" { // it identifies a caller that has no key for the provider
				s.expect(429, "", path, ask("m"), "Proxy-Authorization: own")
			}
			s.expect(429, "", path, ask("m"), "Authorization: Bearer own", "X-Api-Key: ")

			r := httptest.NewRequest(http.MethodPost, path, strings.NewReader(ask("m")))
			r.Header["X-Api-Key"] = []string{"other", "own"}
			s.ServeHTTP(httptest.NewRecorder(), r)
			if len(s.received) != 1 || !slices.Equal(s.received[0].header["X-Api-Key"], []string{"other"}) {
				t.Errorf("the provider got %v, want only the key that was counted", s.received)
			}
		})
	}
}

func TestEachFillsATemplate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newPipedWorld(t, provider.Config{}, keyed, func(b *budget.Budget) {
			b.Template = "{org}/{team}:{model}"
			b.Limits = []budget.Limit{{Metric: "requests", Amount: 1, Per: time.Hour}}
		})
		d := w.door(each("model=model,org=header:X-Org,team=header:X-Team"), maxWait(0))
		long := strings.Repeat("x", 200)
		for _, call := range []struct {
			org, team, model string
			want             int
		}{
			{"acme", "red", "gpt-4o", 200}, {"acme", "red", "gpt-4o-2024-08-06", 429},
			{"acme", "red", "o3", 200}, {"acme", "blue", "o3", 200},
			{"a/b", "c", "o3", 200}, {"a", "b/c", "o3", 200},
			{"acme", "", "o3", 200}, {"acme", "unknown", "o3", 429}, {long, long, "o3", 400},
		} {
			resp, text := d.call(chat, `{"model":"`+call.model+`"}`, "X-Org: "+call.org,
				"X-Team: "+call.team)
			if resp.StatusCode != call.want {
				t.Errorf("%+v: got %s %s", call, resp.Status, text)
			}
		}
		for _, r := range w.provider.Requests() {
			if r.Header.Get("X-Org") != "" || r.Header.Get("X-Team") != "" {
				t.Errorf("the provider got the labels: %v", r.Header)
			}
		}
	})
}

// TestBatchJobsWithLabels: jobs are limited by account, with either kind of limit, even if the
// gateway has not seen the account before.
func TestBatchJobsWithLabels(t *testing.T) {
	for _, limit := range []budget.Limit{
		{Metric: "queued_kilotokens", Kind: budget.KindSliding, Amount: 1000, Per: 24 * time.Hour},
		{Metric: "queued_kilotokens", Kind: budget.KindSlots, Amount: 1000, Per: time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newPipedWorld(t, provider.Config{}, keyed, limited(limit),
				func(b *budget.Budget) { b.Template = "{org}/{team}" })
			d := w.door(each("org=header:X-Org,team=header:X-Team"), maxWait(0))
			for _, call := range []struct {
				team string
				want int
			}{{"red", 200}, {"red", 429}, {"blue", 200}} {
				resp, text := d.call("/v1/batches", `{"input_file_id":"file-2400000"}`, "X-Org: acme",
					"X-Team: "+call.team)
				if resp.StatusCode != call.want {
					t.Errorf("%s, %+v: got %s %s", limit.Kind, call, resp.Status, text)
				}
			}
		})
	}
}

type timingOut struct{}

func (timingOut) RoundTrip(r *http.Request) (*http.Response, error) {
	_ = r.Body.Close()
	return nil, context.DeadlineExceeded // as a dial timeout does
}

// TestProviderTimeoutIsNotBlamedOnTheBudget: it was logged and reported as "budget unavailable".
func TestProviderTimeoutIsNotBlamedOnTheBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newPipedWorld(t, provider.Config{}).door(func(c *gateway.Config) { c.Base = timingOut{} })
		resp, text := d.call(chat, `{"model":"m"}`)
		if resp.StatusCode != 503 || !strings.Contains(text, "no response from the provider") {
			t.Errorf("got %s %s", resp.Status, text)
		}
	})
}
