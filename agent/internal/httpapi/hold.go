package httpapi

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"time"

	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/ratelimithttp"
)

// HeartbeatInterval is the time between the empty lines of a held response.
const HeartbeatInterval = 5 * time.Second

// serveHeld writes a decision as the first line of a response that stays open for as long as its
// slots are held. Empty lines are heartbeats, and the last line says why the response has ended.
func serveHeld(w http.ResponseWriter, r *http.Request, s *admission.Service, d admission.Decision) {
	ratelimithttp.SetHeaders(w.Header(), &d)
	w.Header().Set("Content-Type", "application/x-ndjson")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Accel-Buffering", "no") // nginx would buffer the response

	// A holder that does not read the heartbeats blocks their writes, and must keep its slots. So the
	// writes have no deadline until Hold returns, and Hold runs beside them.
	response := http.NewResponseController(w)
	_ = response.SetWriteDeadline(time.Time{}) // it fails only for a writer without deadlines
	ctx, disconnect := context.WithCancel(r.Context())
	defer disconnect()
	ended := make(chan admission.Decision, 1)
	go func() {
		end := s.Hold(ctx, callerOf(r), d)
		extendWriteDeadline(w, 0)
		ended <- end
	}()

	heartbeat := time.NewTicker(HeartbeatInterval)
	defer heartbeat.Stop()
	for err := json.NewEncoder(w).Encode(resultOf(&d)); ; _, err = io.WriteString(w, "\n") {
		if err != nil || response.Flush() != nil {
			disconnect()
		}
		select {
		case <-heartbeat.C:
		case end := <-ended:
			_ = json.NewEncoder(w).Encode(resultOf(&end)) // the client may have gone
			return
		}
	}
}
