package metering_test

import (
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// A shutdown refunded the money of background responses, which ran on.
func TestShutdownKeepsTheMoneyOfBackgroundResponses(t *testing.T) {
	withJobEnv(t, func(w *jobEnv) {
		g := w.process()
		w.submit(g, cappedRequest).want(w.t, 200)
		w.bodies.Store("responses", `{"id":"r","status":"queued"}`)
		w.bodies.Store("responses/r", `{"id":"r","status":"queued"}`)
		w.call(g, "POST", "responses", `{"model":"m","background":true,"max_output_tokens":30000}`).
			want(w.t, 200)
		w.wantHeld(90_000, 3072, 3072)
		_ = g.client.Close(w.t.Context())
		w.outlastSilence()
		w.wantHeld(90_000, 3072, 3072)
		w.bodies.Store("responses/r", `{"id":"r","status":"completed","usage":{"output_tokens":7}}`)
		w.call(w.process(), "GET", "responses/r", "").want(w.t, 200)
		w.wantHeld(30_014, 1038, 1024)
	})
}

// A team that ran short of money made the gateway list the provider's batch jobs.
func TestShortOfMoneyListsNoJobs(t *testing.T) {
	withJobEnv(t, func(w *jobEnv) {
		first, g := w.process(), w.process()
		w.submit(first, cappedRequest, cappedRequest, cappedRequest).want(w.t, 200)
		_ = first.client.Close(w.t.Context())
		w.bodies.Store("batches", `{"data":[`+w.finish("completed", openAIResult)+`]}`)
		g.Poller = w
		w.call(g, "POST", "chat/completions", `{"model":"reader","messages":[{"content":"`+
			strings.Repeat("the ", 50_000)+`"}]}`).want(w.t, 429)
		w.wantHeld(90_000, 3072, 3072)
		w.call(g, "GET", "batches", "").want(w.t, 200)
		w.wantSpend(700, 0)
	})
}

// A running job was not recounted in a shared queue by another team, nor after a second restart.
func TestRunningJobIsRecountedAfterEachRestart(t *testing.T) {
	slots := limitOf(budget.KindSlots, "queued_kilotokens", 100, 5*time.Second)
	budgets := []budget.Budget{keyed(budgetOf("team", slots)), budgetOf("upstream", slots)}
	for _, team := range []string{"a", "b"} {
		inCluster(t, budgets, func(t *testing.T, c *cluster) {
			w := &jobEnv{cluster: c}
			submit := func(g *gateway, team string) outcome {
				g.Base, g.MaxWait = w, 0
				return g.do(g.request(c.as("team/"+team, "upstream"), "POST",
					"http://provider/v1/batches", `{"input_file_id":"in"}`))
			}
			w.bodies.Store("files/in", `{"bytes":240000}`) // 60 kilotokens
			w.bodies.Store("batches", `{"id":"job"}`)
			g := c.gateway("team/", "upstream")
			submit(g, "a").want(t, 200)
			w.bodies.Store("batches", `{"id":"next","data":[{"id":"job","status":"in_progress"}]}`)
			rejectedBy := map[string]string{"a": `budget "team"`, "b": `budget "upstream"`}[team]
			for range 3 {
				sleep(5 * time.Second)
				_ = g.client.Close(t.Context())
				sleep(20 * time.Second)
				g = c.gateway("team/", "upstream")
				submit(g, team).want(t, 429, rejectedBy)
			}
			w.bodies.Store("batches", `{"id":"next","data":[{"id":"job","status":"completed"}]}`)
			submit(c.gateway("team/", "upstream"), team).want(t, 200)
		})
	}
}
