package gateway

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/metering"
	"github.com/leased-io/leased/gateway/internal/objects"
	"github.com/leased-io/leased/gateway/internal/virtualkey"
	"github.com/leased-io/leased/internal/browserguard"
)

// Gateway is an http.Handler that forwards each LLM API request to a deployment once all of its
// budgets admit it. It is safe for concurrent use.
type Gateway struct {
	routing   atomic.Pointer[routing]
	reloading sync.Mutex // serializes Reload

	log       *slog.Logger
	client    *client.Client // may be nil
	admission *admission.Service
	keys      *virtualkey.Store // nil without virtual keys
	proxyLog  *log.Logger       // for callers that disconnected
	buffers   *buffers
	bases     map[string]*http.Transport // by URL scheme
	workers   workers
	drainer   metering.Drainer
	bodies    bodies
	owners    *objects.Index                   // nil without virtual keys
	affinity  *lru.Cache[uint64, objects.Home] // by dialect.Request.Conversation
	counts    counts
	telemetry telemetry
	watch     spendWatch
	health    clusterHealth
	keyless   atomic.Bool // a request had no key, and that was logged

	stopping atomic.Bool
}

var _ http.Handler = (*Gateway)(nil)

// New is Open without a context. A gateway with only a Limiter or Keyed needs no Close. The caller
// must close that limiter after the last request has finished.
func New(c Config) (*Gateway, error) { return Open(context.Background(), c) }

// Open returns a gateway, which the caller must close. It reads the budgets that Limits and
// Deployments name from the cluster; ctx bounds only that. A budget that is missing gives
// client.ErrUnknownBudget, and one that no request could be charged to gives ErrBudgetMismatch.
func Open(ctx context.Context, c Config) (*Gateway, error) {
	if err := c.Validate(); err != nil {
		return nil, fmt.Errorf("gateway: %w", err)
	}
	g := &Gateway{
		log: c.Logger, client: c.Client, workers: newWorkers(),
		bodies: bodies{one: c.MaxBody, all: c.MaxBodies}, buffers: newBuffers(),
		bases: map[string]*http.Transport{
			"http": newBase(&url.URL{Scheme: "http"}), "https": newBase(&url.URL{Scheme: "https"}),
		},
	}
	if g.log == nil {
		g.log = slog.New(slog.DiscardHandler)
	}
	g.affinity, _ = lru.New[uint64, objects.Home](maxConversations) // the size is valid
	g.watch = g.newSpendWatch()
	g.telemetry = newTelemetry(g, c)
	var err error
	if g.admission, err = admission.New(admission.DefaultConfig(c.Client)); err != nil {
		return nil, fmt.Errorf("gateway: %w", err)
	}
	g.proxyLog = log.New(proxyLogWriter{g.log}, "", 0)
	rt, err := g.newRouting(ctx, c, nil)
	if err == nil && c.VirtualKeys {
		g.keys = virtualkey.NewStore(c.Client.Admin(), g.log)
		g.workers.start(func(ctx context.Context) { _ = g.keys.Run(ctx) }) // it logs its errors
		g.owners = objects.NewIndex(c.Client.Admin(), g.log)
		g.workers.start(g.owners.Run)
	}
	if err == nil {
		g.routing.Store(rt)
		g.startSpendAlerts()
		err = g.telemetry.register(c.Registerer)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("gateway: %w", err), g.Close(ctx))
	}
	return g, nil
}

// Reload replaces the configuration for new requests; requests in flight keep the old one. It has
// the errors of Open, and changes nothing if it fails. Client, Limiter, Keyed, VirtualKeys, MaxBody
// and MaxBodies must not change, and Logger, AccessLog and Registerer are ignored.
func (g *Gateway) Reload(ctx context.Context, c Config) error {
	if err := c.Validate(); err != nil {
		return fmt.Errorf("gateway: %w", err)
	}
	g.reloading.Lock()
	defer g.reloading.Unlock()
	old := g.routing.Load()
	if c.Client != old.Client || c.Limiter != old.Limiter || c.Keyed != old.Keyed ||
		c.VirtualKeys != old.VirtualKeys || c.MaxBody != old.MaxBody || c.MaxBodies != old.MaxBodies {
		return errors.New("gateway: Client, Limiter, Keyed, VirtualKeys, MaxBody and MaxBodies " +
			"cannot be reloaded")
	}
	rt, err := g.newRouting(ctx, c, old)
	if err != nil {
		return fmt.Errorf("gateway: %w", err)
	}
	g.routing.Store(rt)
	g.startSpendAlerts()
	return nil
}

// Stop makes the gateway report that it is not ready, so that load balancers route requests
// elsewhere. New and in-flight requests are still served, but each WebSocket is closed after its
// current response.
func (g *Gateway) Stop() {
	g.stopping.Store(true)
	g.drainer.Stop()
}

// closeDrainTimeout is enough for the usage of a finished stream to arrive.
const closeDrainTimeout = 5 * time.Second

// Close stops the gateway's goroutines and closes the limiters that it has opened, which returns
// their unused credits. Call it after the last request has finished.
//
// It first waits for the responses that Status.Draining counts, for at most 5 seconds or half of
// the time that ctx allows, and then settles the rest with estimates.
func (g *Gateway) Close(ctx context.Context) error {
	wait := closeDrainTimeout
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/2) // the cluster has yet to learn the usage
	}
	draining, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	g.drainer.Close(draining)
	g.workers.stop()
	for _, base := range g.bases {
		base.CloseIdleConnections()
	}
	return g.admission.Close(ctx)
}

// ServeHTTP serves one request.
func (g *Gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if strings.HasPrefix(r.URL.Path, ownPaths) {
		g.own(w, r)
		return
	}
	g.telemetry.serve(w, r, g.serve)
}

// serve serves an API request. rec is nil if telemetry is disabled.
func (g *Gateway) serve(w http.ResponseWriter, r *http.Request, rec *record) {
	if !strings.EqualFold(r.Header.Get("Upgrade"), "websocket") {
		r.Header.Del("Upgrade") // Java offers HTTP/2 this way, and accepts HTTP/1.1
	}
	c := g.newCaller(r, rec)
	defer c.end()
	defer rec.describe(c)
	if g.stopping.Load() && c.call.Class != dialect.Session {
		w.Header().Set("Connection", "close") // the caller's next request goes elsewhere
	}
	defer g.counts.open.Add(-1)
	if n := g.counts.open.Add(1); n > int64(c.routing.MaxOpen) {
		c.refuse(w, r, dialect.Denial{Reason: dialect.Unavailable,
			Message: fmt.Sprintf("the gateway has reached its maximum of %d "+
				"concurrent requests", c.routing.MaxOpen)})
		return
	}
	g.counts.calls[c.call.Class].Add(1)
	original := r
	r = r.WithContext(r.Context()) // a copy, so that the access log has the caller's object IDs
	if denial := g.prepare(r, c); denial != nil {
		c.refuse(w, r, *denial)
		return
	}
	if c.body != nil {
		// Each attempt sets its own body.
		r.Body, r.ContentLength, r.TransferEncoding = http.NoBody, 0, nil
	} else if r.Body != nil {
		// Otherwise Go's server closes the body when the response begins. Go's client reads the body
		// once more after its end, and aborts the response if that fails.
		_ = http.NewResponseController(w).EnableFullDuplex() // HTTP/2 always has it
		r.Body = &upload{body: r.Body}
		if len(r.TransferEncoding) > 0 {
			defer finishChunkedBody(w, original.Body) // Close would wait for another 256 KiB
		} else {
			// The server would abort an unfinished read, which cancels the connection's next requests.
			defer original.Body.Close()
		}
	}
	if !r.ProtoAtLeast(1, 1) {
		defer breakOff(w)
	}
	if c.key != nil && c.call.Class == dialect.Session {
		ctx, stop := untilRevoked(r, g.keys)
		defer stop()
		r = r.WithContext(ctx)
	}
	c.forward(w, r)
}

// prepare authenticates a request, reads its body and selects its deployments. It returns a denial
// if the request may not pass, whatever capacity the budgets have.
func (g *Gateway) prepare(r *http.Request, c *caller) (denial *dialect.Denial) {
	if g.keys != nil {
		if c.key, denial = authenticate(r, g.keys); denial != nil {
			return denial
		}
	} else if c.routing.addsCredentials {
		if err := browserguard.Origins(c.routing.AllowedOrigins).Check(r); err != nil {
			return &dialect.Denial{Reason: dialect.Forbidden, Message: err.Error()}
		}
	}
	if denial = c.checkRequest(r); denial != nil {
		return denial
	}
	if !c.identify(r) {
		g.counts.nameless.Add(1)
	}
	if tries := r.Header.Get("X-Stainless-Retry-Count"); tries != "" && tries != "0" {
		g.counts.repeated.Add(1)
	}
	var route objects.Route
	if c.key != nil {
		route = c.objectRoute(r)
		c.scope = c.newScope(r, route)
	}
	if c.call.Class == dialect.Metered || c.call.Class == dialect.Counting {
		if c.body, denial = g.bodies.read(r); denial != nil {
			return denial
		}
		if denial = c.parseBody(r.Header); denial != nil {
			return denial
		}
	}
	if c.key != nil {
		if denial = authorize(c.key, r, route.Access, c.model); denial != nil {
			return denial
		}
		if c.body != nil {
			if denial = c.authorizeBody(); denial != nil {
				return denial
			}
		}
		if denial = c.decryptRequest(r); denial != nil {
			return denial
		}
	}
	if c.candidates, denial = c.routing.candidates(r, c); denial != nil {
		return denial
	}
	if c.candidates[0].ForwardKey && strings.HasPrefix(r.Header.Get("Authorization"), "AWS4-") {
		return &dialect.Denial{Reason: dialect.Unauthorized, Message: "the request is signed for the " +
			"gateway's address, which Bedrock rejects: use a Bedrock API key, or configure the gateway to " +
			"sign requests"}
	}
	return nil
}
