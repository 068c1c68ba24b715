package metering_test

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/wallet"
	"github.com/leased-io/leased/internal/spend"
)

// backgroundAPI is a provider with one background response, which is queued until finish.
type backgroundAPI struct {
	mu    sync.Mutex
	final string
}

func (a *backgroundAPI) finish(status string, output int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.final = fmt.Sprintf(`{"id":"r1","model":"m-2026-01-01","status":%q,`+
		`"usage":{"input_tokens":100,"output_tokens":%d}}`, status, output)
}

func (a *backgroundAPI) RoundTrip(r *http.Request) (*http.Response, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	status, body := 200, `{"id":"r1","model":"m-2026-01-01","status":"queued","usage":null}`
	if path.Base(r.URL.Path) == "responses" {
		if sent, _ := io.ReadAll(r.Body); strings.Contains(string(sent), `"stream":true`) {
			body = `data: {"type":"response.created","response":` + body + "}\n\n"
		}
	} else if a.final == "deleted" {
		status, body = 404, `{"error":{}}`
	} else if a.final != "" {
		body = a.final
	}
	if r.URL.Query().Has("stream") {
		body = `data: {"type":"response.completed","response":` + body + "}\n\n"
	}
	return &http.Response{StatusCode: status, Header: http.Header{}, Request: r,
		Body: io.NopCloser(strings.NewReader(body))}, nil
}

// outputPrices charges 2 microdollars per output token of the model m.
type outputPrices struct{}

func (outputPrices) Microdollars(model string, u dialect.Usage) (int64, error) {
	if model != "m" {
		return 0, fmt.Errorf("model %q has no price", model)
	}
	return 2 * u.Output, nil
}

// backgroundEnv has a team's spend, a concurrency limit and an upstream's tokens.
type backgroundEnv struct {
	*cluster
	api backgroundAPI
}

// withBackgroundEnv adds the limits to the upstream's budget.
func withBackgroundEnv(t *testing.T, test func(w *backgroundEnv), limits ...budget.Limit) {
	t.Helper()
	inCluster(t, []budget.Budget{
		keyed(budgetOf("spend", perDay("microdollars", 1e9))),
		budgetOf("slots", limitOf(budget.KindSlots, "concurrent", 1, 10*time.Second)),
		budgetOf("upstream",
			append([]budget.Limit{perDay("requests", 1000), perDay("tokens", 100_000)}, limits...)...),
	}, func(_ *testing.T, c *cluster) { test(&backgroundEnv{cluster: c}) })
}

func (w *backgroundEnv) process() *gateway {
	g := w.gateway("spend/", "slots", "upstream")
	g.Base, g.Prices, g.MaxWait = &w.api, outputPrices{}, time.Second
	return g
}

const responsesURL = "http://provider/v1/responses"

// create starts the response as team a.
func (w *backgroundEnv) create(g *gateway, maxOutput int, stream bool) outcome {
	return g.do(g.request(w.as("spend/a", "slots", "upstream"), http.MethodPost, responsesURL,
		fmt.Sprintf(`{"model":"m","background":true,"max_output_tokens":%d,"stream":%t}`,
			maxOutput, stream)))
}

// retrieve sends a request about the response as team b.
func (w *backgroundEnv) retrieve(g *gateway, method, suffix string) {
	w.t.Helper()
	g.do(g.request(w.as("spend/b"), method, responsesURL+"/r1"+suffix, "")).want(w.t, 200)
}

// wantCharged closes the processes and checks the accounts.
func (w *backgroundEnv) wantCharged(tokens, microdollars int64, processes ...*gateway) {
	w.t.Helper()
	for _, g := range processes {
		_ = g.client.Close(w.t.Context())
	}
	upstream, err := w.Client().Admin().GetBudget(w.t.Context(), "upstream", "")
	if err != nil {
		w.t.Fatal(err)
	}
	used := map[string]int64{}
	for _, l := range upstream.Limits {
		used[l.Limit.Metric] = int64(l.Used)
	}
	got := [...]int64{used["requests"], used["tokens"],
		w.used(processes[0], "spend", "a"), w.used(processes[0], "spend", "b")}
	if want := [...]int64{1, tokens, microdollars, 0}; got != want {
		w.t.Errorf("requests, tokens and the spend of teams a and b are %v, want %v", got, want)
	}
}

// pollTime is enough for one of the first polls.
const pollTime = 9 * time.Second

// TestBackgroundResponseIsChargedOnce: it once cost only its estimate. Other gateways charge every
// poll, or nothing if the caller never polls.
func TestBackgroundResponseIsChargedOnce(t *testing.T) {
	for _, tt := range []struct {
		name, method, suffix string
		byCreator, stream    bool
		maxOutput            int
	}{
		{name: "never retrieved", maxOutput: 10},
		{name: "never retrieved, large", maxOutput: 60_000},
		{name: "same process", method: "GET", byCreator: true, maxOutput: 9000},
		{name: "other process", method: "GET", maxOutput: 9000},
		{name: "other process, above the estimate", method: "GET", maxOutput: 10},
		{name: "other process, estimate does not fit twice", method: "GET", maxOutput: 60_000},
		{name: "resumed stream", method: "GET", suffix: "?stream=true", stream: true, maxOutput: 9000},
		{name: "cancelled", method: "POST", suffix: "/cancel", maxOutput: 9000},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withBackgroundEnv(t, func(w *backgroundEnv) {
				creator, other := w.process(), w.process()
				w.create(creator, tt.maxOutput, tt.stream).want(w.t, 200)
				w.retrieve(other, "GET", "") // it is still queued
				sleep(pollTime)
				w.api.finish("completed", 5000)
				retriever := other
				if tt.byCreator {
					retriever = creator
				}
				for i := 0; i < 3 && tt.method != ""; i++ {
					w.retrieve(retriever, tt.method, tt.suffix)
				}
				sleep(pollTime)
				w.wantCharged(5100, 10_000, creator, other)
				w.mu.Lock()
				defer w.mu.Unlock()
				if len(w.reports) != 1 || w.reports[0].Microdollars != 10_000 {
					w.t.Errorf("got the reports %+v, want one with the price of the usage", w.reports)
				}
			})
		})
	}
}

func TestBackgroundResponseHoldsItsSlot(t *testing.T) {
	withBackgroundEnv(t, func(w *backgroundEnv) {
		g := w.process()
		w.create(g, 10, false).want(w.t, 200)
		w.create(g, 10, false).want(w.t, 429, "slots")
		w.api.finish("completed", 5)
		w.retrieve(g, "GET", "")
		w.create(g, 10, false).want(w.t, 200)
	})
}

func TestBackgroundResponseOutlivesItsCreator(t *testing.T) {
	withBackgroundEnv(t, func(w *backgroundEnv) {
		creator, other := w.process(), w.process()
		w.create(creator, 9000, false).want(w.t, 200)
		_ = creator.client.Close(w.t.Context())
		w.api.finish("incomplete", 5000)
		w.retrieve(other, "GET", "")
		sleep(11 * time.Minute) // the cluster forgets the reservation
		w.retrieve(other, "GET", "")
		w.wantCharged(5100, 10_000, other)
	})
}

// A response stayed charged its reservation if that did not fit twice or was beside a concurrency
// limit, and then either its creator stopped or it lasted over 15 minutes.
func TestBackgroundResponseIsRefundedByAnyProcessAtAnyTime(t *testing.T) {
	bucket := func(burst budget.Credits) budget.Limit {
		return budget.Limit{Metric: "output_tokens", Kind: budget.KindBucket, Amount: 1e8,
			Per: time.Minute, Burst: burst}
	}
	for _, tt := range []struct {
		name      string
		limit     budget.Limit
		maxOutput int
	}{
		{"window", perDay("output_tokens", 1e6), 60_000},
		{"concurrency", limitOf(budget.KindSlots, "concurrent", 5, time.Minute), 60_000},
		{"bucket", bucket(1e6), 60_000},
		{"small burst", bucket(1e5), 9000},
	} {
		for _, stops := range []bool{false, true} {
			t.Run(fmt.Sprint(tt.name, ", creator stops: ", stops), func(t *testing.T) {
				withBackgroundEnv(t, func(w *backgroundEnv) {
					creator := w.process()
					w.create(creator, tt.maxOutput, false).want(w.t, 200)
					if stops {
						_ = creator.client.Close(w.t.Context())
					}
					sleep(20 * time.Minute)
					other := w.process()
					if w.api.finish("completed", 5000); stops {
						w.retrieve(other, "GET", "")
					}
					sleep(pollTime)
					w.wantCharged(5100, 10_000, creator, other)
				}, tt.limit)
			})
		}
	}
}

// Only the end of its stream made a response known to the cluster.
func TestBackgroundStreamOutlivesItsCreator(t *testing.T) {
	withBackgroundEnv(t, func(w *backgroundEnv) {
		creator, other := w.process(), w.process()
		resp, err := creator.RoundTrip(creator.request(w.as("spend/a", "upstream"), http.MethodPost,
			responsesURL, `{"model":"m","background":true,"max_output_tokens":9000,"stream":true}`))
		if err != nil {
			w.t.Fatal(err)
		}
		defer resp.Body.Close()
		if _, err := resp.Body.Read(make([]byte, 4096)); err != nil {
			w.t.Fatal(err)
		}
		_ = creator.client.Close(w.t.Context())
		w.api.finish("completed", 5000)
		w.retrieve(other, "GET", "")
		w.wantCharged(5100, 10_000, other)
	})
}

// The record of a response under token limits is in the spend ledger, but is no spend.
func TestBackgroundResponseWithoutMoney(t *testing.T) {
	withBackgroundEnv(t, func(w *backgroundEnv) {
		creator, other := w.process(), w.process()
		creator.do(creator.request(w.as("upstream"), http.MethodPost, responsesURL,
			`{"model":"m","background":true,"max_output_tokens":9000}`)).want(w.t, 200)
		_ = creator.client.Close(w.t.Context())
		w.api.finish("completed", 5000)
		w.retrieve(other, "GET", "")
		w.wantCharged(5100, 0, other)
		page, err := w.Client().Admin().Usage(w.t.Context(), "upstream",
			admin.UsageQuery{Metric: "microdollars"})
		if len(page.Rows) > 0 {
			w.t.Errorf("got the usage %+v, %v, want no dollars", page, err)
		}
	})
}

// Release 0.5.0 derives the ID of a response's hold, and its note names none.
func TestBackgroundResponseOfTheLastRelease(t *testing.T) {
	withBackgroundEnv(t, func(w *backgroundEnv) {
		old, ctx := w.process(), w.t.Context()
		hold := sha256.Sum256([]byte(`background response "provider" "r1" "m" 0`))
		job := sha256.Sum256([]byte(`spend of background response "provider" "r1"`))
		_, err := old.client.Reservations().Reserve(ctx,
			client.ReservationID(hex.EncodeToString(hold[:16])), "upstream", client.Cost{"tokens": 9000})
		funds, fundsErr := old.keyed["spend"].For("a").Internal().Wallet().Reserve(ctx,
			wallet.Request{Amount: 18_000, Typical: 2000, Exclusive: true})
		err = errors.Join(err, fundsErr, old.limiters["upstream"].Record(client.Cost{"requests": 1}))
		if err != nil {
			w.t.Fatal(err)
		}
		funds.Detach(spend.JobID(job[:16]), `{"n":1,"r":18000,"t":2000,"m":["m"]}`)
		_ = old.client.Close(ctx)
		w.api.finish("completed", 5000)
		g := w.process()
		w.retrieve(g, "GET", "")
		w.wantCharged(5100, 10_000, g)
	})
}

// A hold must not keep a token bucket from refilling for as long as its response runs.
func TestOpenBackgroundResponsesLetABucketRefill(t *testing.T) {
	withBackgroundEnv(t, func(w *backgroundEnv) {
		g := w.process()
		for range 10 {
			g.do(g.request(w.as("upstream"), http.MethodPost, responsesURL,
				`{"model":"m","background":true,"max_output_tokens":500}`)).want(w.t, 200)
			sleep(10 * time.Second)
		}
	}, budget.Limit{Metric: "output_tokens", Kind: budget.KindBucket, Amount: 6000, Per: time.Minute,
		Burst: 1000})
}

func TestBackgroundResponseIsChargedAfterAnOutage(t *testing.T) {
	withBackgroundEnv(t, func(w *backgroundEnv) {
		g := w.process()
		w.create(g, 9000, false).want(w.t, 200)
		w.retrieve(g, "GET", "")
		w.Stop()
		w.api.finish("completed", 5000)
		w.retrieve(g, "GET", "")
		sleep(pollTime)
		w.Start()
		sleep(time.Minute)
		w.wantCharged(5100, 10_000, g)
	})
}

func TestDeletedBackgroundResponseCostsItsEstimate(t *testing.T) {
	withBackgroundEnv(t, func(w *backgroundEnv) {
		g := w.process()
		w.api.final = "deleted"
		w.create(g, 9000, false).want(w.t, 200)
		sleep(pollTime)
		w.wantCharged(9000, 18_000, g)
	})
}
