package client

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/wire"

	"go.uber.org/goleak"
	"google.golang.org/grpc"

	"github.com/leased-io/leased/budget"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// bubble runs test against n nodes with a client of all of them, in virtual time. The bubble
// fails if anything is still running after the client was closed and the nodes were stopped.
func bubble(t *testing.T, n int, test func(t *testing.T, f *fake.Cluster, c *Client)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := fake.New(t, n)
		test(t, f, newClient(t, f))
	})
}

// newClient returns a client of all nodes that is closed before they stop.
func newClient(t testing.TB, f *fake.Cluster, opts ...Option) *Client {
	t.Helper()
	opts = append([]Option{WithDialOptions(grpc.WithContextDialer(f.Dial))}, opts...)
	c, err := New(f.Addrs(), opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if err := c.Close(ctx); err != nil && !errors.Is(err, ErrUnavailable) {
			t.Errorf("close: %v", err)
		}
	})
	return c
}

func perMinute(metric string, amount budget.Credits) budget.Limit {
	return budget.Limit{
		Metric: metric, Kind: budget.KindWindow, Amount: amount, Per: time.Minute,
	}
}

// open returns a limiter on a budget that exists.
func open(t testing.TB, c *Client, name string, opts ...LimiterOption) *Limiter {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	l, err := c.Limiter(ctx, name, opts...)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// unattended returns a limiter that the scheduler does not tick.
func unattended(c *Client, name string, limits []budget.Limit, levels ...budget.Level) *Limiter {
	with := c.setup(name, limiterOptions{unavailableAfter: time.Second})
	s := wire.Session{ID: 1, Revision: 1, Limits: limits, Levels: levels}
	with.terms.Store(newTerms(s))
	with.single = newCache(with, account{}, s)
	return &Limiter{handle{setup: with}, with.single}
}

// accept gives a limiter the answer to its request, which is sent first.
func accept(l *leaseCache, a lease.Answer) {
	attempt := l.sending()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acceptLocked(attempt, a)
}

// queued has a caller wait for credits, and returns the function that cancels it.
func queued(t *testing.T, l *Limiter, r Request) (cancel func() error) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	r.Wait = WaitForCredits
	done := make(chan error, 1)
	go func() { done <- decisionError(l.decide(ctx, r)) }()
	synctest.Wait()
	return func() error {
		stop()
		defer synctest.Wait()
		return <-done
	}
}

// admitByLease is Admit without a direct decision, as on a paced or regional budget. It gives a key
// a cache.
func admitByLease(ctx context.Context, h handle, asked Request) (Result, error) {
	r := newRequest()
	defer r.release()
	r.add(h, asked)
	r.parts[0].needsLease = true
	var results [1]Result
	err := r.admit(ctx, results[:])
	return results[0], err
}

// waitByLease is Wait through admitByLease.
func waitByLease(ctx context.Context, h handle, n int64) error {
	return waitCostByLease(ctx, h, Request{N: n})
}

func waitCostByLease(ctx context.Context, h handle, asked Request) error {
	asked.Wait = WaitForCredits
	res, err := admitByLease(ctx, h, asked)
	return decisionError(res.Decision, err)
}

// want fails the test unless d has the verdict v.
func want(t testing.TB, d Decision, v Verdict) {
	t.Helper()
	if d.Verdict != v {
		t.Fatalf("got %v (%v), want %v", d.Verdict, d.Err(), v)
	}
}

// wantErr fails the test unless err matches every target.
func wantErr(t testing.TB, err error, targets ...error) {
	t.Helper()
	for _, target := range targets {
		if !errors.Is(err, target) {
			t.Fatalf("got error %v, want one that matches %v", err, target)
		}
	}
}

// within returns a context that ends after d.
func within(t testing.TB, d time.Duration) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}

// pass lets d of a bubble's virtual time pass.
func pass(d time.Duration) {
	time.Sleep(d) //nolint:forbidigo // in a synctest bubble: it takes no real time
}

func TestFirstAllowSucceedsOnAFreeBudget(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("requests", 10))
		l := open(t, c, "llm")
		want(t, l.Allow(), Allowed)
	})
}
