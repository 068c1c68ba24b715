package metering_test

import (
	"strings"
	"testing"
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
