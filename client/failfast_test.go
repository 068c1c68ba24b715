package client_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
)

// waitFunc waits for one request.
type waitFunc func(context.Context) error

// failFastWaits returns each way to wait for one request of a limit, with FailFast. It has used up
// the limit's two credits.
func failFastWaits(t *testing.T, limit budget.Limit) map[string]waitFunc {
	limit.Metric, limit.Amount, limit.Per = "requests", 2, time.Minute
	limits := []budget.Limit{limit}
	cluster := clienttest.NewCoordinator(budget.Budget{Name: "keyed", Keyed: true, Limits: limits},
		budget.Budget{Name: "strict", Limits: limits,
			Rules: budget.Rules{Mode: budget.ModeStrict}},
		budget.Budget{Name: "wait", Limits: limits}, budget.Budget{Name: "reserve", Limits: limits})
	t.Cleanup(cluster.Close)
	c := cluster.Client()
	open := func(name string) *client.Limiter {
		l, err := c.Limiter(t.Context(), name, client.FailFast())
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	keys, err := c.Keyed(t.Context(), "keyed", client.FailFast())
	if err != nil {
		t.Fatal(err)
	}
	plain, strict, reserving := open("wait"), open("strict"), open("reserve")
	one := client.Request{N: 1, Wait: client.WaitForCredits}
	waits := map[string]waitFunc{
		"Wait":   func(ctx context.Context) error { return plain.Wait(ctx, 1) },
		"strict": func(ctx context.Context) error { return strict.Wait(ctx, 1) },
		"key":    func(ctx context.Context) error { return keys.For("a").Wait(ctx, 1) },
		"Reserve": func(ctx context.Context) error {
			r, err := reserving.Reserve(ctx, client.Cost{"requests": 1})
			if err != nil {
				return err
			}
			return r.Settle(client.Cost{"requests": 1})
		},
		"AdmitAll": func(ctx context.Context) error {
			_, err := client.AdmitAll(ctx, client.Part{Key: keys.For("b"), Request: one},
				client.Part{Key: keys.For("c"), Request: one})
			return err
		},
	}
	for name, wait := range waits {
		if err := errors.Join(wait(t.Context()), wait(t.Context())); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
	}
	return waits
}

// wantFailsFast checks that a wait fails at once, with a retry time beyond its timeout.
func wantFailsFast(t *testing.T, name string, wait waitFunc, timeout time.Duration) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	start := time.Now()
	err := wait(ctx)
	denied, ok := errors.AsType[*client.DeniedError](err)
	if took := time.Since(start); !ok || !errors.Is(err, context.DeadlineExceeded) ||
		denied.RetryAfter < timeout || took > 100*time.Millisecond {
		t.Errorf("%s: got %v after %s, want a denial beyond %s at once", name, err, took, timeout)
	}
}

func TestFailFastRejectsOnlyWhoWouldMissTheDeadline(t *testing.T) {
	for _, c := range []struct {
		limit budget.Limit
		// The first and the second waiter are served within timeout, and the third is not.
		timeout time.Duration
	}{
		{budget.Limit{Kind: budget.KindWindow}, 100 * time.Second},
		{budget.Limit{Kind: budget.KindSliding}, 100 * time.Second},
		{budget.Limit{Kind: budget.KindBucket}, 80 * time.Second},
	} {
		for _, name := range []string{"Wait", "strict", "key", "Reserve", "AdmitAll"} {
			t.Run(string(c.limit.Kind)+"/"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					wait := failFastWaits(t, c.limit)[name]
					wantFailsFast(t, "alone", wait, 20*time.Second)
					ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
					defer cancel()
					served := make(chan error, 2)
					for range 2 {
						go func() { served <- wait(ctx) }()
						time.Sleep(time.Second) //nolint:forbidigo // virtual time
					}
					wantFailsFast(t, "third in the queue", wait, c.timeout)
					if err := errors.Join(<-served, <-served); err != nil {
						t.Errorf("the waiters ahead: %v", err)
					}
				})
			})
		}
	}
}

func TestFailFastWaitsIfTheRetryTimeIsUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := clienttest.NewCoordinator(budget.Budget{Name: "jobs", Limits: []budget.Limit{
			{Metric: "jobs", Kind: budget.KindSlots, Amount: 1, Per: time.Minute}}})
		defer cluster.Close()
		jobs, err := cluster.Client().Limiter(t.Context(), "jobs", client.FailFast())
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		for range 2 {
			slot, err := jobs.AcquireSlot(ctx)
			if err != nil {
				t.Fatal(err)
			}
			defer slot.Release()
			time.AfterFunc(10*time.Millisecond, slot.Release)
		}
	})
}

// During a recall, the retry time is only an upper bound.
func TestFailFastAwaitsARecall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newRecallFleet(t, budget.Limit{Per: time.Hour})
		f.spend(600, time.Millisecond, true)
		keys, err := f.cluster.Client().Keyed(t.Context(), "api", client.FailFast())
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		r, err := keys.For("ann").Reserve(ctx, client.Cost{"items": f.left - 10})
		if err != nil || r.Settle(nil) != nil {
			t.Fatal(err)
		}
		wantFailsFast(t, "after the recall", func(ctx context.Context) error {
			return keys.For("ann").Wait(ctx, 100)
		}, 500*time.Millisecond)
	})
}

// A queue of several bursts was taken for one that the bucket could never serve.
func TestFailFastWithAQueueLongerThanTheBurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := clienttest.NewCoordinator(budget.Budget{Name: "api", Limits: []budget.Limit{
			{Metric: "requests", Kind: budget.KindBucket, Amount: 10, Per: time.Second, Burst: 5}}})
		defer cluster.Close()
		l, err := cluster.Client().Limiter(t.Context(), "api", client.FailFast())
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		served := make(chan error)
		for range 40 {
			go func() { served <- l.Wait(ctx, 1) }()
		}
		for range 40 {
			if err := <-served; err != nil {
				t.Error(err)
			}
		}
	})
}
