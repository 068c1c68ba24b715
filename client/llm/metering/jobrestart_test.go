package metering_test

import (
	"testing"
	"time"
)

// After a restart, a finished job kept its reservation until a caller read it.
func TestHeldMoneyRefreshesJobs(t *testing.T) {
	for _, path := range []string{"batches", "responses"} {
		withJobEnv(t, func(w *jobEnv) {
			g := w.process()
			w.submit(g, cappedRequest, cappedRequest).want(w.t, 200)
			_ = g.client.Close(w.t.Context())
			time.AfterFunc(15*time.Second, func() {
				w.bodies.Store("batches", `{"id":"next","data":[`+w.finish("completed", openAIResult)+`]}`)
			})
			g = w.process()
			g.MaxWait, g.Poller = time.Minute, w
			if path == "batches" {
				w.submit(g, cappedRequest, cappedRequest).want(w.t, 200)
				w.wantHeld(60_700, 2748, 2048)
				return
			}
			w.bodies.Store(path, `{"usage":{"output_tokens":1}}`)
			w.call(g, "POST", path, `{"model":"m","max_output_tokens":30000}`).want(w.t, 200)
			w.wantSpend(702, 0)
		})
	}
}

// After a restart, a background response kept its reservation until a caller read it.
func TestShutdownKeepsTheTypicalCostOfBackgroundResponses(t *testing.T) {
	withJobEnv(t, func(w *jobEnv) {
		g := w.process()
		w.submit(g, cappedRequest).want(w.t, 200)
		w.bodies.Store("responses", `{"id":"r","status":"queued"}`)
		w.bodies.Store("responses/r", `{"id":"r","status":"queued"}`)
		w.call(g, "POST", "responses", `{"model":"m","background":true,"max_output_tokens":30000}`).
			want(w.t, 200)
		w.wantHeld(90_000, 3072, 3072)
		_ = g.client.Close(w.t.Context())
		w.wantHeld(32_048, 3072, 3072)
		w.outlastSilence()
		w.bodies.Store("responses/r", `{"id":"r","status":"completed","usage":{"output_tokens":7}}`)
		w.call(w.process(), "GET", "responses/r", "").want(w.t, 200)
		w.wantHeld(30_014, 1038, 1024)
	})
}
