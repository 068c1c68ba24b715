package admission_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/transport/leasedv1"
)

// The agent's other ListBudgets calls compete with at most one reset for the cluster's rate limit.
func TestResetsListBudgetsOneAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lists atomic.Int64
		proceed := make(chan struct{})
		holdLists := func(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn,
			invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
		) error {
			if method == leasedv1.Budgets_ListBudgets_FullMethodName {
				lists.Add(1)
				<-proceed
			}
			return invoke(ctx, method, req, reply, conn, opts...)
		}
		s := serviceOf(t, admission.DefaultConfig(
			newCluster(t).Client(client.WithDialOptions(grpc.WithChainUnaryInterceptor(holdLists)))))
		var resets sync.WaitGroup
		for range 8 {
			resets.Go(func() {
				if _, d := s.ResetAll(t.Context(), firstHit(1, "")); d.Outcome != admission.Allowed {
					t.Errorf("got %+v, want a reset", d)
				}
			})
		}
		synctest.Wait()
		if got := lists.Load(); got != 1 {
			t.Errorf("%d lists are in flight, want 1", got)
		}
		close(proceed)
		resets.Wait()
	})
}
