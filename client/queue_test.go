package client

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/client/internal/fake"

	"google.golang.org/grpc/codes"

	"github.com/leased-io/leased/budget"
)

// callers starts callers of Wait one after the other, and collects who was served.
type callers struct {
	mu     sync.Mutex
	served []int
	errs   []error
	at     []time.Time
	all    sync.WaitGroup
}

func (q *callers) join(ctx context.Context, l *Limiter, i int, n int64) {
	q.all.Go(func() {
		err := l.Wait(ctx, n)
		q.mu.Lock()
		defer q.mu.Unlock()
		q.errs = append(q.errs, err)
		if err == nil {
			q.served, q.at = append(q.served, i), append(q.at, time.Now())
		}
	})
	synctest.Wait() // it is in the queue before the next one comes
}

// wantAll waits for all callers, and wants n of them served in the order they came.
func (q *callers) wantAll(t *testing.T, n int) {
	t.Helper()
	q.all.Wait()
	if len(q.served) != n || !slices.IsSorted(q.served) {
		t.Fatalf("served %v, want %d in order: %v", q.served, n, q.errs)
	}
}

func TestWaitersAreServedInOrder(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		const waiters, amount = 100, 30
		f.Put("llm", perMinute("requests", amount))
		l := open(t, c, "llm")
		f.Intercept(func(context.Context, any, func() (any, error)) (any, error) {
			return nil, fake.Refuse(codes.Unavailable, "OVERLOADED", "held by the test")
		})
		var q callers
		for i := range waiters {
			q.join(context.Background(), l, i, 1)
		}
		if got := l.Status().Waiting; got < waiters-1 { // one credit was held
			t.Fatalf("%d in the queue, want %d", got, waiters-1)
		}
		if d := l.Allow(); d.Allowed() {
			t.Error("Allow overtook the queue")
		}
		pass(3 * time.Second)
		f.Intercept(nil)
		if q.all.Wait(); len(q.served) != waiters {
			t.Fatalf("served %v: %v", q.served, q.errs)
		}
		for i, at := range q.at { // those that fit together are admitted in one batch
			if k := int(at.Sub(f.Born) / time.Minute); k != q.served[i]/amount {
				t.Errorf("waiter %d was served in window %d", q.served[i], k)
			}
		}
		if took := q.at[waiters-1].Sub(f.Born); took > 3*time.Minute+5*time.Second {
			t.Errorf("the last was served after %s, want soon after 3m", took)
		}
	})
}

func TestWaiterWakesInTheNextWindow(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("requests", 5))
		l := open(t, c, "llm")
		admit(t, l, 5)
		err := l.Wait(within(t, 10*time.Second), 1)
		wantErr(t, err, context.DeadlineExceeded, ErrDenied)
		if errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), `budget "llm"`) {
			t.Errorf("got %v", err)
		}
		if err := l.Wait(within(t, 2*time.Minute), 4); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(f.Born); took < time.Minute || took > time.Minute+time.Second {
			t.Errorf("served after %s, want just after the window's end at 1m", took)
		}
	})
}

func TestLeavingTheQueueFreesThePlaceAtOnce(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("requests", 10))
		f.Grant = func(need, _ budget.Credits) budget.Credits { return need }
		l := open(t, c, "llm")
		admit(t, l, 6)
		ctx, leave := context.WithCancel(context.Background())
		var first, second callers
		first.join(ctx, l, 0, 8)                   // must wait for the next window
		second.join(context.Background(), l, 1, 2) // fits, but stands behind
		pass(time.Second)
		if len(second.served) != 0 {
			t.Fatal("the second overtook the first")
		}
		start := time.Now()
		leave()
		first.all.Wait()
		second.all.Wait()
		wantErr(t, first.errs[0], context.Canceled)
		wantErr(t, second.errs[0], nil)
		if took := time.Since(start); took > 100*time.Millisecond {
			t.Errorf("the second was served %s after the first left, want at once", took)
		}
		if got := l.Status().Waiting; got != 0 {
			t.Errorf("%d in the queue, want 0", got)
		}
	})
}

func TestAllowDoesNotOvertakeTheQueue(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("requests", 10))
		l := open(t, c, "llm")
		admit(t, l, 5)
		cancelFirst := queued(t, l, Request{N: 8})
		pass(100 * time.Millisecond)
		if d := l.AllowN(1); d.Allowed() {
			t.Error("Allow has overtaken a waiting caller")
		}
		want(t, l.AllowN(11), TooLarge)
		cancelSecond := queued(t, l, Request{N: 1})
		wantErr(t, cancelFirst(), context.Canceled)
		pass(100 * time.Millisecond)
		if err := cancelSecond(); err != nil {
			t.Errorf("the second caller was not served when the first left: %v", err)
		}
	})
}

func TestWaitAfterItsContextEnded(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("requests", 10))
		l := open(t, c, "llm")
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		wantErr(t, l.Wait(ctx, 1), context.Canceled)
		if got := l.Status().Counters.Admitted; got != 0 {
			t.Errorf("admitted %d for a caller that had left", got)
		}
	})
}

func TestWaitersHearWhatCanNoLongerBe(t *testing.T) {
	for name, test := range map[string]struct {
		change func(f *fake.Cluster)
		err    error
		says   string
	}{
		"lowered limit": {
			func(f *fake.Cluster) { f.Put("llm", perMinute("requests", 3)) },
			ErrTooLarge, "cost 8 exceeds the limit of 3 requests per 1m",
		},
		"another metric": {
			func(f *fake.Cluster) { f.Put("llm", perMinute("a", 10), perMinute("b", 10)) },
			ErrCost, "several metrics",
		},
		"deleted budget": {
			func(f *fake.Cluster) { f.Delete("llm") }, ErrUnknownBudget, "llm",
		},
		"deleted budget and session": {
			func(f *fake.Cluster) { f.Delete("llm"); f.ExpireSessions() },
			ErrUnknownBudget, "llm",
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
				f.Put("llm", perMinute("requests", 10))
				l := open(t, c, "llm")
				admit(t, l, 5)
				var q callers
				q.join(context.Background(), l, 0, 8)
				test.change(f)
				q.all.Wait()
				wantErr(t, q.errs[0], test.err)
				if !strings.Contains(q.errs[0].Error(), test.says) {
					t.Errorf("%q does not say %q", q.errs[0], test.says)
				}
				if took := time.Since(f.Born); took > time.Minute+10*time.Second {
					t.Errorf("told after %s, want with the first answer of the next window", took)
				}
			})
		})
	}
}

func TestTheQueueOutlivesAChangeOfLimits(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("requests", 10))
		l := open(t, c, "llm")
		admit(t, l, 10)
		var q callers
		for i := range 5 {
			q.join(context.Background(), l, i, int64(10-i)) // one a window
		}
		hour := perMinute("requests", 1000)
		hour.Per = time.Hour
		f.Put("llm", perMinute("requests", 10), hour)
		q.wantAll(t, 5)
	})
}

func TestCloseEndsWaiting(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("requests", 10))
		l := open(t, c, "llm")
		admit(t, l, 10)
		var q callers
		for i := range 3 {
			q.join(context.Background(), l, i, 1)
		}
		if err := l.Close(within(t, time.Second)); err != nil {
			t.Fatal(err)
		}
		q.all.Wait()
		for _, err := range q.errs {
			wantErr(t, err, ErrClosed)
		}
	})
}

func TestTheQueueIsBounded(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("requests", 1))
		l := open(t, c, "llm")
		admit(t, l, 1)
		cancelFirst := queued(t, l, Request{N: 1})
		pass(100 * time.Millisecond)
		l.waiters.queued.Add(MaxWaiters - 1) // each would need a goroutine
		wantErr(t, l.Wait(context.Background(), 1), ErrOverloaded)
		wantErr(t, cancelFirst(), context.Canceled)
		wantErr(t, queued(t, l, Request{N: 1})(), context.Canceled) // in the place that was left
	})
}

// Callers that gave up leave nothing behind: who wants no more than is left gets it. The limiter
// gave back what it held while a large request waited, and then went by the denial of that.
func TestWhoGaveUpLeavesNoDenialBehind(t *testing.T) {
	for _, large := range []int64{11, 50, 100} {
		for _, small := range []int64{1, 9, 10} {
			bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
				hour := perMinute("requests", 100)
				hour.Per = time.Hour
				f.Put("llm", hour)
				l := open(t, c, "llm")
				if err := l.Wait(t.Context(), 90); err != nil {
					t.Fatal(err)
				}
				ctx, cancel := context.WithCancel(t.Context())
				var waiting sync.WaitGroup
				for range 5 {
					waiting.Go(func() { wantErr(t, l.Wait(ctx, large), context.Canceled, ErrDenied) })
				}
				pass(100 * time.Millisecond)
				cancel()
				waiting.Wait()
				d, err := l.Decide(t.Context(), small)
				if err != nil || d.Verdict != Allowed {
					t.Errorf("after %d were given up, %d of 10 left are %v: %v", large, small, d.Verdict, d.Err())
				}
			})
		}
	}
}
