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
	calls                        [dialect.Session + 1]atomic.Int64
	open, waiting, refused, left atomic.Int64
	nameless, repeated           atomic.Int64
}

// Status is what a gateway has to do, and has done.
type Status struct {
	Open    int64 `json:"open"`    // calls: waiting, or being answered
	Waiting int64 `json:"waiting"` // for their turn
	// Calls counts them by how they are charged: see dialect.Class.
	Calls   map[string]int64 `json:"calls"`
	Refused int64            `json:"refused"` // by the gateway itself, and not by the provider
	Left    int64            `json:"left"`    // whose caller did not wait for an answer
	// Nameless calls do not say whose they are, and share the account "unknown".
	Nameless int64 `json:"nameless"`
	// Repeated calls are further tries of SDKs, as these say.
	Repeated int64 `json:"repeated"`
}

// Status returns what the gateway counts.
func (g *Gateway) Status() Status {
	s := Status{
		Open: g.counts.open.Load(), Waiting: g.counts.waiting.Load(), Calls: map[string]int64{},
		Refused: g.counts.refused.Load(), Left: g.counts.left.Load(),
		Nameless: g.counts.nameless.Load(), Repeated: g.counts.repeated.Load(),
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
		if g.stopping.Load() {
			http.Error(w, "stopping", http.StatusServiceUnavailable)
			return
		}
		_, _ = w.Write([]byte("ready\n"))
	case ownPaths + "status":
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(g.Status())
	default:
		http.Error(w, "not found: the "+
			"gateway serves "+ownPaths+"ready and "+ownPaths+"status", http.StatusNotFound)
	}
}
