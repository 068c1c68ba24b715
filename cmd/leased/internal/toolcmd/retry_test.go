package toolcmd

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/test/testcluster"
	"github.com/leased-io/leased/trace"
)

// retryBudget has two limits, so that one request receives two leases.
const retryBudget = `budgets:
- name: llm
  limits:
  - {metric: requests, amount: 1000, per: 1h}
  - {metric: tokens, amount: 100000, per: 1h}
`

// recordLostResponses records a client that loses every other response to a lease request. The
// cluster has then committed every request that the client retries. The node restarts before the
// first retry, so that this retry reaches the leader of a later term.
func recordLostResponses(t *testing.T) traceRun {
	t.Helper()
	var r *recorder
	var restarted atomic.Bool
	interceptor := loseResponses(func() {
		if c := r.cluster.Load(); !restarted.Swap(true) {
			c.Restart(c.Leader())
		}
	})
	r = newRecorder(t, retryBudget, testcluster.Config{},
		client.WithDialOptions(grpc.WithChainUnaryInterceptor(interceptor)))
	return r.run(spendBothLimits)
}

// loseResponses replaces every other successful response to a lease request with an error,
// starting with the first. It calls beforeRetry before it returns that error.
func loseResponses(beforeRetry func()) grpc.UnaryClientInterceptor {
	var responses atomic.Int64
	return func(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn,
		invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
	) error {
		err := invoke(ctx, method, req, reply, conn, opts...)
		if err != nil || method != "/leased.v1.Leases/AcquireBatch" || responses.Add(1)%2 == 0 {
			return err
		}
		beforeRetry()
		return status.Error(codes.Unavailable, "the response was lost")
	}
}

// spendBothLimits admits one request on each of two limiters.
func spendBothLimits(ctx context.Context, _ *testing.T, c *client.Client) error {
	for range 2 {
		l, err := c.Limiter(ctx, "llm")
		if err != nil {
			return err
		}
		if err := l.WaitCost(ctx, client.Cost{"requests": 1, "tokens": 10}); err != nil {
			return err
		}
	}
	return nil
}

// TestLostResponsesAreRecorded checks that the trace of retried requests is valid.
func TestLostResponsesAreRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		run := recordLostResponses(t)
		leased(t, "", "trace", "check", run.write(t)).WantOut(t, "VALID: .*")
		epochs, replays := run.all(ofKind(trace.KindEpoch)), run.all(ofKind(trace.KindReplay))
		if len(epochs) < 2 || len(replays) == 0 {
			t.Errorf("got %d epochs and %d replays, want a retry in a second epoch", len(epochs),
				len(replays))
		}
	})
}
