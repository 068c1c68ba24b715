package gateway

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/internal/admission"
	"github.com/leased-io/leased/internal/virtualkey"
)

// ours is how the headers between callers and the gateway begin. They pass neither way.
const ours = "X-Leased-"

// WaitHeader is the request header that sets the maximum wait for capacity, as a duration such as
// 10s or a number of seconds.
const WaitHeader = ours + "Max-Wait"

// caller is the gateway's state for one request.
type caller struct {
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

	candidates []*deployment
	attempt    *attempt      // the one whose response or error the caller gets
	onEnd      []func() bool // called when the request has ended
}

type callerKey struct{}

func callerOf(ctx context.Context) *caller {
	if c, ok := ctx.Value(callerKey{}).(*caller); ok {
		return c
	}
	return &caller{}
}

func (rt *routing) newCaller(r *http.Request) *caller {
	c := &caller{routing: rt, address: addressFor(r), wait: waitOf(r.Header, rt.MaxWait)}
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
	_, isWait := askedWait(wait)
	switch {
	case wait != "" && !isWait:
		return &dialect.Denial{Reason: dialect.Malformed, Message: fmt.Sprintf("%s is %.100q: must be "+
			"a duration such as 10s, or a number of seconds", WaitHeader, wait)}
	case c.call.Class == dialect.Unknown && !c.routing.PassUnknown:
		return &dialect.Denial{Reason: dialect.NotFound, Message: fmt.Sprintf("%s %.200q: the cost of "+
			"this API path is unknown, so the gateway forwards it only with --pass-unknown",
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
func (c *caller) label(name, deployment, family string) string {
	source, configured := c.routing.Each.sourceOf(name)
	switch {
	case source.kind == fromModel, !configured && name == labelModel:
		return admission.EscapeKey(cmp.Or(family, unknownValue))
	case !configured && name == labelDeployment:
		return deployment
	case c.key != nil && (name == labelKey || source.kind == fromKey):
		return c.key.Name
	case c.key != nil && c.key.Labels[name] != "":
		return c.key.Labels[name]
	case !configured && name == labelKey:
		return hashKey(c.token)
	}
	return c.labels[name]
}

// parseBody finds the model of a buffered request.
func (c *caller) parseBody() *dialect.Denial {
	var err error
	if c.request, err = c.call.ReadRequest(bytes.NewReader(c.body.data)); err != nil {
		return &dialect.Denial{Reason: dialect.Malformed, Message: err.Error()}
	}
	if denial := c.request.RejectDuplicate(); denial != nil {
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

// timeouts are the headers in which SDKs say for how long they wait for an answer, in seconds.
// Python's have the second one.
var timeouts = [...]string{"X-Stainless-Timeout", "X-Stainless-Read-Timeout", "X-Server-Timeout"}

// waitOf returns how long a call may wait: no longer than its caller says, and half as long as its
// SDK waits for an answer. Whoever gets its turn later leaves before it is answered, pays for that,
// and tries again.
func waitOf(h http.Header, most time.Duration) time.Duration {
	if asked, ok := askedWait(h.Get(WaitHeader)); ok {
		most = min(most, asked)
	}
	for _, name := range timeouts {
		if seconds, ok := secondsOf(h.Get(name)); ok {
			most = min(most, seconds/2)
		}
	}
	return most
}

// askedWait reads a WaitHeader.
func askedWait(text string) (time.Duration, bool) {
	if asked, err := time.ParseDuration(text); err == nil {
		return max(asked, 0), true
	}
	return secondsOf(text)
}

func secondsOf(text string) (time.Duration, bool) {
	n, err := strconv.ParseFloat(text, 64)
	if err != nil || !(n >= 0) || n > 1e6 {
		return 0, false
	}
	return time.Duration(n * float64(time.Second)), true
}
