package metering_test

import "testing"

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
