package rpc

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/transport/leasedv1"
)

// TestBatchesShareAStream: what is sent to a node goes on one stream, as long as it holds.
func TestBatchesShareAStream(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, _ *Cluster, b *Batcher) {
		for range 5 {
			if err := open(b); err != nil {
				t.Fatal(err)
			}
		}
		if opened, calls := f.Node("a:1").OnStreams(); opened != 1 || calls != 5 {
			t.Errorf("%d streams with %d calls, want 1 with all 5", opened, calls)
		}
	})
}

// The end of a stream ends its notices, unless the node never responded on it.
func TestTheEndOfAStreamIsReported(t *testing.T) {
	var interruptions atomic.Int64
	config := Config{Interrupted: func() { interruptions.Add(1) }}
	bubbleOf(t, config, 1, func(t *testing.T, f *fake.Cluster, _ *Cluster, b *Batcher) {
		if err := open(b); err != nil {
			t.Fatal(err)
		}
		f.Node("a:1").Kill()
		synctest.Wait()
		wantErr(t, open(b), ErrUnavailable)
		synctest.Wait()
		if n := interruptions.Load(); n != 1 {
			t.Errorf("%d interruptions, want 1", n)
		}
	})
}

// TestABrokenStream: of what was under way nobody knows what became, and the next call goes on
// another stream.
func TestABrokenStream(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, _ *Cluster, b *Batcher) {
		n := f.Node("a:1")
		n.Intercept(func(ctx context.Context, _ any, _ func() (any, error)) (any, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		})
		done := make(chan error, 1)
		go func() { done <- open(b) }()
		synctest.Wait()
		n.Kill()
		err := <-done
		undecided, ok := errors.AsType[*Undecided](err)
		if !ok || undecided.Harmless || undecided.Redirected {
			t.Errorf("got %v, want that nobody knows", err)
		}
		n.Intercept(nil)
		n.Start()
		pass(time.Minute)
		if err := open(b); err != nil {
			t.Errorf("after the node has come back: %v", err)
		}
		if opened, calls := n.OnStreams(); opened != 2 || calls != 2 {
			t.Errorf("%d streams, %d calls, want 2 of each", opened, calls)
		}
	})
}

// TestAStreamToANodeThatReadsNothing: each call on it ends when its own time is over, also one that
// could not be sent.
func TestAStreamToANodeThatReadsNothing(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Cluster, _ *Batcher) {
		f.Node("a:1").SetStreamFaults(fake.StreamFaults{NoRead: true})
		req := &leasedv1.OpenSessionsRequest{}
		for range MaxBatch {
			req.Requests = append(req.Requests, &leasedv1.OpenSessionRequest{
				Budget: string(make([]byte, 200))})
		}
		began := time.Now()
		var calling sync.WaitGroup
		for i := range 8 { // more than fits the stream's window
			calling.Go(func() {
				patience := time.Duration(i+1) * time.Second
				leases := leasedv1.NewLeasesClient(c.byAddr["a:1"])
				_, err := leases.OpenSessions(within(t, patience), req)
				if took := time.Since(began); err == nil || took != patience {
					t.Errorf("got %v after %s, want an end after %s", err, took, patience)
				}
			})
		}
		calling.Wait()
	})
}

// TestALateAnswerIsDropped: it is nobody else's.
func TestALateAnswerIsDropped(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Cluster, _ *Batcher) {
		n := f.Node("a:1")
		n.SetStreamFaults(fake.StreamFaults{Late: true})
		n.Intercept(func(_ context.Context, _ any, decide func() (any, error)) (any, error) {
			answer, err := decide()
			pass(time.Second)
			return answer, err
		})
		leases := leasedv1.NewLeasesClient(c.byAddr["a:1"])
		req := &leasedv1.OpenSessionsRequest{
			Requests: []*leasedv1.OpenSessionRequest{{Budget: "llm"}}}
		if _, err := leases.OpenSessions(within(t, 900*time.Millisecond), req); err == nil {
			t.Fatal("answered before its time")
		}
		resp, err := leases.OpenSessions(within(t, 3*time.Second), req)
		if err != nil || resp.GetResults()[0].GetResponse().GetSession() != 2 {
			t.Errorf("got %v, %v, want the second session", resp, err)
		}
		if opened, _ := n.OnStreams(); opened != 1 {
			t.Errorf("%d streams, want 1", opened)
		}
	})
}

// TestInterceptorsSeeCalls: each by itself, and a call that they give metadata goes by itself.
func TestInterceptorsSeeCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := fake.New(t, 1)
		f.Put("llm", perMinute(1000))
		seen := 0
		var mark metadata.MD
		intercept := func(
			ctx context.Context, method string, req, reply any, cc *grpc.ClientConn,
			invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
		) error {
			seen++
			if mark != nil {
				ctx = metadata.NewOutgoingContext(ctx, mark)
			}
			return invoke(ctx, method, req, reply, cc, opts...)
		}
		_, b := connect(t, f, Config{
			Endpoints:   f.Addrs(),
			DialOptions: []grpc.DialOption{grpc.WithChainUnaryInterceptor(intercept)},
		})
		for i, m := range []metadata.MD{nil, metadata.Pairs("tenant", "a")} {
			mark = m
			if err := open(b); err != nil {
				t.Fatal(err)
			}
			if _, calls := f.Node("a:1").OnStreams(); seen != i+1 || calls != 1 {
				t.Errorf("%d seen, %d on the stream, want %d and 1", seen, calls, i+1)
			}
		}
	})
}

// TestARedirectOnAStream: a node names the leader, and the next call goes there.
func TestARedirectOnAStream(t *testing.T) {
	bubble(t, 2, func(t *testing.T, f *fake.Cluster, c *Cluster, b *Batcher) {
		f.Lead("b:1")
		for range 3 {
			if err := open(b); err != nil {
				t.Fatal(err)
			}
		}
		if c.Leader() != "b:1" {
			t.Errorf("calls go to %q, want b:1", c.Leader())
		}
		if _, calls := f.Node("b:1").OnStreams(); calls < 2 {
			t.Errorf("%d calls on the leader's stream, want at least 2", calls)
		}
	})
}
