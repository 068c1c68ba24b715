package client

import (
	"context"
	"testing"
	"time"

	"github.com/leased-io/leased/client/internal/fake"
)

// A waiter that leaves makes the limiter serve the next one. While the budget is unknown, that
// waiter's cost draws on no limit, and the holder would admit it without credits.
func TestNextWaiterNeedsAKnownBudget(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("requests", 5))
		f.Blackhole(true)
		l := open(t, c, "llm", InBackground())
		errs := make(chan error)
		for _, timeout := range []time.Duration{5 * time.Second, 10 * time.Second} {
			go func() {
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				defer cancel()
				_, err := l.Reserve(ctx, Cost{"requests": 1})
				errs <- err
			}()
		}
		for range 2 {
			wantErr(t, <-errs, context.DeadlineExceeded)
		}
		f.Blackhole(false)
	})
}
