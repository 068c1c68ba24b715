package client_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
)

// A limiter that has prefetched one metric returns those credits while another metric denies its
// waiter. The waiter must still get its retry time.
func TestRetryAfterSurvivesReturnOfPrefetch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		coordinator := clienttest.NewCoordinator(budget.Budget{Name: "llm", Limits: []budget.Limit{
			{Metric: "requests", Amount: 1000, Per: time.Hour},
			{Metric: "tokens", Amount: 100_000, Per: time.Hour},
		}})
		defer coordinator.Close()
		l, err := coordinator.Client().Limiter(t.Context(), "llm")
		if err != nil {
			t.Fatal(err)
		}
		if err := l.WaitCost(t.Context(), client.Cost{"tokens": 100_000}); err != nil {
			t.Fatal(err)
		}
		for range 10 {
			l.AllowCost(client.Cost{"requests": 1})
			time.Sleep(10 * time.Millisecond) //nolint:forbidigo // in a synctest bubble
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err = l.Reserve(ctx, client.Cost{"requests": 1, "tokens": 10})
		denied, ok := errors.AsType[*client.DeniedError](err)
		if !ok || denied.RetryAfter < 59*time.Minute {
			t.Errorf("got %v, want a retry time of nearly an hour", err)
		}
	})
}
