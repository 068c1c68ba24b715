package gateway

import (
	"encoding/json"
	"net/http"
	"sync/atomic"

	"github.com/leased-io/leased/client/llm/dialect"
)

// ownPaths is where the gateway answers itself.
const ownPaths = "/-/leased/"

// counts are what the gateway counts.
type counts struct {
	calls               [dialect.Session + 1]atomic.Int64
	open, refused, left atomic.Int64
	nameless, repeated  atomic.Int64
}

// Status has a gateway's current load and cumulative counters.
type Status struct {
	Open    int64 `json:"open"`    // requests waiting or in progress
	Waiting int64 `json:"waiting"` // requests waiting for capacity
	// Calls counts requests by how they are charged: see dialect.Class.
	Calls   map[string]int64 `json:"calls"`
	Refused int64            `json:"refused"` // rejected by the gateway, not by the provider
	Left    int64            `json:"left"`    // abandoned by the caller before the response
	// Nameless counts requests without an account value, which are charged to "unknown".
	Nameless int64 `json:"nameless"`
	// Repeated counts requests that SDKs marked as retries.
	Repeated int64 `json:"repeated"`
	// Draining is the number of responses that are read for their usage after their caller has left.
	Draining int64 `json:"draining"`
}

// Status returns the gateway's counters.
func (g *Gateway) Status() Status {
	s := Status{
		Open: g.counts.open.Load(), Waiting: g.admission.Waiting(), Calls: map[string]int64{},
		Refused: g.counts.refused.Load(), Left: g.counts.left.Load(),
		Nameless: g.counts.nameless.Load(), Repeated: g.counts.repeated.Load(),
		Draining: int64(g.drainer.Len()), // after Open, so that no request is missing from both
	}
	for class := range g.counts.calls {
		s.Calls[dialect.Class(class).String()] = g.counts.calls[class].Load()
	}
	return s
}

// own answers a request to the gateway itself.
func (g *Gateway) own(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case ownPaths + "ready":
		g.serveReady(w, r)
	case ownPaths + "live":
		_, _ = w.Write([]byte("live\n"))
	case ownPaths + "status":
		g.serveStatus(w, r)
	case ownPaths + "spend":
		g.serveSpend(w, r)
	default:
		http.Error(w, "not found: the gateway serves "+ownPaths+"ready, "+ownPaths+"live, "+
			ownPaths+"status and "+ownPaths+"spend", http.StatusNotFound)
	}
}

// serveStatus responds with the counters. Like the API, it needs a virtual key if there are any.
func (g *Gateway) serveStatus(w http.ResponseWriter, r *http.Request) {
	if g.keys != nil {
		if _, denial := authenticate(r, g.keys); denial != nil {
			c := &caller{gateway: g, routing: g.routing.Load()}
			c.call.Format = dialect.OpenAI // of errors
			c.refuse(w, r, *denial)
			return
		}
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(g.Status()) // the caller may be gone
}
