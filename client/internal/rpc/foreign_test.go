package rpc

import (
	"context"
	"errors"
	"slices"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/client/internal/fake"
)

// behindProxy fails the calls to some addresses as a proxy would.
func behindProxy(err error, addrs ...string) Config {
	intercept := func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn,
		invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
	) error {
		if slices.ContainsFunc(addrs, func(a string) bool { return cc.Target() == "passthrough:///"+a }) {
			return err
		}
		return invoke(ctx, method, req, reply, cc, opts...)
	}
	return Config{DialOptions: []grpc.DialOption{grpc.WithChainUnaryInterceptor(intercept)}}
}

func TestOnlyMostEndpointsRefuseACall(t *testing.T) {
	refusal := status.Error(codes.PermissionDenied, "RBAC: access denied")
	for n, want := range map[int]error{1: nil, 3: ErrNotAllowed} {
		config := behindProxy(refusal, []string{"a:1", "b:1", "c:1"}[:n]...)
		bubbleOf(t, config, 3, func(t *testing.T, f *fake.Cluster, _ *Cluster, b *Batcher) {
			f.Lead("c:1")
			err := open(b)
			if errors.Is(err, ErrUnavailable) {
				err = open(b)
			}
			if !errors.Is(err, want) {
				t.Errorf("%d of 3 endpoints refuse: got %v, want %v", n, err, want)
			}
		})
	}
}
