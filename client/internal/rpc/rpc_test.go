package rpc

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/transport/leasedv1"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const callTimeout = 2 * time.Second

// bubble runs test against n nodes that have a budget "llm", in virtual time, with connections to
// all of them.
func bubble(t *testing.T, n int, test func(t *testing.T, f *fake.Cluster, c *Cluster, b *Batcher)) {
	t.Helper()
	bubbleOf(t, Config{}, n, test)
}

// bubbleOf is bubble with connections as a Config says.
func bubbleOf(t *testing.T, config Config, n int,
	test func(t *testing.T, f *fake.Cluster, c *Cluster, b *Batcher),
) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := fake.New(t, n)
		f.Put("llm", perMinute(1000))
		config.Endpoints = f.Addrs()
		c, b := connect(t, f, config)
		test(t, f, c, b)
	})
}

// connect returns connections that are closed before the nodes stop.
func connect(t *testing.T, f *fake.Cluster, config Config) (*Cluster, *Batcher) {
	t.Helper()
	config.CallTimeout = callTimeout
	config.DialOptions = append(config.DialOptions, grpc.WithContextDialer(f.Dial))
	c, err := NewCluster(config)
	if err != nil {
		t.Fatal(err)
	}
	b := NewBatcher(c)
	t.Cleanup(func() {
		c.Close()
		b.Close()
	})
	return c, b
}

func perMinute(amount budget.Credits) budget.Limit {
	return budget.Limit{
		Metric: "requests", Kind: budget.KindWindow, Amount: amount, Per: time.Minute,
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

// opening returns a request that opens a session on a budget.
func opening(budget, key string) *Request {
	return &Request{
		Method:  OpenSession,
		Message: &leasedv1.OpenSessionRequest{Budget: budget, Key: key},
		Read:    func(proto.Message) error { return nil },
	}
}

// open opens a session on "llm", in one attempt.
func open(b *Batcher) error {
	r, done := opening("llm", ""), make(chan error, 1)
	r.Done = func(err error) { done <- err }
	b.Send(r)
	return <-done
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
