package client_test

import (
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/test/tier"
)

const day = 24 * time.Hour

func limitOf(kind budget.Kind, amount budget.Credits, per time.Duration) budget.Limit {
	return budget.Limit{Metric: "requests", Kind: kind, Amount: amount, Per: per}
}

func api(limits ...budget.Limit) budget.Budget { return budget.Budget{Name: "api", Limits: limits} }

// withCoordinator runs a subtest in virtual time.
func withCoordinator(
	t *testing.T, name string, budgets []budget.Budget, f func(*testing.T, *clienttest.Coordinator),
) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			c := clienttest.NewCoordinator(budgets...)
			defer c.Close()
			f(t, c)
		})
	})
}

func openAPI(t *testing.T, c *client.Client, opts ...client.LimiterOption) *client.Limiter {
	t.Helper()
	l, err := c.Limiter(t.Context(), "api", opts...)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// admitted returns how many of some consecutive calls of AllowN are admitted.
func admitted(l *client.Limiter, calls int, n int64) (count int) {
	for range calls {
		if l.AllowN(n).Allowed() {
			count++
		}
	}
	return count
}

// A limiter leased one credit when it was opened, so Allow admitted only the first of a burst.
func TestAllowAdmitsABurst(t *testing.T) {
	tier.Long(t)
	bucket := limitOf(budget.KindBucket, 20, time.Second)
	bucket.Burst = 50
	aligned := limitOf(budget.KindWindow, 100_000, day)
	aligned.Align, aligned.Zone = budget.AlignDay, "UTC"
	large := limitOf(budget.KindWindow, 1_000_000, time.Minute)
	child, keyed := api(large), api(large)
	child.Parent, keyed.Keyed = "org", true
	org := budget.Budget{Name: "org", Limits: []budget.Limit{limitOf(budget.KindSliding, 1e7, day)}}
	for name, c := range map[string]struct {
		budget budget.Budget
		calls  int
		cost   int64
	}{
		"window":       {api(large), 1000, 1},
		"large cost":   {api(large), 5, 2000},
		"short window": {api(limitOf(budget.KindWindow, 1000, time.Second)), 100, 1},
		"sliding":      {api(limitOf(budget.KindSliding, 10_000, time.Minute)), 100, 1},
		"bucket":       {api(bucket), 37, 1},
		"day":          {api(limitOf(budget.KindWindow, 10_000, day)), 25, 1},
		"aligned":      {api(aligned), 200, 1},
		"two limits":   {api(bucket, aligned), 37, 1},
		"parent":       {child, 100, 1},
		"key":          {keyed, 100, 1},
	} {
		// A pause of 59.7 s ends in the drift margin of a window's first lease.
		for _, pause := range []time.Duration{0, 300 * time.Millisecond, 59700 * time.Millisecond,
			61*time.Minute + time.Second/3} {
			if pause > time.Hour && c.budget.Limits[0].Per < time.Minute {
				continue // thousands of renewals take too long
			}
			withCoordinator(t, fmt.Sprint(name, "/", pause), []budget.Budget{org, c.budget},
				func(t *testing.T, coordinator *clienttest.Coordinator) {
					var opts []client.LimiterOption
					if c.budget.Keyed {
						opts = append(opts, client.WithKey("acme"))
					}
					l := openAPI(t, coordinator.Client(), opts...)
					for round := range 2 {
						pass(pause)
						if got := admitted(l, c.calls, c.cost); got != c.calls {
							t.Errorf("burst %d: %d of %d admitted", round, got, c.calls)
						}
						pass(61100 * time.Millisecond) // no burst comes at the very end of a window
					}
				})
		}
	}
}

func TestAllowAdmitsABurstAfterDecide(t *testing.T) {
	for _, kind := range []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket} {
		withCoordinator(t, string(kind), []budget.Budget{api(limitOf(kind, 100_000, time.Minute))},
			func(t *testing.T, c *clienttest.Coordinator) {
				l := openAPI(t, c.Client())
				for range 3 {
					if err := l.Wait(t.Context(), 1); err != nil {
						t.Fatal(err)
					}
					pass(101 * time.Second)
				}
				if got := admitted(l, 100, 1); got != 100 {
					t.Errorf("%d of 100 admitted", got)
				}
			})
	}
}

// The burst reserves of idle limiters cause few commands, and those of short limits finally none.
func TestIdleLimitersCauseLittleTraffic(t *testing.T) {
	tier.Long(t)
	for _, c := range []struct {
		limit         budget.Limit
		limiters      int
		mostPerMinute int64
	}{
		{limitOf(budget.KindWindow, 1e6, time.Minute), 50, 3 * 50},
		{limitOf(budget.KindSliding, 1e6, time.Minute), 50, 2 * 50},
		{limitOf(budget.KindWindow, 1e6, time.Second), 1, 61},
		{limitOf(budget.KindWindow, 1e6, time.Second), 50, 4*60 + 50},
		{limitOf(budget.KindBucket, 1e6, time.Second), 50, 4*60 + 50},
	} {
		withCoordinator(t, fmt.Sprint(c), []budget.Budget{api(c.limit)},
			func(t *testing.T, coordinator *clienttest.Coordinator) {
				var limiters []*client.Limiter
				for range c.limiters {
					limiters = append(limiters, openAPI(t, coordinator.Client()))
				}
				calls := func() (sum int64) {
					for _, l := range limiters {
						sum += int64(l.Status().Counters.Calls)
					}
					return sum
				}
				pass(5 * time.Minute)
				before := calls()
				pass(4 * time.Minute)
				got := (calls() - before) / 4
				t.Log(got)
				if got > c.mostPerMinute {
					t.Errorf("%d requests a minute, want at most %d", got, c.mostPerMinute)
				}
			})
	}
}

// A crash loses the burst reserve. A crash loop must not use up a long quota with that.
func TestCrashLoopWastesLittle(t *testing.T) {
	tier.Long(t)
	const amount, crashes = 100_000, 100
	aligned := limitOf(budget.KindWindow, amount, 0)
	aligned.Align, aligned.Zone = budget.AlignMonth, "UTC"
	for _, limit := range []budget.Limit{aligned, limitOf(budget.KindWindow, amount, 30*day),
		limitOf(budget.KindSliding, amount, 30*day), limitOf(budget.KindBucket, amount, 30*day)} {
		withCoordinator(t, fmt.Sprint(limit.Kind, limit.Align), []budget.Budget{api(limit)},
			func(t *testing.T, c *clienttest.Coordinator) {
				for range crashes {
					crashAfterOneRequest(t, c)
					pass(5 * time.Hour)
				}
				lost := amount - crashes - openAPI(t, c.Client()).Quota().Remaining
				t.Log(lost)
				if most := budget.Credits(amount/16 + amount/256 + crashes*(amount/4096)); lost > most {
					t.Errorf("%d crashes lost %d credits, want at most %d", crashes, lost, most)
				}
			})
	}
}

// crashAfterOneRequest runs a process that ends without returning its credits.
func crashAfterOneRequest(t *testing.T, c *clienttest.Coordinator) {
	var crashed atomic.Bool
	drop := grpc.WithChainUnaryInterceptor(
		func(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn,
			invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
		) error {
			if crashed.Load() {
				return status.Error(codes.Unavailable, "crashed")
			}
			return invoke(ctx, method, req, reply, conn, opts...)
		})
	process := c.Client(client.WithDialOptions(drop))
	l := openAPI(t, process)
	pass(time.Second)
	if d := l.Allow(); !d.Allowed() {
		t.Fatal(d.Err())
	}
	crashed.Store(true)
	_ = process.Close(t.Context()) // the return fails, as intended
}

// adviceCounter is a log that counts the lines that point to Decide.
type adviceCounter struct{ atomic.Int64 }

func (c *adviceCounter) Write(line []byte) (int, error) {
	c.Add(int64(strings.Count(string(line), "use Decide")))
	return len(line), nil
}

func TestLogPointsToDecideOnce(t *testing.T) {
	large := limitOf(budget.KindWindow, 1e6, time.Minute)
	keyed, strict := api(large), api(large)
	keyed.Keyed, strict.Mode = true, budget.ModeStrict
	for name, c := range map[string]struct {
		budget budget.Budget
		calls  int
		want   int64
	}{
		"new keys":     {keyed, 1, 1},
		"strict":       {strict, 3, 1},
		"scarce":       {api(limitOf(budget.KindWindow, 20, day)), 5, 1},
		"plentiful":    {api(large), 100, 0},
		"rare Pending": {api(limitOf(budget.KindWindow, 1e6, day)), 4000, 0},
	} {
		budgets := []budget.Budget{c.budget}
		withCoordinator(t, name, budgets, func(t *testing.T, f *clienttest.Coordinator) {
			var log adviceCounter
			process := f.Client(client.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
			var allow func(round int) client.Decision
			if c.budget.Keyed {
				users, err := process.Keyed(t.Context(), "api")
				if err != nil {
					t.Fatal(err)
				}
				allow = func(round int) client.Decision { return users.For(strconv.Itoa(round)).Allow() }
			} else {
				l := openAPI(t, process)
				allow = func(int) client.Decision { return l.Allow() }
			}
			pending := false
			for round := range 5 {
				for range c.calls {
					pending = allow(round).Verdict == client.Pending || pending
				}
				pass(time.Second)
			}
			if got := log.Load(); got != c.want || pending != (name != "plentiful") {
				t.Errorf("%d lines point to Decide, want %d; some call was Pending: %t", got, c.want, pending)
			}
		})
	}
}

func TestOnePendingLogsNoAdvice(t *testing.T) {
	strict := api(limitOf(budget.KindWindow, 1e6, time.Minute))
	strict.Mode = budget.ModeStrict
	budgets := []budget.Budget{strict}
	withCoordinator(t, "strict", budgets, func(t *testing.T, c *clienttest.Coordinator) {
		var log adviceCounter
		l := openAPI(t, c.Client(client.WithLogger(slog.New(slog.NewTextHandler(&log, nil)))))
		d := l.Allow()
		if pass(time.Minute); d.Verdict != client.Pending || log.Load() > 0 {
			t.Errorf("got %v and %d lines that point to Decide", d.Verdict, log.Load())
		}
	})
}

// The mean cost of a past request kept the burst reserve at 0 through the pause.
func TestAllowAdmitsABurstAfterALargeCost(t *testing.T) {
	for _, kind := range []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket} {
		withCoordinator(t, string(kind), []budget.Budget{api(limitOf(kind, 1e6, time.Minute))},
			func(t *testing.T, c *clienttest.Coordinator) {
				l := openAPI(t, c.Client())
				for range 2 { // the second request finds too few credits in the reserve
					if err := l.Wait(t.Context(), 10_000); err != nil {
						t.Fatal(err)
					}
				}
				pass(5 * time.Second)
				if got := admitted(l, 100, 1); got != 100 {
					t.Errorf("%d of 100 admitted", got)
				}
			})
	}
}

// Closed sessions count as holders, and a partly used quota has a small reserve.
func TestEachRunOfAProgramAdmitsABurst(t *testing.T) {
	for _, kind := range []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket} {
		withCoordinator(t, string(kind), []budget.Budget{api(limitOf(kind, 10_000, day))},
			func(t *testing.T, c *clienttest.Coordinator) {
				for run := range 100 {
					process := c.Client()
					if got := admitted(openAPI(t, process), 10, 1); got != 10 {
						t.Fatalf("run %d: %d of 10 admitted", run, got)
					}
					if err := process.Close(t.Context()); err != nil {
						t.Fatal(err)
					}
				}
			})
	}
}

// Allow was Pending on a limit that had just denied a direct decision of the same limiter.
func TestAllowRepeatsADirectDenial(t *testing.T) {
	withCoordinator(t, "window", []budget.Budget{api(limitOf(budget.KindWindow, 1, day))},
		func(t *testing.T, c *clienttest.Coordinator) {
			l := openAPI(t, c.Client(), client.WithoutPrefetch())
			pass(time.Second) // the first notice of a connection drops all denials
			for _, want := range []client.Verdict{client.Allowed, client.Denied} {
				if d, err := l.Decide(t.Context(), 1); err != nil || d.Verdict != want {
					t.Fatalf("Decide: got %v and %v, want %v", d.Verdict, err, want)
				}
			}
			if d := l.Allow(); d.Verdict != client.Denied || d.RetryAfter <= 0 {
				t.Errorf("Allow: got %v with the retry time %v, want a denial", d.Verdict, d.RetryAfter)
			}
		})
}

// The end of the holder's current lease was once reported, although the holder renews it.
func TestASlotDenialHasNoRetryTime(t *testing.T) {
	jobs := api(limitOf(budget.KindSlots, 1, 3*time.Second))
	jobs.Keyed = true
	withCoordinator(t, "key", []budget.Budget{jobs}, func(t *testing.T, c *clienttest.Coordinator) {
		for _, want := range []client.Verdict{client.Allowed, client.Denied} {
			keyed, err := c.Client().Keyed(t.Context(), "api")
			if err != nil {
				t.Fatal(err)
			}
			_, d, err := keyed.For("ann").DecideSlot(t.Context())
			if err != nil || d.Verdict != want || d.RetryAfter != 0 {
				t.Errorf("got %v with the retry time %v and %v, want %v", d.Verdict, d.RetryAfter, err, want)
			}
			pass(2600 * time.Millisecond)
		}
	})
}
