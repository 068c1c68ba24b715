package llm

import (
	"context"
	"net/http"
	"slices"
)

type failoverKey struct{}

// WithFailover returns a context for a request that its sender may repeat at another upstream. The
// Transport calls willRetry once with the result of Base, and willRetry must not read the body. If
// it returns true, the attempt is charged only to Transport.UpstreamBudget, and the other limiters
// are refunded before RoundTrip returns, so that they are charged once for all attempts.
func WithFailover(ctx context.Context, willRetry func(*http.Response, error) bool) context.Context {
	return context.WithValue(ctx, failoverKey{}, willRetry)
}

// checkFailover refunds the caller's accounts if the request is going to be sent elsewhere.
func (c *metered) checkFailover(ctx context.Context, resp *http.Response, err error) {
	willRetry, _ := ctx.Value(failoverKey{}).(func(*http.Response, error) bool)
	if willRetry == nil || !willRetry(resp, err) {
		return
	}
	c.failedOver = true
	c.accounts = slices.DeleteFunc(c.accounts, func(a *account) bool {
		if !a.upstream {
			a.reservation.Cancel()
		}
		return !a.upstream
	})
}
