package gateway

import (
	"context"
	"maps"
	"net/http"
	"strconv"
	"time"

	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/admission"
)

// ours is how the headers between callers and the gateway begin. They pass neither way.
const ours = "X-Leased-"

// WaitHeader is the request header that sets the maximum wait for capacity, as a duration such as
// 10s or a number of seconds.
const WaitHeader = ours + "Max-Wait"

// caller is the gateway's state for one request.
type caller struct {
	class   dialect.Class
	labels  map[string]string // select the account; a model's label is still "unknown"
	address string            // at which it has reached the gateway
	wait    time.Duration     // for capacity, at most
	body    *body             // nil: it passes through
	key     string            // of the gateway's own, with which it was sent
	// account is the account that a request with a buffered body was charged to.
	account *admission.Account
}

type callerKey struct{}

func callerOf(ctx context.Context) *caller {
	if c, ok := ctx.Value(callerKey{}).(*caller); ok {
		return c
	}
	return &caller{}
}

// identify returns the caller of a request, or a denial if its labels make no valid key.
func (g *Gateway) identify(r *http.Request, call dialect.Call) (*caller, *dialect.Denial) {
	labels, complete := g.config.Each.labelsOf(r)
	if !complete {
		g.counts.nameless.Add(1)
	}
	if len(labels) > 1 { // a single valid value is a valid key
		if _, err := g.template.Key(budget.LabelsOf(labels)); err != nil {
			return nil, &dialect.Denial{Reason: dialect.Malformed, Message: err.Error()}
		}
	}
	return &caller{class: call.Class, labels: labels, address: addressFor(r),
		wait: waitOf(r.Header, g.config.MaxWait)}, nil
}

// limiterFor implements llm.Transport.LimiterFor. The gateway does not authenticate its callers, so
// it uses every account with its own permissions.
func (g *Gateway) limiterFor(ctx context.Context, family string) llm.Limiter {
	c := callerOf(ctx)
	labels := c.labels
	for _, source := range g.config.Each.list() {
		if source.kind != fromModel {
			continue
		}
		if c.body == nil && c.class != dialect.Session {
			return nil // a batch job has no model, and so no account
		}
		if family != "" {
			labels = maps.Clone(labels) // a WebSocket uses them from two goroutines
			labels[source.name()] = family
		}
	}
	account := g.admission.Account(admission.Self(), g.budget, labels)
	if c.body != nil {
		c.account = account
	}
	return account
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
