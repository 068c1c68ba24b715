package llm

import (
	"context"
	"errors"
	"net/http"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/core/budget"
)

// rejectBlocked returns the rejection of a blocked caller's request that is not metered itself: for
// a file, a batch job or a WebSocket, for example. It returns nil if the request may proceed.
func (t *Transport) rejectBlocked(r *http.Request, call dialect.Call) *http.Response {
	family := t.dialect().Family(call.Model)
	if family == "" && t.needsFamily() {
		return nil
	}
	c := &metered{transport: t, report: t.reporter(r.Context()), family: family,
		request: dialect.Request{Model: call.Model}, accounts: t.accounts(r.Context(), family)}
	denial := c.checkBlocked(r.Context(), call.Class)
	if denial == nil {
		return nil
	}
	if r.Body != nil {
		_ = r.Body.Close()
	}
	return refuse(r, call.Format, *denial)
}

// checkBlocked returns a denial if an account admits no generation request at all. A batch job,
// which the provider bills later, is also denied if the account has no money left.
func (c *metered) checkBlocked(ctx context.Context, class dialect.Class) *dialect.Denial {
	for _, a := range c.accounts {
		err := c.probe(ctx, a)
		denied, isDenied := errors.AsType[*client.DeniedError](err)
		if isDenied && (denied.Blocked || class == dialect.Queued && denied.Left == 0 &&
			denied.Metric == dialect.Microdollars) {
			rejected := rejectionOf(err, a, 0)
			c.observe(rejected.report())
			return &rejected.Denial
		}
	}
	return nil
}

// probe returns the error that the smallest generation request would get, and charges nothing. It
// asks the limiter, because the status of a key that is not open does not show its overrides.
func (c *metered) probe(ctx context.Context, a *account) error {
	smallest := dialect.Usage{Requests: 1, Input: 1, Output: 1}
	cost := c.cost(a, smallest, 1)
	for name := range cost {
		if limitsConcurrency(&a.status, name) && !a.blocked() && a.status.Session != 0 {
			cost[name] = 0 // a slot costs a round trip, and would delay another request
		}
	}
	ctx, cancel := context.WithTimeout(ctx, decisionTime)
	defer cancel()
	var err error
	if !a.status.Unavailable || a.blocked() {
		var r *client.Reservation
		if r, err = a.tryReserve(ctx, cost); err == nil {
			r.Cancel()
		}
	}
	if err == nil || errors.Is(err, client.ErrBlocked) {
		return err
	}
	// Another limit, or an outage, may have hidden a blocked one.
	status := a.limiter.Status()
	for _, l := range status.Limits {
		if l.Blocked && cost[l.Metric] > 0 && status.Rules.Mode != budget.ModeShadow {
			return &client.DeniedError{Budget: status.Budget, LimitOf: l.Budget, Metric: l.Metric,
				Per: l.Per, Blocked: true}
		}
	}
	return err
}
