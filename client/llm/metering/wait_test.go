package metering_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/metering"
)

// unknownRetry is a limiter whose status has no retry time. That happens to a limiter with a fixed
// window and a sliding one, depending on when its return of unused credits is acknowledged.
type unknownRetry struct{ *client.Limiter }

func (l unknownRetry) Status() client.Status {
	status := l.Limiter.Status()
	if denied, ok := errors.AsType[*client.DeniedError](status.Reason); ok {
		denied.RetryAfter = 0
	}
	return status
}

// Such a request used to wait until its deadline, although the quota had days to go.
func TestAnExhaustedWindowWithoutRetryTime(t *testing.T) {
	budgets := []budget.Budget{budgetOf("quota", perDay("tokens", 1000))}
	inCluster(t, budgets, func(t *testing.T, c *cluster) {
		g := c.gateway("quota")
		g.SingleLimiter = true
		g.Limiters = func(context.Context, string) []metering.Limiter {
			return []metering.Limiter{unknownRetry{g.limiters["quota"]}}
		}
		g.chat(t.Context(), 900).want(t, 200)
		o := g.chat(t.Context(), 500)
		if o.want(t, 429); o.took > 3*time.Second {
			t.Errorf("it was rejected after %s", o.took)
		}
	})
}
