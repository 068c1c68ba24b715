package client

import (
	"context"
	"testing"
	"time"

	"github.com/leased-io/leased/client/internal/fake"
)

// A process that is told to fail open and starts in an outage has a limiter that admits until the
// coordinator is back, and then goes by the budget. It used to be without one for as long as the
// outage lasted.
func TestFailOpenStartsWithoutACoordinator(t *testing.T) {
	type ask = func(context.Context, int64) (Decision, error)
	for name, open := range map[string]func(*testing.T, *fake.Cluster, *Client) ask{
		"one": func(t *testing.T, f *fake.Cluster, c *Client) ask {
			f.Put("llm", perMinute("requests", 10))
			l, err := c.Limiter(within(t, time.Minute), "llm", FailOpen())
			if err != nil {
				t.Fatal(err)
			}
			return l.Decide
		},
		"keyed": func(t *testing.T, f *fake.Cluster, c *Client) ask {
			f.PutKeyed("llm", perMinute("requests", 10))
			k, err := c.Keyed(within(t, time.Minute), "llm", FailOpen())
			if err != nil {
				t.Fatal(err)
			}
			return func(ctx context.Context, n int64) (Decision, error) {
				return k.For("a").Decide(ctx, n)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
				f.Blackhole(true)
				start := time.Now()
				decide := open(t, f, c)
				if took := time.Since(start); took > DefaultUnavailableAfter {
					t.Errorf("a limiter was there after %v", took)
				}
				for _, n := range []int64{1, 7, 5000} {
					d, err := decide(t.Context(), n)
					if err != nil || d.Verdict != FailedOpen {
						t.Errorf("%d: got %v, %v, want it to fail open", n, d.Verdict, err)
					}
				}
				if d, _ := decide(t.Context(), -1); d.Verdict != Invalid {
					t.Errorf("a negative cost is %v", d.Verdict)
				}
				f.Blackhole(false)
				pass(5 * time.Minute) // what has failed open is charged, and repaid
				for _, test := range []struct {
					n    int64
					want Verdict
				}{{11, TooLarge}, {10, Allowed}, {1, Denied}} {
					d, err := decide(t.Context(), test.n)
					if err != nil || d.Verdict != test.want {
						t.Errorf("%d: got %v, %v, want %v once the coordinator is back",
							test.n, d.Verdict, err, test.want)
					}
				}
			})
		})
	}
}

// Without FailOpen nothing is admitted that nobody has granted, and a caller that gives up gets no
// limiter. What a coordinator refuses, it refuses also when it comes back.
func TestWhoStartsWithoutACoordinator(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Blackhole(true)
		_, err := c.Limiter(within(t, 5*time.Second), "llm")
		wantErr(t, err, ErrUnavailable, context.DeadlineExceeded)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		_, err = c.Limiter(ctx, "llm", FailOpen())
		wantErr(t, err, ErrUnavailable, context.Canceled)
		l := open(t, c, "llm", FailOpen())
		want(t, l.Allow(), FailedOpen)
		f.Blackhole(false)
		pass(3 * time.Second) // a probe times out, and the next one finds the nodes
		f.Put("other", perMinute("requests", 1))
		other := open(t, c, "other", FailOpen(), UnavailableAfter(0)) // which waits for who answers
		want(t, other.Allow(), Allowed)
		pass(10 * time.Second)
		want(t, l.Allow(), UnknownBudget)
	})
}
