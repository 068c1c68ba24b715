package admission_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/overload"
)

// withLatency delays each unary call of a client.
func withLatency(d time.Duration) client.Option {
	return client.WithDialOptions(grpc.WithChainUnaryInterceptor(func(ctx context.Context,
		method string, in, out any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, o ...grpc.CallOption,
	) error {
		if ctx.Err() == nil {
			sleep(d)
		}
		return invoke(ctx, method, in, out, cc, o...)
	}))
}

// Shed requests once waited for the cluster to cancel a reservation or to create a budget.
func TestShedRequestsDoNotWaitForTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := withLatency(100 * time.Millisecond)
		s := newService(t, admission.DefaultConfig(newCluster(t, perMinute("api", 9)).Client(slow)))
		durable, missing := own("api"), own("new")
		durable.Local, durable.Cost = false, client.Cost{"requests": 1}
		want(t, s.Check(t.Context(), missing), admission.UnknownBudget)
		missing.Declared = new(perMinute("new", 9))
		var creating sync.WaitGroup
		defer creating.Wait()
		creating.Go(func() { s.Check(t.Context(), missing) })
		synctest.Wait()
		for _, r := range []admission.Request{missing, durable} {
			began := time.Now()
			d := s.Reserve(overload.NonBlocking(t.Context()), r)
			if took := time.Since(began); d.Outcome != admission.Overloaded || took > 0 {
				t.Errorf("%s: got %s after %s, want overloaded at once", r.Budget, d.Outcome, took)
			}
		}
		sleep(time.Second) // for the calls in the background
	})
}

func TestShadowModeAdmitsShedPeeksAndDurableReservations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newCluster(t, withRules("shadow", budget.Rules{Mode: budget.ModeShadow}),
			withRules("open", failsOpen))
		s, ctx := newService(t, admission.DefaultConfig(cluster.Client())), t.Context()
		for name, outcome := range map[string]admission.Outcome{
			"shadow": admission.Allowed, "open": admission.Overloaded,
		} {
			r := ofKey(name, "ann")
			want(t, s.Check(ctx, r), admission.Allowed)
			want(t, s.Peek(overload.NonBlocking(ctx), r), outcome)
			if d := want(t, s.Reserve(overload.NonBlocking(ctx), r), outcome); d.Err == nil {
				want(t, s.Settle(ctx, r.Caller, d.Handle, nil), admission.Allowed)
			}
		}
	})
}
