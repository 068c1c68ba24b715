package gateway

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httputil"
	"strings"
	"sync/atomic"

	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/admission"
)

// Gateway is an http.Handler that forwards each LLM API request once the budget admits it. It is
// safe for concurrent use.
type Gateway struct {
	config    Config
	log       *slog.Logger
	proxy     *httputil.ReverseProxy
	transport *llm.Transport
	admission *admission.Service
	budget    string
	template  budget.Template // of Each
	bodies    bodies
	counts    counts
	stopping  atomic.Bool
	keyless   atomic.Bool // a call had no key, and the operator knows
}

var _ http.Handler = (*Gateway)(nil)

// New returns a gateway. The caller must close the limiter after the last request has finished.
func New(c Config) (*Gateway, error) {
	if err := c.Validate(); err != nil {
		return nil, fmt.Errorf("gateway: %w", err)
	}
	if c.Key != "" {
		c.CurrentKey = func() string { return c.Key }
	}
	g := &Gateway{config: c, log: c.Logger, template: c.Each.Template(),
		bodies: bodies{one: c.MaxBody, all: c.MaxBodies}}
	if g.log == nil {
		g.log = slog.New(slog.DiscardHandler)
	}
	if c.Base == nil {
		c.Base = newBase(c.Upstream)
	}
	if c.AWS != nil {
		c.Base = signing{c.Base, c.AWS, c.MaxBody}
	}
	var err error
	if g.admission, err = admission.New(admission.DefaultConfig(c.Client)); err != nil {
		return nil, fmt.Errorf("gateway: %w", err)
	}
	if c.Keyed != nil {
		g.budget = c.Keyed.Status().Budget
		g.admission.AttachKeyed(c.Keyed)
	} else {
		g.budget = c.Limiter.Status().Budget
		g.admission.Attach(c.Limiter)
	}
	g.transport = &llm.Transport{
		LimiterFor: g.limiterFor, Provider: c.Provider, Base: c.Base, Logger: g.log, MaxWait: c.MaxWait,
	}
	if c.Client != nil {
		g.transport.Admin = c.Client.Admin()
	}
	g.proxy = &httputil.ReverseProxy{
		Rewrite: g.rewrite, ModifyResponse: g.answered, ErrorHandler: g.failed,
		Transport: g.transport, BufferPool: newBuffers(),
		ErrorLog: slog.NewLogLogger(g.log.Handler(), slog.LevelDebug), // callers that left
	}
	return g, nil
}

// Stop makes the gateway report that it is not ready, so that load balancers route requests
// elsewhere. New and in-flight requests are still served, but each WebSocket is closed after its
// current response.
func (g *Gateway) Stop() {
	g.stopping.Store(true)
	g.transport.EndSessions()
}

// ServeHTTP serves one request.
func (g *Gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if strings.HasPrefix(r.URL.Path, ownPaths) {
		g.own(w, r)
		return
	}
	if !strings.EqualFold(r.Header.Get("Upgrade"), "websocket") {
		r.Header.Del("Upgrade") // Java offers HTTP/2 so, and takes no for an answer
	}
	call := g.config.Provider.Call(r)
	if g.stopping.Load() && call.Class != dialect.Session {
		w.Header().Set("Connection", "close") // the caller's next call goes elsewhere
	}
	if n := g.counts.open.Add(1); n > int64(g.config.MaxOpen) {
		g.counts.open.Add(-1)
		g.refuse(w, r, call.Format, dialect.Denial{Reason: dialect.Unavailable,
			Message: fmt.Sprintf("the gateway has reached its maximum of %d "+
				"concurrent requests", g.config.MaxOpen)})
		return
	}
	defer g.counts.open.Add(-1)
	g.counts.calls[call.Class].Add(1)
	if denial := g.notAllowed(r, call); denial != nil {
		g.refuse(w, r, call.Format, *denial)
		return
	}
	c, denial := g.identify(r, call)
	if denial != nil {
		g.refuse(w, r, call.Format, *denial)
		return
	}
	if tries := r.Header.Get("X-Stainless-Retry-Count"); tries != "" && tries != "0" {
		g.counts.repeated.Add(1)
	}
	if call.Class == dialect.Metered || call.Class == dialect.Counting {
		body, denial := g.bodies.read(r)
		if denial != nil {
			g.refuse(w, r, call.Format, *denial)
			return
		}
		defer body.drop()
		c.body, r = body, body.request(r)
	} else if r.Body != nil {
		// Otherwise Go's server closes the body once the answer begins. To its client, which looks
		// once more whether there is nothing behind the end, that is an error, for which it cuts the
		// answer off.
		_ = http.NewResponseController(w).EnableFullDuplex() // HTTP/2 has it always
		defer r.Body.Close()
	}
	if !r.ProtoAtLeast(1, 1) {
		defer breakOff(w)
	}
	ctx := llm.WithMaxWait(context.WithValue(r.Context(), callerKey{}, c), c.wait)
	g.proxy.ServeHTTP(w, r.WithContext(ctx))
}

// notAllowed returns why a call may not pass, whatever the budget says.
func (g *Gateway) notAllowed(r *http.Request, call dialect.Call) *dialect.Denial {
	wait := r.Header.Get(WaitHeader)
	_, isWait := askedWait(wait)
	switch {
	case wait != "" && !isWait:
		return &dialect.Denial{Reason: dialect.Malformed, Message: fmt.Sprintf("%s is %.100q: must be "+
			"a duration such as 10s, or a number of seconds", WaitHeader, wait)}
	case call.Class == dialect.Unknown && !g.config.PassUnknown:
		return &dialect.Denial{Reason: dialect.NotFound, Message: fmt.Sprintf("%s %.200q: the cost of "+
			"this API path is unknown, so the gateway forwards it only with --pass-unknown",
			r.Method, r.URL.Path)}
	case g.config.CurrentKey == nil && g.config.AWS == nil &&
		strings.HasPrefix(r.Header.Get("Authorization"), "AWS4-"):
		return &dialect.Denial{Reason: dialect.Unauthorized, Message: "the request is signed for the " +
			"gateway's address, which Bedrock rejects: use a Bedrock API key, or configure the gateway to " +
			"sign requests"}
	}
	return nil
}

// refuse says a denial of the gateway's own.
func (g *Gateway) refuse(
	w http.ResponseWriter, r *http.Request, f dialect.Format, d dialect.Denial,
) {
	g.counts.refused.Add(1)
	status, header, body := f.Refuse(d)
	for name, values := range header {
		w.Header()[name] = values
	}
	letRead(w.Header(), r)
	w.WriteHeader(status)
	_, _ = w.Write(body) // the caller may be gone
}
