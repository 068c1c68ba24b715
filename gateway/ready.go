package gateway

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
)

const (
	// readyGrace is how long the cluster counts as reachable after it has responded. It outlasts a
	// leader election, which would otherwise take all gateways out of their load balancer at once.
	readyGrace = 5 * time.Second
	// readyInterval is the minimum time between two checks, however often the gateway is probed.
	readyInterval = time.Second
	// readyWait is how long a probe waits for a check. Kubernetes gives a probe one second.
	readyWait = 800 * time.Millisecond
)

// The reasons why a gateway is not ready.
var (
	errStopping           = errors.New("stopping")
	errClusterUnavailable = errors.New("the cluster is unavailable")
	errNotAllowed         = errors.New("the gateway's token, permissions or certificates do not work")
	errNoKeys             = errors.New("the virtual keys are not loaded")
)

// Ready returns nil if the gateway should get traffic, and otherwise the reason: it is stopping,
// its cluster has not responded for five seconds and it can serve no regional budget, the cluster
// rejects its credentials, or it lacks the virtual keys. It blocks for less than a second.
func (g *Gateway) Ready(ctx context.Context) error {
	if g.stopping.Load() {
		return errStopping
	}
	err := g.health.verify(ctx, g.ping)
	if err != nil && (errors.Is(err, errNotAllowed) || !g.admission.ServesAlone()) {
		return err
	}
	if g.keys != nil && !g.keys.Ready() {
		return errNoKeys
	}
	return nil
}

// ping reads one of the gateway's budgets from the leader. A deleted budget fails only the requests
// that use it.
func (g *Gateway) ping(ctx context.Context) error {
	name := g.routing.Load().anyBudget()
	if name == "" {
		return nil
	}
	_, err := g.client.Admin().GetBudget(ctx, name, "")
	if errors.Is(err, client.ErrUnknownBudget) {
		return nil
	}
	return err
}

// anyBudget returns a budget that the gateway uses, or "" if it uses none.
func (rt *routing) anyBudget() string {
	if limits := rt.allLimits(); len(limits) > 0 {
		return limits[0].Budget
	}
	return ""
}

// serveReady serves the readiness probe. Anyone can call it, so it omits the cause of an outage,
// which names nodes and budgets.
func (g *Gateway) serveReady(w http.ResponseWriter, r *http.Request) {
	err := g.Ready(r.Context())
	for _, reason := range []error{errClusterUnavailable, errNotAllowed} {
		if errors.Is(err, reason) {
			err = reason
		}
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, "ready")
}

// clusterHealth finds out on demand whether the cluster responds. The zero value is ready to use.
type clusterHealth struct {
	checks singleflight.Group

	mu          sync.Mutex
	checkedAt   time.Time // when the last check ended
	respondedAt time.Time // when the last successful one ended
	err         error     // of the last check
}

// verify returns nil if ping has succeeded within readyGrace. It blocks for at most readyWait; a
// ping may go on for readyGrace, since it may have to try several nodes.
func (h *clusterHealth) verify(ctx context.Context, ping func(context.Context) error) error {
	h.mu.Lock()
	due := time.Since(h.checkedAt) >= readyInterval
	h.mu.Unlock()
	if due {
		select {
		case <-h.checks.DoChan("", func() (any, error) { h.check(ctx, ping); return nil, nil }):
		case <-time.After(readyWait):
		case <-ctx.Done():
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	switch outcome, _ := admission.Classify(h.err); {
	case outcome == admission.Forbidden:
		return fmt.Errorf("%w: %w", errNotAllowed, h.err)
	case time.Since(h.respondedAt) <= readyGrace:
		return nil
	case h.err != nil:
		return fmt.Errorf("%w: %w", errClusterUnavailable, h.err)
	}
	return errClusterUnavailable
}

func (h *clusterHealth) check(ctx context.Context, ping func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), readyGrace)
	defer cancel()
	err := ping(ctx)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.checkedAt, h.err = time.Now(), err; err == nil {
		h.respondedAt = h.checkedAt
	}
}
