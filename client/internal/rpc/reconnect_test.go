package rpc

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/internal/memnet"
)

func TestReconnectedIsCalledOnceWithoutFurtherAttempts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		listener, node := memnet.Listen(1<<10), grpc.NewServer()
		go node.Serve(listener) //nolint:errcheck // it ends with Stop
		defer node.Stop()
		var up atomic.Bool
		var calls atomic.Int64
		dial := func(ctx context.Context, _ string) (net.Conn, error) {
			if !up.Load() {
				return nil, errors.New("connection refused")
			}
			return listener.DialContext(ctx)
		}
		c, err := NewCluster(Config{Endpoints: []string{"n1:1"}, CallTimeout: callTimeout,
			DialOptions: []grpc.DialOption{grpc.WithContextDialer(dial)},
			Reconnected: func() { calls.Add(1) }})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		for range 3 {
			c.Probe("api")
			pass(time.Second)
		}
		before := calls.Load()
		up.Store(true)
		if pass(redialMax * 6 / 5); before != 0 || calls.Load() != 1 {
			t.Errorf("got %d calls while down and %d after, want 0 and 1", before, calls.Load())
		}
	})
}
