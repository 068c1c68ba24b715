package httpapi

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/admissiontest"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/internal/budgetfile"
)

// costRecorder notes the cost that a Transport has reserved, and sends no request.
type costRecorder struct {
	llm.Limiter
	cost client.Cost
}

func (c *costRecorder) Reserve(ctx context.Context, cost client.Cost) (*client.Reservation, error) {
	c.cost = maps.Clone(cost)
	return c.Limiter.Reserve(ctx, cost)
}

func (*costRecorder) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusBadRequest, Body: http.NoBody}, nil
}

func TestEstimateEqualsTheGatewaysReservation(t *testing.T) {
	text := `"` + strings.Repeat("word ", 2000) + `"`
	messages := `"messages":[{"role":"user","content":` + text + `}]`
	image := `{"image_url":{"url":"data:image/png;base64,` + strings.Repeat("A", MaxBodyBytes) + `"}}`
	requests := []struct{ api, fields string }{
		{"chat", messages},
		{"chat", messages + `,"max_completion_tokens":300,"n":3`},
		{"chat", `"max_tokens":9,"messages":[{"content":[` + image + `]}]`},
		{"responses", `"input":` + text + `,"max_output_tokens":50000,"tools":[{"type":"web_search"}]`},
		{"completions", `"prompt":["a","b"],"max_tokens":16`},
		{"embeddings", `"input":[` + text + `,"b"]`},
		{"messages", messages + `,"max_tokens":64000,"cache_control":{"type":"ephemeral"}`},
	}
	for _, definition := range []string{
		`limits: [{metric: requests, amount: 9, per: 1h}, {metric: tokens, amount: 900000, per: 1h}]`,
		`limits: [{metric: tokens, amount: 2000, per: 1h}]`,
		`limits: [{metric: output_tokens, amount: 8000, per: 1h},
		  {metric: calls, kind: slots, amount: 2, per: 30s}]`,
		`limits: [{metric: units, amount: 9000, per: 1h}],
		  weights: {units: {input_tokens: 1, output_tokens: 5}}`,
	} {
		budgets, err := budgetfile.Parse([]byte(`{budgets: [{name: llm, ` + definition + `}]}`))
		if err != nil {
			t.Fatal(err)
		}
		for i, request := range requests {
			synctest.Test(t, func(t *testing.T) {
				cluster := clienttest.NewCoordinator(budgets...)
				t.Cleanup(cluster.Close)
				body := `{"model":"m",` + request.fields + `}`
				w := admissiontest.Serve(newMux(t, admission.DefaultConfig(cluster.Client())),
					post(t.Context(), "estimate?budget=llm&api="+request.api, body))
				var got estimateResponse
				_ = json.Unmarshal(w.Body.Bytes(), &got)
				want := reservedByTransport(t, cluster.Client(), request.api, body)
				if len(want) == 0 || !maps.Equal(got.Cost, want) {
					t.Errorf("%s, request %d: got %s, want %v", definition, i, w.Body, want)
				}
			})
		}
	}
}

func reservedByTransport(t *testing.T, c *client.Client, api, body string) client.Cost {
	t.Helper()
	limiter, err := c.Limiter(t.Context(), "llm")
	if err != nil {
		t.Fatal(err)
	}
	recorder := &costRecorder{Limiter: limiter}
	provider, _ := dialect.Named(llmAPIs[api].provider)
	transport := &llm.Transport{Limiter: recorder, Base: recorder, Provider: provider}
	response, err := transport.RoundTrip(post(t.Context(), llmAPIs[api].path, body))
	if err != nil {
		t.Fatal(err)
	}
	_ = response.Body.Close()
	return recorder.cost
}

func TestEstimateRejectsBadInputWithoutQuotingThePrompt(t *testing.T) {
	const valid, prompt = "budget=users&key=a&api=chat", `{"input":"secret"}`
	mux := usersMux(t)
	for _, c := range []struct{ query, body, want string }{
		{"budget=users&key=a", prompt, "api: is"},
		{"budget=none&api=chat", prompt, "unknown_budget"},
		{valid + "&key=b", prompt, "key: has 2 values"},
		{valid + "&label.org=b", prompt, "key: must be omitted"},
		{valid + "&kye=b", prompt, "no such parameter"},
		{valid + "&output_weight=NaN", prompt, "output_weight: is"},
		{valid + "&output_tokens=-1", prompt, "output_tokens: is"},
		{valid, "secret", "body: has neither"},
	} {
		got := admissiontest.Serve(mux, post(t.Context(), "estimate?"+c.query, c.body)).Body.String()
		if !strings.Contains(got, c.want) || strings.Contains(got, "secret") {
			t.Errorf("%s: got %s, want %q", c.query, got, c.want)
		}
	}
}

func TestEstimateDoesNotBufferThePrompt(t *testing.T) {
	const size = 32 << 20
	mux := usersMux(t)
	r := post(t.Context(), "estimate?budget=users&key=a&api=embeddings",
		`{"input":"`+strings.Repeat("x", size)+`"}`)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	w := admissiontest.Serve(mux, r)
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated > size/2 {
		t.Errorf("got %d bytes allocated for a prompt of %d", allocated, size)
	}
	if err := loadSpec(t).validate("EstimateResult", w.Body.Bytes()); err != nil {
		t.Errorf("%s: %v", w.Body, err)
	}
}

// Otherwise a budget that fails open could not be used with estimates during an outage.
func TestEstimateWorksWithoutTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := clienttest.NewCoordinator(budget.Budget{Name: "llm", Keyed: true,
			Limits: []budget.Limit{{Metric: "tokens", Amount: 100, Per: time.Hour}}})
		t.Cleanup(cluster.Close)
		mux := newMux(t, admission.DefaultConfig(cluster.Client()))
		for _, key := range []string{"before", "during", "later"} {
			r := post(t.Context(), "estimate?budget=llm&api=embeddings&key="+key, `{"input":"abcd"}`)
			if got := admissiontest.Serve(mux, r).Body.String(); !strings.Contains(got, `{"tokens":1}`) {
				t.Errorf("%s: got %s, want a cost of 1 token", key, got)
			}
			cluster.Stop()
			time.Sleep(time.Minute) //nolint:forbidigo // virtual time
		}
	})
}
