package rpc

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// TestOneOfABatchIsRefused: the others are decided all the same.
func TestOneOfABatchIsRefused(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Cluster, b *Batcher) {
		f.PutKeyed("llm", perMinute(1000))
		batch := []*Request{
			opening("llm", "k"), opening("none", "k"), opening("llm", ""), opening("llm", "lost"),
			opening("llm", "garbled"), opening("llm", "k"),
		}
		var opened []uint64
		for _, r := range []*Request{batch[0], batch[5]} {
			r.Read = func(m proto.Message) error {
				opened = append(opened, m.(*leasedv1.OpenSessionResponse).GetSession())
				return nil
			}
		}
		batch[4].Read = func(proto.Message) error { return errors.New("it makes no sense") }
		f.Intercept(func(_ context.Context, req any, decide func() (any, error)) (any, error) {
			if r, ok := req.(*leasedv1.OpenSessionRequest); ok && r.GetKey() == "lost" {
				return nil, fake.Lost()
			}
			return decide()
		})
		outcomes := make([]error, len(batch))
		for i, r := range batch {
			r.Done = func(err error) { outcomes[i] = err }
		}
		b.mu.Lock() // so that none goes before all are there
		key := queueKey{OpenSession, c.callTimeout}
		b.queues[key] = &queue{requests: batch, senders: 1}
		b.tasks.Go(func() { b.work(key) })
		b.mu.Unlock()
		synctest.Wait()
		if got := b.Counts(); got != (Counts{Calls: 1, Requests: 6}) {
			t.Errorf("sent %+v, want one call of six requests", got)
		}
		if len(opened) != 2 || opened[0] == opened[1] {
			t.Errorf("opened %d, want two sessions", opened)
		}
		for i, want := range []error{
			nil, ErrUnknownBudget, ErrInvalid, ErrUnavailable, ErrUnavailable, nil,
		} {
			if want == nil && outcomes[i] != nil || !errors.Is(outcomes[i], want) {
				t.Errorf("request %d: got %v, want %v", i, outcomes[i], want)
			}
		}
	})
}

// TestBatchesAreCut by their number and by their size, and nothing is left behind.
func TestBatchesAreCut(t *testing.T) {
	b := NewBatcher(nil)
	key := queueKey{Return, time.Second}
	small := &Request{Message: &leasedv1.ReturnRequest{Session: 1}}
	returns := &leasedv1.ReturnRequest{Session: 1}
	for range 64 * 40 { // more than any limiter has: half of what a batch may have
		returns.Returns = append(returns.Returns, &leasedv1.Return{
			Lease: 1 << 60, Window: 1 << 60, Amount: int64(budget.MaxAmount),
		})
	}
	large := &Request{Message: returns}
	dropped := &Request{Message: small.Message, dropped: true}
	var requests []*Request
	for range 2*MaxBatch + 1 {
		requests = append(requests, small, dropped)
	}
	b.queues[key] = &queue{requests: append(requests, large, large, large, small), senders: 1}
	var got []int
	for batch := b.gather(key); len(batch) > 0; batch = b.gather(key) {
		got = append(got, len(batch))
	}
	if want := fmt.Sprint([]int{MaxBatch, MaxBatch, 2, 1, 2}); fmt.Sprint(got) != want {
		t.Errorf("batches of %v, want %v", got, want)
	}
	if _, used := b.queues[key]; used {
		t.Error("the queue is still there")
	}
}

// TestBatchesArePipelined: a backlog does not wait for the batch in flight, up to maxPipelined.
func TestBatchesArePipelined(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, _ *Cluster, b *Batcher) {
		release := make(chan struct{})
		f.Intercept(func(_ context.Context, _ any, decide func() (any, error)) (any, error) {
			<-release
			return decide()
		})
		var callers sync.WaitGroup
		for _, step := range []struct{ requests, calls int }{
			{1, 1}, {pipelineAt - 1, 1}, {1, 2}, {pipelineAt, 3}, {pipelineAt, maxPipelined},
		} {
			for range step.requests {
				callers.Go(func() {
					if err := open(b); err != nil {
						t.Error(err)
					}
				})
			}
			if synctest.Wait(); b.Counts().Calls != uint64(step.calls) {
				t.Errorf("%+v: %d batches are in flight", step, b.Counts().Calls)
			}
		}
		close(release)
		callers.Wait()
	})
}

// TestALostBatchIsSentAgain: the node has decided three requests, and its answers are lost. Each is
// sent again until it has an answer, which is its own and that of the first decision.
func TestALostBatchIsSentAgain(t *testing.T) {
	bubble(t, 2, func(t *testing.T, f *fake.Cluster, _ *Cluster, b *Batcher) {
		sent := make(map[uint64]int) // by session
		for range 3 {
			if err := open(b); err != nil {
				t.Fatal(err)
			}
		}
		var mu sync.Mutex
		decided := make(map[uint64]bool)
		f.Intercept(func(_ context.Context, req any, decide func() (any, error)) (any, error) {
			answer, err := decide()
			pass(10 * time.Millisecond) // so that others gather meanwhile
			mu.Lock()
			defer mu.Unlock()
			session := req.(*leasedv1.AcquireRequest).GetSession()
			if !decided[session] {
				decided[session] = true
				return nil, status.Error(codes.Unavailable, "the connection broke")
			}
			return answer, err
		})
		before := b.Counts()
		var calling sync.WaitGroup
		for session := uint64(1); session <= 3; session++ {
			calling.Go(func() {
				var granted int64
				err := b.Call(within(t, time.Minute), &Request{
					Method: Acquire,
					Message: &leasedv1.AcquireRequest{Session: session, Seq: 1, Revision: 1,
						Asks: []*leasedv1.Ask{{Need: int64(session), Want: int64(session)}}},
					Sending: func() {
						mu.Lock()
						defer mu.Unlock()
						sent[session]++
					},
					Read: func(m proto.Message) error {
						granted = m.(*leasedv1.AcquireResponse).GetGrants()[0].GetAmount()
						return nil
					},
				})
				if err != nil || granted != int64(session) {
					t.Errorf("session %d: granted %d, %v", session, granted, err)
				}
			})
			synctest.Wait() // the first goes alone, the others share the next batch
		}
		calling.Wait()
		if sent[1] == 3 { // it was sent again with the others, whose batch was lost too
			sent[1]--
		}
		if want := map[uint64]int{1: 2, 2: 2, 3: 2}; !maps.Equal(sent, want) {
			t.Errorf("sends by session: got %v, want %v", sent, want)
		}
		if used := f.Used("llm", "", 0); used != 1+2+3 {
			t.Errorf("charged %d, want each request once", used)
		}
		if calls := b.Counts().Calls - before.Calls; calls > 5 {
			t.Errorf("%d calls for six or seven sends: no batch was shared", calls)
		}
	})
}

// TestAResponseToATimedOutAttemptIsDropped: a lease is timed from the latest send, so only the
// response to that send may be read (R7).
func TestAResponseToATimedOutAttemptIsDropped(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, _ *Cluster, b *Batcher) {
		const timeout = time.Second
		var attempts atomic.Uint64
		f.Intercept(func(context.Context, any, func() (any, error)) (any, error) {
			attempt := attempts.Add(1)
			if attempt == 1 {
				pass(timeout + time.Millisecond)
			} else {
				pass(timeout / 2) // so that the late response arrives first
			}
			return &leasedv1.AcquireResponse{Revision: attempt}, nil
		})
		var answered uint64
		done := make(chan error, 1)
		r := &Request{
			Method:  Acquire,
			Message: &leasedv1.AcquireRequest{Session: 1, Seq: 1},
			Timeout: timeout,
			Read: func(m proto.Message) error {
				answered = m.(*leasedv1.AcquireResponse).GetRevision()
				return nil
			},
			Done: func(err error) { done <- err },
		}
		b.Send(r)
		if err := <-done; err == nil {
			t.Fatal("the first attempt did not time out")
		}
		b.Send(r)
		err := <-done
		if err != nil || answered != 2 {
			t.Errorf("got the response to attempt %d and %v, want that to attempt 2", answered, err)
		}
	})
}

// TestWhoGaveUpIsNotSent: the request of a caller that left while it waited for its batch.
func TestWhoGaveUpIsNotSent(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, _ *Cluster, b *Batcher) {
		f.Intercept(func(_ context.Context, _ any, decide func() (any, error)) (any, error) {
			pass(time.Second)
			return decide()
		})
		first := make(chan error, 1)
		go func() { first <- open(b) }()
		synctest.Wait()
		err := b.Call(within(t, time.Millisecond), opening("llm", ""))
		wantErr(t, err, context.DeadlineExceeded, ErrUnavailable)
		if err := <-first; err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if got := len(f.Calls()); got != 1 {
			t.Errorf("%d requests came, want the first alone", got)
		}
	})
}

// TestAnswersThatAreMissing: with fewer answers than requests nobody knows whose they are, so that
// none is taken.
func TestAnswersThatAreMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := fake.New(t, 1)
		f.Put("llm", perMinute(1000))
		cut := func(
			ctx context.Context, method string, req, reply any, cc *grpc.ClientConn,
			invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
		) error {
			err := invoke(ctx, method, req, reply, cc, opts...)
			reply.(*leasedv1.OpenSessionsResponse).Results = nil
			return err
		}
		_, b := connect(t, f, Config{
			Endpoints:   f.Addrs(),
			DialOptions: []grpc.DialOption{grpc.WithChainUnaryInterceptor(cut)},
		})
		err := open(b)
		if undecided, ok := errors.AsType[*Undecided](err); !ok || undecided.Harmless {
			t.Errorf("got %v, want that nobody knows", err)
		}
	})
}

// TestNothingIsSentAfterClose: a request fails then, and nothing keeps waiting.
func TestNothingIsSentAfterClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := fake.New(t, 1)
		c, err := NewCluster(Config{Endpoints: f.Addrs(), CallTimeout: callTimeout})
		if err != nil {
			t.Fatal(err)
		}
		b := NewBatcher(c)
		c.Close()
		b.Close()
		wantErr(t, b.Call(t.Context(), opening("llm", "")), ErrClosed)
		if calls := len(f.Calls()); calls > 0 {
			t.Errorf("%d calls", calls)
		}
	})
}

// TestTooManyCallsGoSlower: a program that makes too many calls is told so by the node. It makes
// fewer then, with more in each, and none of its requests fails.
func TestTooManyCallsGoSlower(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, _ *Cluster, b *Batcher) {
		until := time.Now().Add(time.Second)
		var refused atomic.Uint64 // calls
		f.Intercept(func(_ context.Context, _ any, decide func() (any, error)) (any, error) {
			if time.Now().Before(until) {
				refused.Store(b.Counts().Calls)
				return nil, fake.Refuse(codes.ResourceExhausted, wire.ReasonTooFast, "")
			}
			return decide()
		})
		var calling sync.WaitGroup
		for range 100 {
			calling.Go(func() {
				if err := b.Call(t.Context(), opening("llm", "")); err != nil {
					t.Error(err)
				}
			})
		}
		calling.Wait()
		if most := uint64(time.Second/slower) + maxPipelined; refused.Load() > most {
			t.Errorf("%d calls of a hundred limiters in a second, want %d", refused.Load(), most)
		}
	})
}

func TestOnlyResponsesCountForTheRoundTrip(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, _ *Cluster, b *Batcher) {
		const delay = 30 * time.Millisecond
		f.Intercept(func(_ context.Context, _ any, decide func() (any, error)) (any, error) {
			pass(delay)
			return decide()
		})
		if err := open(b); err != nil {
			t.Fatal(err)
		}
		f.Blackhole(true)
		wantErr(t, open(b), ErrUnavailable)
		if got := b.RoundTrip().Smoothed; got != delay {
			t.Errorf("got %v, want %v", got, delay)
		}
	})
}

// Read ran after a cancelled call had returned, and raced with the caller's use of its result.
func TestACancelledCallReadsNoResponse(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, _ *Cluster, b *Batcher) {
		f.PutKeyed("llm", perMinute(1000))
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		returned := make(chan struct{})
		f.Intercept(func(_ context.Context, _ any, decide func() (any, error)) (any, error) {
			cancel()
			<-returned
			return decide()
		})
		r := opening("llm", "k")
		r.Read = func(proto.Message) error {
			t.Error("Read was called after Call had returned")
			return nil
		}
		if err := b.Call(ctx, r); err == nil {
			t.Error("the cancelled call succeeded")
		}
		close(returned)
		synctest.Wait()
	})
}
