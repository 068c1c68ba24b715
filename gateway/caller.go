package gateway

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/gateway/internal/objects"
	"github.com/leased-io/leased/gateway/internal/virtualkey"
	"github.com/leased-io/leased/internal/accountkey"
	"github.com/leased-io/leased/internal/httpbody"
)

// headerPrefix begins the headers between callers and the gateway, which are never forwarded.
const headerPrefix = "X-Leased-"

// WaitHeader is the request header that sets the maximum wait for capacity, as a duration such as
// 10s or a number of seconds.
const WaitHeader = headerPrefix + "Max-Wait"

// caller is the gateway's state for one request.
type caller struct {
	gateway *Gateway
	record  *record // nil if telemetry is disabled
	routing *routing
	call    dialect.Call
	api     dialect.Format // selects the deployments
	address string         // at which the caller has reached the gateway
	wait    time.Duration  // for capacity, at most

	key    *virtualkey.Key   // nil without virtual keys
	labels map[string]string // of Config.Each
	// credentials are the caller's credential headers, and token is its API key. Only a deployment
	// with ForwardKey gets them.
	credentials http.Header
	token       string

	body    *body           // nil if the body is not buffered
	request dialect.Request // parsed from body
	model   string          // as the caller names it; empty if there is none

	scope     *objects.Scope // translates object IDs; nil without virtual keys
	misrouted bool           // a deployment could not read the request's conversation

	candidates []*deployment
	attempt    *attempt // the one whose response or error the caller gets
	onEnd      []func() // called when the request has ended
}

func (g *Gateway) newCaller(r *http.Request, rec *record) *caller {
	rt := g.routing.Load()
	c := &caller{gateway: g, record: rec, routing: rt, address: externalURL(r),
		wait: waitOf(r.Header, rt.MaxWait)}
	if c.call, c.api = rt.classify(r); c.call.Class == dialect.Free {
		if c.api != dialect.OpenAI {
			c.call.Format = c.api
		}
		return c // a * in its route is the ID of an object
	}
	c.model = c.call.Model
	return c
}

func (c *caller) end() {
	if c.body != nil {
		c.body.drop()
	}
	for _, f := range c.onEnd {
		f()
	}
}

// checkRequest validates the path and the gateway's own headers.
func (c *caller) checkRequest(r *http.Request) *dialect.Denial {
	wait := r.Header.Get(WaitHeader)
	_, isWait := parseWait(wait)
	switch {
	case wait != "" && !isWait:
		return &dialect.Denial{Reason: dialect.Malformed, Message: fmt.Sprintf("%s is %.100q: must be "+
			"a duration such as 10s, or a number of seconds", WaitHeader, wait)}
	case c.call.Class == dialect.Unknown && !c.routing.PassUnknown:
		return &dialect.Denial{Reason: dialect.NotFound, Message: fmt.Sprintf("%s %.200q: the cost of "+
			"this API path is unknown, so the gateway forwards it only with --pass-unknown, and never "+
			"for a virtual key",
			r.Method, r.URL.Path)}
	}
	return nil
}

// identify reads the labels of Config.Each, and reports whether the request has all of them.
func (c *caller) identify(r *http.Request) (complete bool) {
	c.labels, complete = c.routing.Each.labelsOf(r)
	return complete
}

// label returns the value of a label, or "" if the request has none. A header never overrides a
// label of the virtual key.
func (c *caller) label(name string, d *deployment, family string) string {
	source, configured := c.routing.Each.sourceOf(name)
	switch {
	case source.kind == fromModel, !configured && name == labelModel:
		return accountkey.Escape(cmp.Or(family, unknownValue))
	case !configured && name == labelDeployment:
		return d.Name
	case c.key != nil && (name == labelKey || source.kind == fromKey):
		return c.key.Name
	case c.key != nil && c.key.Labels[name] != "":
		return c.key.Labels[name]
	case source.kind == fromKey && d.ForwardKey, !configured && name == labelKey:
		return cmp.Or(accountkey.APIKey(c.tokenFor(d)), c.labels[name])
	}
	return c.labels[name]
}

// tokenFor returns the API key that identifies the caller. Of several keys, it is the one that the
// deployment gets, because the provider verifies no other.
func (c *caller) tokenFor(d *deployment) string {
	if name, value := c.forwardedHeader(d); name != "" {
		return dialect.TakeKey(http.Header{"Authorization": {value}}, &url.URL{})
	}
	return c.token
}

// forwardedHeader returns the one credential header of the caller that a deployment gets. The name
// is empty if there is none.
func (c *caller) forwardedHeader(d *deployment) (name, value string) {
	if !d.ForwardKey {
		return "", ""
	}
	for _, name := range [...]string{d.Provider.Key.Header, "Authorization"} {
		if value := c.credentials.Get(name); value != "" {
			return name, value
		}
	}
	return "", ""
}

// parseBody reads a buffered request, and decrypts its object IDs.
func (c *caller) parseBody(header http.Header) *dialect.Denial {
	if err := objects.CheckEncoding(header); err != nil {
		return &dialect.Denial{Reason: dialect.Malformed, Message: err.Error()}
	}
	if c.scope == nil {
		c.request, _ = c.call.ReadRequest(bytes.NewReader(c.body.data)) // it is in memory
	} else {
		if httpbody.IsForm(header) {
			c.body.data = c.scope.DecryptForm(header, c.body.data)
		}
		c.request = c.scope.ReadRequest(c.body.data)
	}
	if denial := c.request.Validate(); denial != nil && !objects.IsOpaque(header, c.body.data) {
		return denial
	}
	c.model = c.request.Model
	if _, name, found := strings.Cut(c.model, "models/"); found && c.api == dialect.Gemini {
		c.model = name // bodies have the resource name
	}
	return nil
}

// checkSessionModel returns a denial unless a WebSocket to a deployment may use a model.
func (c *caller) checkSessionModel(d *deployment, model string) *dialect.Denial {
	switch {
	case c.key != nil && !c.key.AllowsModel(model):
		return &dialect.Denial{Reason: dialect.Forbidden,
			Message: fmt.Sprintf("virtual key %q may not use model %.200q", c.key.Name, model)}
	case !c.routing.routeFor(model).includes(d):
		return &dialect.Denial{Reason: dialect.NotFound, Message: fmt.Sprintf("model %.200q has no "+
			"route to deployment %q: name the model in the URL, as ?model=", model, d.Name)}
	}
	return nil
}

// timeoutHeaders carry an SDK's response timeout in seconds. The Python SDKs send the second one.
var timeoutHeaders = [...]string{
	"X-Stainless-Timeout", "X-Stainless-Read-Timeout", "X-Server-Timeout",
}

// waitOf returns how long a request may wait for capacity: at most its WaitHeader, and half of its
// SDK's timeout. A request that is admitted later would time out, be charged, and be retried.
func waitOf(h http.Header, limit time.Duration) time.Duration {
	if asked, ok := parseWait(h.Get(WaitHeader)); ok {
		limit = min(limit, asked)
	}
	for _, name := range timeoutHeaders {
		if seconds, ok := parseSeconds(h.Get(name)); ok {
			limit = min(limit, seconds/2)
		}
	}
	return limit
}

// parseWait parses a WaitHeader.
func parseWait(text string) (time.Duration, bool) {
	if asked, err := time.ParseDuration(text); err == nil {
		return max(asked, 0), true
	}
	return parseSeconds(text)
}

func parseSeconds(text string) (time.Duration, bool) {
	n, err := strconv.ParseFloat(text, 64)
	if err != nil || !(n >= 0) || n > 1e6 {
		return 0, false
	}
	return time.Duration(n * float64(time.Second)), true
}
