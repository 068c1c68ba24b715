package admission_test

import (
	"context"
	"path"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/overload"
)

// A restarted node reports version 1 until a leader has committed its log. That once moved requests
// back to a budget per amount, where every key had a new count.
func TestTheVersionOfALeaderlessNodeStartsNoNewCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var leaderless atomic.Bool
		intercept := grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string,
			in, out any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, o ...grpc.CallOption,
		) error {
			if leaderless.Load() && path.Base(method) == "Status" {
				return nil // an empty status has version 1
			}
			return invoke(ctx, method, in, out, cc, o...)
		})
		cluster, r := newCluster(t), inline(1, "")
		s := newService(t, admission.DefaultConfig(cluster.Client(client.WithDialOptions(intercept))))
		r.Limit.Per = time.Hour
		want(t, s.Check(t.Context(), r), admission.Allowed)
		want(t, s.Check(t.Context(), r), admission.Denied)
		sleep(2 * time.Minute)
		leaderless.Store(true)
		cluster.Stop()
		s.Check(overload.NonBlocking(t.Context()), r) // it only starts a read of the version
		synctest.Wait()
		leaderless.Store(false)
		cluster.Start()
		want(t, s.Check(t.Context(), r), admission.Denied)
	})
}
