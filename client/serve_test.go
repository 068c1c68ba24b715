package client

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/test/tier"
)

// decide returns the decision of Decide, or fails the test.
func decide(t *testing.T, l *Limiter, n int64) Decision {
	t.Helper()
	d, err := l.Decide(t.Context(), n)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// setRoundTrip delays every request and every response by half of rtt.
func setRoundTrip(f *fake.Cluster, rtt time.Duration) {
	f.Intercept(func(_ context.Context, _ any, decide func() (any, error)) (any, error) {
		pass(rtt / 2)
		defer pass(rtt / 2)
		return decide()
	})
}

func bucketPerSecond(amount budget.Credits) budget.Limit {
	return budget.Limit{Metric: "requests", Kind: budget.KindBucket, Amount: amount, Per: time.Second,
		Burst: amount}
}

// A Wait that needs the next fixed window made every Decide behind it fail for the rest of the
// window, although credits were left.
func TestDecideUsesTheRestOfAWindowBehindAWait(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("api", perMinute("requests", 100))
		l := open(t, c, "api")
		want(t, decide(t, l, 90), Allowed)
		var q callers
		q.join(t.Context(), l, 0, 50)
		q.join(t.Context(), l, 1, 1)
		pass(time.Second)
		want(t, l.Allow(), Denied)
		want(t, decide(t, l, 11), Denied)
		want(t, decide(t, l, 4), Allowed)
		want(t, decide(t, l, 6), Allowed)
		want(t, decide(t, l, 1), Denied)
		if got := l.Status().Waiting; got != 2 {
			t.Errorf("%d callers wait, want both callers of Wait", got)
		}
		q.all.Wait()
		if took := time.Since(f.Born); len(q.served) != 2 || took > time.Minute+time.Second {
			t.Errorf("served %v after %v, want both at the start of the next window", q.served, took)
		}
	})
}

// The tokens of a bucket add up for the caller that waits, so Decide must not take them.
func TestDecideDoesNotOvertakeAWaitOnABucket(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("api", bucketPerSecond(10))
		l := open(t, c, "api")
		want(t, decide(t, l, 9), Allowed)
		var q callers
		q.join(t.Context(), l, 0, 10)
		pass(500 * time.Millisecond)
		want(t, decide(t, l, 1), Denied)
		q.wantAll(t, 1)
	})
}

// A denial is for the cost that was requested. Smaller costs behind it get their own response.
func TestADenialSparesSmallerDeciders(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("api", perMinute("requests", 100))
		l := open(t, c, "api")
		want(t, decide(t, l, 90), Allowed)
		setRoundTrip(f, 10*time.Millisecond)
		var deciding sync.WaitGroup
		for _, caller := range []struct {
			n    int64
			want Verdict
		}{{50, Denied}, {60, Denied}, {4, Allowed}, {20, Denied}, {6, Allowed}} {
			deciding.Go(func() {
				if d, err := l.Decide(t.Context(), caller.n); err != nil || d.Verdict != caller.want {
					t.Errorf("cost %d: got %v, %v, want %v", caller.n, d.Verdict, err, caller.want)
				}
			})
			synctest.Wait()
		}
		deciding.Wait()
	})
}

// An overloaded bucket has a token for the head of the queue in every response. The callers behind
// it must get a denial, and not queue up until they time out.
func TestDecideStaysFastOnAnOverloadedBucket(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		const rtt, seconds, rate = 30 * time.Millisecond, 4, 100
		f.Put("api", bucketPerSecond(rate))
		setRoundTrip(f, rtt)
		l := open(t, c, "api")
		var deciding sync.WaitGroup
		var admitted, slow atomic.Int64
		for range 3 * rate * seconds {
			deciding.Go(func() {
				start := time.Now()
				d, err := l.Decide(t.Context(), 1)
				if d.Allowed() {
					admitted.Add(1)
				}
				if err != nil || d.Verdict == Unavailable || time.Since(start) > 4*rtt {
					slow.Add(1)
				}
			})
			pass(time.Second / (3 * rate))
		}
		deciding.Wait()
		const most = rate * (seconds + 1)
		if n := admitted.Load(); slow.Load() > 0 || n < most*9/10 || n > most+rate/10 {
			t.Errorf("admitted %d of about %d; %d callers waited too long", n, most, slow.Load())
		}
	})
}

// A denial that is not over applies during an outage, so an exhausted limit does not fail open.
func TestAnOutageDoesNotLiftADenial(t *testing.T) {
	tier.Long(t)
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("api", budget.Limit{Metric: "requests", Amount: 3, Per: time.Hour})
		l := open(t, c, "api", FailOpen())
		want(t, decide(t, l, 3), Allowed)
		want(t, decide(t, l, 1), Denied)
		f.Node("a:1").Kill()
		for range 3 {
			pass(10 * time.Minute)
			d := decide(t, l, 1)
			want(t, d, Denied)
			if left := time.Hour - time.Since(f.Born); d.RetryAfter != left {
				t.Errorf("retry after %v, want %v", d.RetryAfter, left)
			}
		}
		pass(30 * time.Minute)
		want(t, decide(t, l, 1), FailedOpen)
	})
}

// Credits that arrive for a caller that has left go back to the account.
func TestCanceledDecideReturnsItsCredits(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("api", perMinute("requests", 5))
		l, other := open(t, c, "api"), open(t, newClient(t, f), "api")
		setRoundTrip(f, 10*time.Millisecond)
		_, err := l.Decide(within(t, time.Millisecond), 4)
		wantErr(t, err, context.DeadlineExceeded)
		pass(time.Second)
		want(t, decide(t, other, 4), Allowed)
	})
}

// Shadow mode rejects no caller, even one whose context ends before the response arrives.
func TestShadowModeWaitsForOneResponseAtMost(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		const rtt = 10 * time.Millisecond
		f.Put("api", perMinute("requests", 5))
		f.SetRules("api", budget.Rules{Mode: budget.ModeShadow})
		l := open(t, c, "api")
		setRoundTrip(f, rtt)
		for i := range 3 {
			start := time.Now()
			if err := l.Wait(t.Context(), 2); err != nil || time.Since(start) > 2*rtt {
				t.Errorf("wait %d: got %v after %v", i, err, time.Since(start))
			}
		}
		if got := l.Status().Counters; got.Admitted != 2 || got.Denied != 1 || got.Shadowed != 1 {
			t.Errorf("got %+v, want two admissions and one shadowed denial", got)
		}
		pass(time.Minute)
		d, err := l.Decide(within(t, rtt/10), 5)
		if err != nil || d.Verdict != Shadowed || d.Would != Pending {
			t.Errorf("got %+v, %v after the deadline", d, err)
		}
	})
}

func TestTooLongRoundTripIsReported(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, _ *Client) {
		const rtt = 120 * time.Millisecond
		tight := bucketPerSecond(100)
		tight.Burst = 16
		f.Put("tight", tight)
		f.Put("roomy", bucketPerSecond(100))
		setRoundTrip(f, rtt)
		var log bytes.Buffer
		c := newClient(t, f, WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
		for name, slow := range map[string]bool{"tight": true, "roomy": false} {
			l := open(t, c, name)
			for range 5 {
				decide(t, l, 1)
				pass(time.Second)
			}
			s := l.Status()
			if s.Limits[0].TooSlow != slow || s.RoundTrip < rtt*9/10 || s.RoundTrip > rtt*11/10 {
				t.Errorf("%s: got round trip %v and %+v", name, s.RoundTrip, s.Limits[0])
			}
			if got := c.totals()[name].TooSlow; (got == 1) != slow {
				t.Errorf("%s: the metrics count %d slow limiters", name, got)
			}
		}
		if err := c.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		if text := log.String(); strings.Count(text, "round trip to the cluster is too long") != 1 ||
			!strings.Contains(text, "max_round_trip=80") {
			t.Errorf("want one warning, got:\n%s", text)
		}
	})
}

// R7: a lease's life counts from the send, so a grant that arrives after its window admits nothing.
func TestALateGrantIsNotSpent(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		const per = 200 * time.Millisecond
		f.Put("llm", budget.Limit{Metric: "requests", Kind: budget.KindWindow, Amount: 100, Per: per})
		l := open(t, c, "llm", WithoutPrefetch())
		f.Intercept(func(_ context.Context, _ any, decide func() (any, error)) (any, error) {
			defer pass(2 * per)
			return decide()
		})
		wantErr(t, l.Wait(within(t, 5*time.Second), 1), context.DeadlineExceeded)
		if n := len(f.Acquires()); n < 10 {
			t.Errorf("asked %d times, want once after each late grant", n)
		}
	})
}

func TestOneSlowResponseIsNotTooSlow(t *testing.T) {
	var rtt lease.RTT
	for _, d := range []time.Duration{time.Millisecond, time.Millisecond, 5 * time.Second} {
		if rtt.Record(d); tooSlow(bucketPerSecond(10), rtt) {
			t.Errorf("too slow after a response in %v: %+v", d, rtt)
		}
	}
}
