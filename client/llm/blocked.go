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
	denial := c.checkBlocked(r.Context())
	if denial == nil && call.Class == dialect.Queued {
		denial = c.checkUnpricedJob(r.Context())
	}
	if denial == nil {
		return nil
	}
	if r.Body != nil {
		_ = r.Body.Close()
	}
	return refuse(r, call.Format, *denial)
}

// checkBlocked returns a denial if an account admits no generation request at all, or if that
// cannot be determined.
func (c *metered) checkBlocked(ctx context.Context) *dialect.Denial {
	for _, a := range c.accounts {
		if err := c.probe(ctx, a); err != nil {
			return c.reject(err, a)
		}
	}
	return nil
}

// checkUnpricedJob returns a denial if an account has no money left. Batch jobs are not priced, so
// it logs a warning for each job that bypasses a limit on money.
func (c *metered) checkUnpricedJob(ctx context.Context) *dialect.Denial {
	c.keepAccountsWith(dialect.Microdollars)
	for _, a := range c.accounts {
		r, err := a.tryReserve(ctx, client.Cost{dialect.Microdollars: 1})
		if err == nil {
			r.Cancel()
		} else if denied, ok := errors.AsType[*client.DeniedError](err); ok &&
			denied.Metric == dialect.Microdollars {
			return c.reject(err, a)
		}
	}
	for _, a := range c.accounts {
		c.transport.log().Warn("batch job is not charged to the limit on money",
			"budget", a.status.Budget, "account", a.name())
	}
	return nil
}

// reject reports and returns an account's rejection of a request that does not wait.
func (c *metered) reject(err error, a *account) *dialect.Denial {
	rejected := rejectionOf(err, a, 0)
	c.observe(rejected.report())
	return &rejected.Denial
}

// quotaReader is a Limiter that reports its account's quotas, or nil while they are unknown.
type quotaReader interface{ Quotas() []client.Quota }

// probe returns a rejection if an account is blocked, or may be. It reserves the smallest request
// and cancels it, because only the cluster knows the overrides of a key that is not open.
func (c *metered) probe(ctx context.Context, a *account) error {
	cost := c.cost(a, dialect.Usage{Requests: 1, Input: 1, Output: 1}, 1)
	r, err := a.tryReserve(ctx, cost)
	switch {
	case err == nil:
		r.Cancel()
		return nil
	case errors.Is(err, client.ErrBlocked), errors.Is(err, client.ErrTooManyKeys):
		return err
	case errors.Is(err, client.ErrUnavailable):
		if l, ok := a.limiter.(quotaReader); ok && l.Quotas() == nil {
			return err
		}
	}
	// An exhausted limit may have hidden a blocked one.
	status := a.limiter.Status()
	for _, l := range status.Limits {
		if l.Blocked && cost[l.Metric] > 0 && status.Rules.Mode != budget.ModeShadow {
			return &client.DeniedError{Budget: status.Budget, LimitOf: l.Budget, Metric: l.Metric,
				Per: l.Per, Blocked: true}
		}
	}
	return nil
}
