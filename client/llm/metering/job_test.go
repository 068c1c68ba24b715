package metering_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/internal/internalapi"
	"github.com/leased-io/leased/client/llm/metering"
	"github.com/leased-io/leased/client/llm/prices"
	"github.com/leased-io/leased/client/wallet"
	"github.com/leased-io/leased/internal/spend"
)

// In a batch, an output token of m costs 1 microdollar, and one of large costs 10.
const jobPrices = `prices:
  - {model: m, input: 0, output: 2, max_output: 32768, web_search: 0.001,
     tiers: {batch: {multiplier: 0.5}}}
  - {model: large, input: 0, output: 20, tiers: {batch: {multiplier: 0.5}}}
  - {model: reader, input: 1, output: 1}
  - {model: small-reader, input: 1, output: 1, context_window: 60000}
  - {model: standard-only, input: 0, output: 2}
`

const (
	cappedRequest = `{"model":"m","max_tokens":30000}`
	openAIResult  = `{"response":{"status_code":200,"body":{"model":"behind-an-alias",` +
		`"usage":{"prompt_tokens":5,"completion_tokens":700}}},"error":null}` + "\n"
	openAIErrors = `{"response":{"status_code":400,"body":{"error":{}}}}` + "\n" + `{"response":null}`
	outputFile   = "files/out/content"
)

// jobEnv has two budgets in dollars, and a provider that serves fixed bodies by path.
type jobEnv struct {
	*cluster
	bodies   sync.Map // a string, or an int for an error status
	onSubmit func(*http.Request) error
}

func jobBudgets() []budget.Budget {
	return []budget.Budget{
		keyed(budgetOf("spend", perDay("microdollars", 100_000))),
		budgetOf("org", perDay("microdollars", 1e6),
			limitOf(budget.KindSliding, "queued_kilotokens", 2, 24*time.Hour)),
	}
}

func withJobEnv(t *testing.T, test func(w *jobEnv)) {
	t.Helper()
	inCluster(t, jobBudgets(), func(_ *testing.T, c *cluster) {
		w := &jobEnv{cluster: c}
		for _, path := range []string{"batches", "batches/b", "messages/batches", "messages/batches/b"} {
			w.bodies.Store(path, `{"id":"b"}`)
		}
		test(w)
	})
}

func (w *jobEnv) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodPost {
		if n, _ := io.Copy(io.Discard, r.Body); n != r.ContentLength {
			w.t.Errorf("the provider got %d bytes, want %d", n, r.ContentLength)
		}
		if w.onSubmit != nil {
			if err := w.onSubmit(r); err != nil {
				return nil, err
			}
		}
	}
	stored, _ := w.bodies.LoadOrStore(strings.TrimPrefix(r.URL.Path, "/v1/"), 404)
	if status, failed := stored.(int); failed {
		return respondWith(status, http.Header{}, `{"error":{}}`), nil
	}
	return respondWith(200, http.Header{}, fmt.Sprint(stored)), nil
}

func (w *jobEnv) process(allowUnpriced ...string) *gateway {
	table, err := prices.Parse("prices.yaml", []byte(jobPrices))
	if err == nil {
		table, err = table.Allowing(allowUnpriced...)
	}
	if err != nil {
		w.t.Fatal(err)
	}
	g := w.gateway("spend/", "org")
	g.Base, g.Prices, g.MaxWait = w, table, 0
	return g
}

func (w *jobEnv) call(g *gateway, method, path, body string) outcome {
	r := g.request(w.as("spend/a", "org"), method, "http://provider/v1/"+path, body)
	r.GetBody = nil
	return g.do(r)
}

func (w *jobEnv) upload(requests ...string) (creation string) {
	w.bodies.Store("files/in/content", `{"body":`+strings.Join(requests, "}\n"+`{"body":`)+"}")
	return `{"input_file_id":"in","endpoint":"/v1/chat/completions"}`
}

func (w *jobEnv) submit(g *gateway, requests ...string) outcome {
	return w.call(g, "POST", "batches", w.upload(requests...))
}

// finish ends the OpenAI job with an output file, or with the status that a request for it gets.
func (w *jobEnv) finish(status string, output any) (job string) {
	job = fmt.Sprintf(`{"id":"b","status":%q,"output_file_id":"out",`+
		`"request_counts":{"completed":1}}`, status)
	w.bodies.Store(outputFile, output)
	w.bodies.Store("batches/b", job)
	return job
}

// wantSpend checks the usage history and the balance of both budgets.
func (w *jobEnv) wantSpend(used, estimated budget.Credits) {
	w.t.Helper()
	w.wantHeld(used, used, estimated)
}

// wantHeld is wantSpend while a job holds more than its typical cost.
func (w *jobEnv) wantHeld(charged, reported, estimated budget.Credits) {
	w.t.Helper()
	sleep(2 * time.Second)
	cluster := w.Client().Admin()
	for name, key := range map[string]string{"spend": "a", "org": ""} {
		page, err := cluster.Usage(w.t.Context(), name, admin.UsageQuery{Metric: "microdollars"})
		status, statusErr := cluster.GetBudget(w.t.Context(), name, key)
		if err != nil || statusErr != nil {
			w.t.Fatal(err, statusErr)
		}
		got := [...]budget.Credits{status.Limits[0].Used, 0, 0}
		for _, row := range page.Rows {
			got[1], got[2] = got[1]+row.Used, got[2]+row.Estimated
		}
		if want := [...]budget.Credits{charged, reported, estimated}; got != want {
			w.t.Errorf("%s: charged, reported and estimated are %v, want %v", name, got, want)
		}
	}
}

func TestJobIsChargedItsResultsOnce(t *testing.T) {
	for _, status := range []string{"completed", "cancelled", "expired", "failed"} {
		withJobEnv(t, func(w *jobEnv) {
			g, other := w.process(), w.process()
			w.submit(g, cappedRequest, `{"model":"m"}`).want(w.t, 200)
			w.wantHeld(62_768, 2048, 2048)
			sleep(5 * time.Minute)
			w.finish(status, openAIResult+openAIResult+openAIErrors)
			sleep(3 * time.Second)
			w.wantSpend(1400, 0)
			w.call(g, "GET", "batches/b", "").want(w.t, 200, status)
			w.call(other, "GET", "batches/b", "").want(w.t, 200, status)
			w.wantSpend(1400, 0)
			w.mu.Lock()
			defer w.mu.Unlock()
			if r := w.reports; len(r) != 1 || r[0].Microdollars != 1400 || r[0].Usage.Input != 10 {
				w.t.Errorf("got the reports %+v, want one with the job's total", r)
			}
		})
	}
}

func TestJobOutlivesItsSubmitter(t *testing.T) {
	for path, method := range map[string]string{
		"batches/b": "GET", "batches": "GET", "batches/b/cancel": "POST",
	} {
		withJobEnv(t, func(w *jobEnv) {
			g := w.process()
			w.submit(g, cappedRequest).want(w.t, 200)
			_ = g.client.Close(w.t.Context())
			job := w.finish("completed", 503)
			w.bodies.Store("batches", `{"data":[`+job+`]}`)
			w.bodies.Store("batches/b/cancel", job)
			w.call(w.process(), method, path, "").want(w.t, 200)
			w.call(w.process(), method, path, "").want(w.t, 200)
			sleep(2 * time.Minute)
			w.bodies.Store(outputFile, openAIResult)
			sleep(3 * time.Second)
			w.wantSpend(700, 0)
		})
	}
}

// An unread job of a process that had ended cost its maximum.
func TestOrphanedJobCostsItsTypicalPrice(t *testing.T) {
	for _, killed := range []bool{true, false} {
		withJobEnv(t, func(w *jobEnv) {
			g := w.process()
			w.submit(g, cappedRequest).want(w.t, 200)
			sleep(time.Minute)
			w.wantHeld(30_000, 1024, 1024)
			if killed {
				g.client.Internal().SpendReporter().Abandon()
			}
			_ = g.client.Close(w.t.Context())
			w.outlastSilence()
			w.wantHeld(30_000, 1024, 1024) // the job may still run
			sleep(spend.JobTimeout)
			w.outlastSilence()
			w.finish("completed", openAIResult)
			for range 2 {
				w.call(w.process(), "GET", "batches/b", "").want(w.t, 200)
				sleep(2 * time.Second)
				page, err := w.Client().Admin().Usage(w.t.Context(), "spend", admin.UsageQuery{})
				if err != nil || len(page.Rows) != 1 || page.Rows[0].Used != 700 {
					w.t.Errorf("got %+v, %v, want 700 on the day of the submission", page.Rows, err)
				}
			}
		})
	}
}

// outlastSilence waits until a silent process has lost its headroom, which needs log entries.
func (w *jobEnv) outlastSilence() {
	for _, d := range []time.Duration{spend.SilenceTimeout, spend.HoldTTL + spend.RequestTimeout} {
		sleep(d)
		w.Put(budgetOf("unused", perDay("requests", budget.Credits(d))))
	}
}

// A killed process cost the maximum of each request in flight, and what it had reserved ahead.
func TestKilledProcessCostsTheTypicalPrice(t *testing.T) {
	withJobEnv(t, func(w *jobEnv) {
		g := w.process()
		team := g.keyed["spend"].For("a")
		for range 12 { // the later ones use a prefetched hold
			for _, limiter := range []internalapi.Accessor{team, g.limiters["org"]} {
				q := wallet.Request{Amount: 500, Typical: 7}
				if _, err := limiter.Internal().Wallet().Reserve(w.t.Context(), q); err != nil {
					w.t.Fatal(err)
				}
			}
			sleep(150 * time.Millisecond)
		}
		probe := wallet.Probe() // costs nothing
		if _, err := team.Internal().Wallet().Reserve(w.t.Context(), probe); err != nil {
			w.t.Fatal(err)
		}
		g.client.Internal().SpendReporter().Abandon()
		w.outlastSilence()
		w.wantSpend(84, 84)
	})
}

func TestInlineJobWithSeveralModels(t *testing.T) {
	withJobEnv(t, func(w *jobEnv) {
		g := w.process()
		w.call(g, "POST", "messages/batches", `{"requests":[{"params":`+cappedRequest+
			`},{"params":{"model":"large","max_tokens":100}}]}`).want(w.t, 200)
		w.wantHeld(31_000, 2024, 2024)
		_ = g.client.Close(w.t.Context())
		const line = `{"result":{"message":{"model":%q,"usage":{"output_tokens":7}}}}` + "\n"
		w.bodies.Store("messages/batches/b/results",
			fmt.Sprintf(line+line, "large-20260101", "m")+`{"result":{"type":"expired"}}`)
		w.call(w.process(), "GET", "messages/batches/b/results", "").want(w.t, 200, "expired")
		w.wantSpend(77, 0)
	})
}

func TestRejectedJobsCostNothing(t *testing.T) {
	withJobEnv(t, func(w *jobEnv) {
		g := w.process()
		w.submit(g, cappedRequest, `{"model":"new"}`).want(w.t, 400, "line 2", `"new" has no price`)
		w.submit(g, `{"model"`).want(w.t, 400, "line 1")
		for range 3 { // more than the queue holds
			w.submit(g, `{"model":"large","max_tokens":20000}`).want(w.t, 400, "$0.10")
		}
		w.call(g, "POST", "batches", `{"input_file_id":"missing"}`).want(w.t, 400, "404")
		w.bodies.Store("files/busy/content", 500)
		w.call(g, "POST", "batches", `{"input_file_id":"busy"}`).want(w.t, 503)
		for _, path := range []string{"models/m:batchGenerateContent", "model-invocation-job"} {
			w.bodies.Store(path, "{}")
			w.call(g, "POST", path, "{}").want(w.t, 400, "no price")
			w.call(w.process("paths"), "POST", path, "{}").want(w.t, 200)
		}
		g.Overshoot = metering.OvershootHard
		w.submit(g, `{"model":"m"}`).want(w.t, 400, "output cap")
		w.bodies.Store("batches", 422)
		w.submit(g, cappedRequest).want(w.t, 422)
		w.wantSpend(0, 0)
	})
}

func TestJobWaitsForTheMoneyOfAnother(t *testing.T) {
	withJobEnv(t, func(w *jobEnv) {
		g := w.process()
		w.submit(g, cappedRequest, cappedRequest).want(w.t, 200)
		w.bodies.Store("batches", `{"id":"second"}`)
		w.submit(g, cappedRequest, cappedRequest).want(w.t, 429, `budget "spend"`, "batch jobs")
		time.AfterFunc(10*time.Second, func() { w.finish("completed", openAIResult) })
		g.MaxWait = time.Minute
		w.submit(g, cappedRequest, cappedRequest).want(w.t, 200)
		w.wantHeld(60_700, 2748, 2048)
	})
}

func TestJobWithoutUsage(t *testing.T) {
	for _, tt := range []struct {
		name, path string
		body       any
		want       budget.Credits
	}{
		{"failed validation", "batches/b", `{"id":"b","status":"failed"}`, 0},
		{"deleted job", "batches/b", 404, 2048},
		{"deleted output", outputFile, 404, 1024},
		{"empty output", outputFile, "", 1024},
		{"no usage", outputFile, openAIResult + `{"response":{"body":{}}}`, 1724},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withJobEnv(t, func(w *jobEnv) {
				w.submit(w.process(), cappedRequest, cappedRequest).want(w.t, 200)
				w.finish("completed", "")
				w.bodies.Store(tt.path, tt.body)
				sleep(2 * time.Minute)
				w.wantSpend(tt.want, tt.want)
			})
		})
	}
}

func TestJobIsChargedForToolsThatResultsDoNotReport(t *testing.T) {
	withJobEnv(t, func(w *jobEnv) {
		w.submit(w.process(), `{"model":"m","web_search_options":{}}`).want(w.t, 200)
		w.finish("completed", openAIResult)
		sleep(3 * time.Second)
		w.wantSpend(1700, 0)
	})
}

func TestInterruptedJobSubmission(t *testing.T) {
	withJobEnv(t, func(w *jobEnv) {
		g := w.process()
		w.onSubmit = func(*http.Request) error { return io.ErrUnexpectedEOF }
		w.submit(g, cappedRequest).want(w.t, 0)
		w.wantSpend(1024, 1024)

		ctx, disconnect := context.WithCancel(w.as("spend/a", "org"))
		w.onSubmit = func(r *http.Request) error {
			disconnect()
			sleep(time.Second)
			return r.Context().Err()
		}
		g.do(g.request(ctx, "POST", "http://provider/v1/batches", w.upload(cappedRequest)))
		w.finish("completed", openAIResult)
		sleep(3 * time.Second)
		w.wantSpend(1724, 1024)
	})
}

func TestJobInAnOutage(t *testing.T) {
	for policy, status := range map[budget.Degraded]int{
		budget.DegradedOpen: 200, budget.DegradedClosed: 503,
	} {
		withJobEnv(t, func(w *jobEnv) {
			for _, b := range jobBudgets() {
				b.Degraded = policy
				w.Put(b)
			}
			g := w.process()
			g.MaxWait = time.Hour
			w.call(g, "GET", "batches/b", "")
			w.Stop()
			w.call(g, "GET", "batches/b", "")
			sleep(time.Minute)
			o := w.submit(g, cappedRequest)
			if o.want(w.t, status); o.took > time.Second {
				w.t.Errorf("%v: the submission took %s in a known outage", policy, o.took)
			}
			w.finish("completed", openAIResult)
			sleep(time.Minute)
			w.Start()
			sleep(3 * time.Second)
			w.wantSpend(map[int]budget.Credits{200: 700}[status], 0)
		})
	}
}

func TestBackgroundSpendIsSettledUnderTheRequestedModel(t *testing.T) {
	withJobEnv(t, func(w *jobEnv) {
		g := w.process()
		w.bodies.Store("responses", `{"id":"r","status":"queued"}`)
		w.call(g, "POST", "responses", `{"model":"m","background":true,"max_output_tokens":40000}`).
			want(w.t, 200)
		_ = g.client.Close(w.t.Context())
		w.wantHeld(80_000, 2048, 2048) // it runs on without its process
		w.bodies.Store("responses/r",
			`{"id":"r","model":"behind-an-alias","status":"completed","usage":{"output_tokens":7}}`)
		for range 2 {
			w.call(w.process(), "GET", "responses/r", "").want(w.t, 200)
			w.wantSpend(14, 0)
		}
	})
}

// A job without caps took three quarters of what was left, and could cost any amount.
func TestAJobReservesTheMaximumOfAllItsRequests(t *testing.T) {
	withJobEnv(t, func(w *jobEnv) {
		g := w.process()
		w.submit(g, slices.Repeat([]string{cappedRequest}, 10)...).want(w.t, 400, "optimistic")
		w.submit(g, slices.Repeat([]string{`{"model":"m"}`}, 4)...).want(w.t, 400, "max_tokens")
		w.submit(g, slices.Repeat([]string{`{"model":"m"}`}, 3)...).want(w.t, 200)
		w.wantHeld(3*32_768, 3072, 3072)
		// A request does not wait for a job, which can last a day.
		w.bodies.Store("responses", `{"usage":{"output_tokens":1}}`)
		o := w.call(g, "POST", "responses", `{"model":"m","max_output_tokens":12500}`)
		if o.want(w.t, 200); o.header.Get(metering.OutputCapHeader) != "848" {
			w.t.Errorf("got the headers %v, want a cap of 848", o.header)
		}
	})
}

func TestOnlyAJobNeedsALimitThatCoversItsMaximumInput(t *testing.T) {
	request := func(tokens int) string {
		return `{"model":"reader","max_tokens":1000,"messages":[{"content":"` +
			strings.Repeat("the ", tokens) + `"}]}`
	}
	for tokens, status := range map[int]int{90_000: 200, 110_000: 400} {
		withJobEnv(t, func(w *jobEnv) {
			g := w.process()
			w.bodies.Store("chat/completions", `{"error":{}}`) // which is free
			w.call(g, "POST", "chat/completions", request(tokens)).want(w.t, status)
			sleep(time.Second)
			w.submit(g, request(tokens)).want(w.t, 400)
		})
	}
}

func TestAJobMustPayForTheBoundOfItsDocuments(t *testing.T) {
	withJobEnv(t, func(w *jobEnv) {
		request := `{"model":"small-reader","max_tokens":9,` +
			`"messages":[{"content":[{"file":{"file_data":"AAAA"}}]}]}`
		w.submit(w.process(), request, request).want(w.t, 400, "optimistic")
		w.submit(w.process(), request).want(w.t, 200)
	})
}

func TestJobAtTheStandardPriceLogsOneWarning(t *testing.T) {
	withJobEnv(t, func(w *jobEnv) {
		var log strings.Builder
		g := w.process()
		g.Logger = slog.New(slog.NewTextHandler(&log, nil))
		w.submit(g, `{"model":"standard-only","max_tokens":1000}`).want(w.t, 200)
		w.finish("completed", openAIResult+openAIResult)
		sleep(3 * time.Second)
		w.wantSpend(2800, 2800)
		if strings.Count(log.String(), "tiers.batch") != 1 {
			w.t.Errorf("got the log %q, want one warning about tiers.batch", log.String())
		}
	})
}

// A process that had not seen the request charged the results of Google's search as input.
func TestSearchResultsOfABackgroundInteractionAreFree(t *testing.T) {
	for tool, want := range map[string]budget.Credits{"google_search": 100, "url_context": 5100} {
		withJobEnv(t, func(w *jobEnv) {
			g := w.process()
			w.bodies.Store("interactions", `{"id":"i","status":"in_progress"}`)
			w.call(g, "POST", "interactions",
				`{"model":"reader","background":true,"tools":[{"type":"`+tool+`"}]}`).want(w.t, 200)
			_ = g.client.Close(w.t.Context())
			w.bodies.Store("interactions/i", `{"id":"i","status":"completed",
				"usage":{"total_input_tokens":100,"total_tool_use_tokens":5000}}`)
			w.call(w.process(), "GET", "interactions/i", "").want(w.t, 200)
			w.wantSpend(want, 0)
		})
	}
}
