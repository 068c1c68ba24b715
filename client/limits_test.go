package client_test

import (
	"context"
	"errors"
	"maps"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/internal/budgetfile"
)

// The tests in this file are reported failures of small limits, each with its budget file entry.

// withBudget runs test in virtual time, on a coordinator that has one budget named b. fields are
// its other fields in a budget file.
func withBudget(t *testing.T, fields string, test func(*testing.T, *clienttest.Coordinator)) {
	t.Helper()
	budgets, err := budgetfile.Parse([]byte("budgets: [{name: b, " + fields + "}]"))
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		c := clienttest.NewCoordinator(budgets...)
		defer c.Close()
		test(t, c)
	})
}

// annOfNewProcess returns the key "ann" of budget b in a new process.
func annOfNewProcess(t *testing.T, c *clienttest.Coordinator) client.Key {
	t.Helper()
	keys, err := c.Client().Keyed(t.Context(), "b")
	if err != nil {
		t.Fatal(err)
	}
	return keys.For("ann")
}

// decider is a Limiter or a Key.
type decider interface {
	Decide(ctx context.Context, n int64) (client.Decision, error)
}

func mustDecide(t *testing.T, l decider, n int64) client.Decision {
	t.Helper()
	d, err := l.Decide(t.Context(), n)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// An empty bucket of 1 per 4 s told its caller 17 times to retry after a fraction of a second.
func TestBucketRetryAfterIsTheRefillTime(t *testing.T) {
	const fields = "limits: [{metric: requests, kind: bucket, amount: 1, per: 4s, burst: 1}]"
	withBudget(t, fields, func(t *testing.T, c *clienttest.Coordinator) {
		l := limiterOf(t, c)
		for range 3 {
			if d := mustDecide(t, l, 1); !d.Allowed() {
				t.Fatal(d.Err())
			}
			d := mustDecide(t, l, 1)
			if d.Verdict != client.Denied || d.RetryAfter < 3900*time.Millisecond ||
				d.RetryAfter > 4300*time.Millisecond {
				t.Fatalf("got %v (%v), want a denial for about 4s", d.Verdict, d.Err())
			}
			pass(d.RetryAfter)
		}
	})
}

// Canceled reservations drained a bucket, because a refund counted only within a sixteenth of the
// fill time.
func TestCanceledReservationsDoNotDrainABucket(t *testing.T) {
	const fields = "keyed: true, limits: [{metric: failures, kind: bucket, amount: 5, per: 1m}]"
	withBudget(t, fields, func(t *testing.T, c *clienttest.Coordinator) {
		ann := annOfNewProcess(t, c)
		for i := range 80 {
			r, err := ann.TryReserve(t.Context(), client.Cost{"failures": 1})
			if err != nil {
				t.Fatalf("attempt %d: %v", i, err)
			}
			pass(450 * time.Millisecond)
			r.Cancel()
			pass(50 * time.Millisecond)
		}
	})
}

// A computed price of zero was rejected as an invalid cost.
func TestFreeCallIsAdmitted(t *testing.T) {
	const fields = "limits: [{metric: microdollars, amount: 1000, per: 1h}]"
	withBudget(t, fields, func(t *testing.T, c *clienttest.Coordinator) {
		l := limiterOf(t, c)
		for _, price := range []int64{5, 0} {
			cost := client.Cost{"microdollars": price}
			d, err := l.DecideCost(t.Context(), cost)
			if err := errors.Join(err, d.Err(), l.WaitCost(t.Context(), cost)); err != nil {
				t.Errorf("price %d: %v", price, err)
			}
		}
		if got := l.AllowN(0).Quota().Remaining; got != 990 {
			t.Errorf("got %d remaining, want 990", got)
		}
	})
}

// Idle replicas prefetched each window's only credit, so the replica with the caller was denied.
func TestOneASecondAtThreeReplicas(t *testing.T) {
	const fields = "keyed: true, limits: [{metric: requests, amount: 1, per: 1s}]"
	withBudget(t, fields, func(t *testing.T, c *clienttest.Coordinator) {
		fleet := []client.Key{annOfNewProcess(t, c), annOfNewProcess(t, c), annOfNewProcess(t, c)}
		for i := range 20 {
			if d := mustDecide(t, fleet[i%len(fleet)], 1); !d.Allowed() {
				t.Errorf("request %d: %v", i, d.Err())
			}
			pass(1500 * time.Millisecond)
		}
	})
}

// Three requests at three replicas leased 61 of 100, and their decisions had no quota.
func TestRemainingAndResetAtThreeReplicas(t *testing.T) {
	const fields = "keyed: true, limits: [{metric: requests, amount: 100, per: 1h}]"
	withBudget(t, fields, func(t *testing.T, c *clienttest.Coordinator) {
		for i := range budget.Credits(3) {
			q := mustDecide(t, annOfNewProcess(t, c), 1).Quota()
			if q.Limit != 100 || q.Remaining != 99-i || q.Reset < 59*time.Minute || q.Reset > time.Hour {
				t.Errorf("request %d: got %+v", i, q)
			}
			pass(300 * time.Millisecond)
		}
		status, err := c.Client().Admin().GetBudget(t.Context(), "b", "ann")
		if err != nil || status.Limits[0].Left != 97 {
			t.Errorf("got %+v, %v, want 97 left", status.Limits, err)
		}
	})
}

// Shadow mode admitted Decide without asking the cluster, so it reported no denial.
func TestShadowModeReportsTheExcess(t *testing.T) {
	const fields = "keyed: true, mode: shadow, limits: [{metric: tries, amount: 5, per: 1h}]"
	withBudget(t, fields, func(t *testing.T, c *clienttest.Coordinator) {
		would := map[client.Verdict]int{}
		for range 20 {
			d := mustDecide(t, annOfNewProcess(t, c), 1)
			if !d.Allowed() {
				t.Fatal(d.Err())
			}
			would[d.Would]++
			pass(100 * time.Millisecond)
		}
		if want := (map[client.Verdict]int{0: 5, client.Denied: 15}); !maps.Equal(would, want) {
			t.Errorf("got %v, want %v", would, want)
		}
	})
}

// After waiters for 50 were canceled, a request for the last 10 credits was denied for an hour.
func TestSmallerRequestAfterCanceledWaiters(t *testing.T) {
	const fields = "limits: [{metric: requests, amount: 100, per: 1h}]"
	withBudget(t, fields, func(t *testing.T, c *clienttest.Coordinator) {
		l := limiterOf(t, c)
		if err := l.Wait(t.Context(), 90); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		var waiting sync.WaitGroup
		for range 5 {
			waiting.Go(func() {
				if err := l.Wait(ctx, 50); !errors.Is(err, context.Canceled) {
					t.Errorf("got %v, want the context's error", err)
				}
			})
		}
		pass(100 * time.Millisecond)
		cancel()
		waiting.Wait()
		if d := mustDecide(t, l, 10); !d.Allowed() {
			t.Error(d.Err())
		}
		if d := mustDecide(t, l, 1); d.Verdict != client.Denied {
			t.Errorf("got %v with nothing left", d.Verdict)
		}
	})
}
