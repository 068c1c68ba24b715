package client

import (
	"context"
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// failCalls has every call fail with err.
func failCalls(f *fake.Cluster, err error) {
	f.Intercept(func(context.Context, any, func() (any, error)) (any, error) { return nil, err })
}

func decidesCost(t *testing.T, l *Limiter, cost Cost, v Verdict) {
	t.Helper()
	if d, err := l.DecideCost(t.Context(), cost); err != nil || d.Verdict != v {
		t.Errorf("%v: got %s, %v, want %s", cost, d.Verdict, err, v)
	}
}

func TestNoLeaderIsAnOutageButNoFileDescriptorIsNot(t *testing.T) {
	dial := func(errno syscall.Errno) error {
		return status.Errorf(codes.Unavailable, "dialing: %v", os.NewSyscallError("socket", errno))
	}
	for _, test := range []struct {
		err  error
		want Verdict
	}{
		{fake.Refuse(codes.Unavailable, wire.ReasonNotLeader, "no leader"), FailedOpen},
		{fake.Lost(), FailedOpen},
		{dial(syscall.ECONNREFUSED), FailedOpen},
		{dial(syscall.EMFILE), Unavailable},
		{dial(syscall.ENFILE), Unavailable},
	} {
		bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
			k := openKeyed(t, f, c, 10, FailOpen())
			failCalls(f, test.err)
			for _, key := range []string{"ann", "bob", "eve"} {
				d, _ := k.For(key).Decide(t.Context(), 1)
				if d.Verdict != test.want || errors.Is(d.Err(), ErrOverloaded) == d.Allowed() {
					t.Errorf("%v: got %s (%v), want %s", test.err, d.Verdict, d.Err(), test.want)
				}
			}
			f.Intercept(nil)
		})
	}
}

func TestAShortWaitFailsOpenInAnOutage(t *testing.T) {
	for took, opts := range map[time.Duration][]LimiterOption{
		2 * time.Second: {FailOpen()},
		time.Second / 2: {FailOpen(), UnavailableAfter(time.Second / 2)},
	} {
		bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
			f.Put("llm", perHour(10))
			l := open(t, c, "llm", opts...)
			f.Blackhole(true)
			start := time.Now()
			if err := l.Wait(within(t, 2*time.Second), 10); err != nil || time.Since(start) != took {
				t.Errorf("got %v after %s, want admission after %s", err, time.Since(start), took)
			}
		})
	}
}

// The notice of such a reset names no key, so the denial outlived it.
func TestAResetWithoutKeysEndsAKnownDenial(t *testing.T) {
	for _, mode := range []budget.Mode{"", budget.ModeStrict} {
		for _, want := range []Verdict{FailedOpen, Denied} {
			bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
				f.EnableWatch()
				f.Put("llm", perHour(1))
				f.SetRules("llm", budget.Rules{Mode: mode})
				l, one := open(t, c, "llm", FailOpen()), Cost{"requests": 1}
				decidesCost(t, l, one, Allowed)
				decidesCost(t, l, one, Denied)
				pass(5 * time.Minute) // the limiter is idle
				if want == FailedOpen {
					f.Reset("llm", "")
				} else {
					f.SetRules("llm", budget.Rules{Mode: mode, Degraded: budget.DegradedOpen})
				}
				pass(10 * time.Second)
				goDown(t, f, c)
				decidesCost(t, l, one, want)
			})
		}
	}
}

// A remembered block of one limit denied costs that do not draw on it.
func TestABlockedLimitDeniesOnlyItsMetricInAnOutage(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perHour(10), perMinute("images", 10))
		if _, err := c.Admin().SetLimit(t.Context(), "llm",
			admin.LimitSetting{Metric: "images"}); err != nil {
			t.Fatal(err)
		}
		l := open(t, c, "llm", FailOpen())
		decidesCost(t, l, Cost{"requests": 0, "images": 1}, Denied)
		goDown(t, f, c)
		decidesCost(t, l, Cost{"requests": 10, "images": 0}, FailedOpen)
		decidesCost(t, l, Cost{"requests": 0, "images": 1}, Denied)
	})
}

// Wait blocked for as long as the cluster responded only to other requests.
func TestShadowModeDoesNotWaitForASlowCluster(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perHour(10))
		f.SetRules("llm", budget.Rules{Mode: budget.ModeShadow})
		l := open(t, c, "llm")
		f.Intercept(func(ctx context.Context, req any, decide func() (any, error)) (any, error) {
			if _, reads := req.(*leasedv1.GetBudgetRequest); reads {
				return decide()
			}
			<-ctx.Done()
			return nil, ctx.Err()
		})
		reading, start := within(t, 20*time.Second), time.Now()
		go func() {
			for c.cluster.Pause(reading, 200*time.Millisecond) == nil {
				c.cluster.Probe("llm")
			}
		}()
		if err := l.Wait(t.Context(), 10); err != nil || time.Since(start) > 2*DefaultPatience {
			t.Errorf("got %v after %s, want admission as early as from Decide", err, time.Since(start))
		}
		f.Intercept(nil)
	})
}

// The silence counted from requests that their callers had canceled, and these also kept the client
// from probing. So short timeouts made all limiters fail open while the cluster was healthy.
func TestCallersWithShortTimeoutsCauseNoOutage(t *testing.T) {
	for _, latency := range []time.Duration{300 * time.Millisecond, 700 * time.Millisecond} {
		bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
			f.Put("llm", perHour(10))
			f.Intercept(func(ctx context.Context, _ any, decide func() (any, error)) (any, error) {
				if err := c.cluster.Pause(ctx, latency); err != nil {
					return nil, err
				}
				return decide()
			})
			healthy, cancel := c.UntilOutage(t.Context())
			defer cancel()
			for range 20 {
				_, err := c.Admin().GetBudget(within(t, latency-100*time.Millisecond), "llm", "")
				wantErr(t, err, context.DeadlineExceeded)
			}
			if healthy.Err() != nil {
				t.Errorf("a latency of %s counted as an outage", latency)
			}
			f.Blackhole(true)
			for range 20 {
				_, _ = c.Admin().GetBudget(within(t, 200*time.Millisecond), "llm", "") // it times out
			}
			if c.Outage() == 0 {
				t.Error("a cluster that hangs did not count as an outage")
			}
		})
	}
}

// A node without a leader still reports its status, and rejects malformed requests.
func TestOnlyALeaderEndsAnOutage(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		malformed := strings.Repeat("x", budget.MaxNameLen+1)
		k := openKeyed(t, f, c, 10, FailOpen())
		f.Intercept(func(_ context.Context, req any, decide func() (any, error)) (any, error) {
			get, _ := req.(*leasedv1.GetBudgetRequest)
			if _, is := req.(*leasedv1.StatusRequest); is || get.GetName() == malformed {
				return decide()
			}
			return nil, fake.Refuse(codes.Unavailable, wire.ReasonNotLeader, "no leader")
		})
		for name, call := range map[string]func(context.Context){
			"status":  func(ctx context.Context) { _, _ = c.Admin().Members(ctx) },
			"read":    func(ctx context.Context) { _, _ = c.Admin().GetBudget(ctx, malformed, "") },
			"limiter": func(ctx context.Context) { _, _ = c.Keyed(ctx, malformed) },
		} {
			decides(t, k.For(name), 1, FailedOpen)
			call(within(t, time.Second))
			if pass(30 * time.Second); c.Outage() < 30*time.Second+DefaultUnavailableAfter {
				t.Errorf("%s: the call has ended the outage", name)
			}
		}
		f.Intercept(nil)
		if pass(DefaultCallTimeout); c.Outage() != 0 {
			t.Error("no probe has ended the outage")
		}
	})
}
