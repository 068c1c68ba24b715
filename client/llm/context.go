package llm

import (
	"context"
	"net/http"
	"time"

	"github.com/leased-io/leased/client/llm/metering"
)

// The keys of the context values, which only Transport.newCall reads.
type (
	maxWaitKey  struct{}
	failoverKey struct{}
)

// WithMaxWait returns a context whose requests wait for capacity for at most d, or the transport's
// MaxWait if that is shorter. With 0 they are decided without waiting.
func WithMaxWait(ctx context.Context, d time.Duration) context.Context {
	return context.WithValue(ctx, maxWaitKey{}, max(d, 0))
}

// Priority orders the requests that wait for capacity.
type Priority = metering.Priority

// The priorities.
const (
	// PriorityInteractive is the default.
	PriorityInteractive Priority = metering.PriorityInteractive
	// PriorityBatch yields to interactive requests in the whole fleet. A Transport puts one batch
	// request at a time into an account's queue, so an interactive request waits for at most one
	// batch request of each Transport, and batch requests do not starve.
	PriorityBatch Priority = metering.PriorityBatch
)

// WithPriority returns a context whose requests wait for capacity with a priority.
func WithPriority(ctx context.Context, p Priority) context.Context {
	return context.WithValue(ctx, metering.PriorityKey{}, p)
}

// WithFailover returns a context for a request that its sender may repeat at another upstream. The
// Transport calls willRetry once with the result of Base, and willRetry must not read the body. If
// it returns true, the attempt is charged only to Transport.UpstreamBudget, and the other limiters
// are refunded before RoundTrip returns, so that they are charged once for all attempts.
func WithFailover(ctx context.Context, willRetry func(*http.Response, error) bool) context.Context {
	return context.WithValue(ctx, failoverKey{}, willRetry)
}
