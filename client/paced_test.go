package client_test

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
)

// withPacedKeys runs a test on a budget that admits one request of each key every 10 ms.
func withPacedKeys(
	t *testing.T, test func(*testing.T, *client.KeyedLimiter), opts ...client.LimiterOption,
) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := clienttest.NewCoordinator(budget.Budget{Name: "b", Keyed: true, Limits: []budget.Limit{
			{Metric: "m", Kind: budget.KindBucket, Amount: 100, Per: time.Second, Burst: 1}}})
		defer c.Close()
		keys, err := c.Client().Keyed(t.Context(), "b", opts...)
		if err != nil {
			t.Fatal(err)
		}
		test(t, keys)
	})
}

// A part that AdmitAll had refunded stayed charged to its pacer.
func TestRejectedRequestKeepsNoPacedTurn(t *testing.T) {
	withPacedKeys(t, func(t *testing.T, keys *client.KeyedLimiter) {
		part := client.Part{Key: keys.For("a"), Request: client.Request{N: 1}}
		if _, err := client.AdmitAll(t.Context(), part, part); !errors.Is(err, client.ErrDenied) {
			t.Fatalf("twice the burst: got %v", err)
		}
		for _, want := range []error{nil, client.ErrDenied} {
			if _, err := client.AdmitAll(t.Context(), part); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		}
	})
}

// A key that was evicted before its next turn came back with a full burst.
func TestEvictionKeepsTheSpacing(t *testing.T) {
	withPacedKeys(t, func(t *testing.T, keys *client.KeyedLimiter) {
		allows := func(key string) bool {
			d, _ := keys.For(key).DecideCost(t.Context(), client.Cost{"m": 1})
			synctest.Wait()
			return d.Allowed()
		}
		first := allows("a")
		allows("b")
		if second := allows("a"); !first || second {
			t.Errorf("got %t and %t, want only the first request admitted", first, second)
		}
	}, client.MaxKeys(1))
}

func TestExpectedWaitOfAPacedQueue(t *testing.T) {
	withPacedKeys(t, func(t *testing.T, keys *client.KeyedLimiter) {
		key := keys.For("a")
		var callers sync.WaitGroup
		for range 300 {
			callers.Go(func() { _ = key.Wait(t.Context(), 1) })
		}
		pass(time.Second + 5*time.Millisecond) // between two turns
		s := key.Status()
		want := time.Duration(s.Waiting) * 10 * time.Millisecond
		if s.Waiting == 0 || (s.ExpectedWait-want).Abs() > 20*time.Millisecond {
			t.Errorf("got %s for %d callers, want %s", s.ExpectedWait, s.Waiting, want)
		}
		callers.Wait()
		if wait := key.Status().ExpectedWait; wait != 0 {
			t.Errorf("got %s without callers, want 0", wait)
		}
	})
}
