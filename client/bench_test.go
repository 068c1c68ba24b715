package client

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/lease"
)

// plenty returns a limiter that holds more than a benchmark spends.
func plenty(tb testing.TB, limits ...budget.Limit) *Limiter {
	tb.Helper()
	return plentyWith(tb, nil, limits...)
}

func plentyWith(tb testing.TB, opts []Option, limits ...budget.Limit) *Limiter {
	tb.Helper()
	f := fake.New(tb, 1)
	for i := range limits {
		limits[i].Amount, limits[i].Per = budget.MaxAmount, 24*time.Hour
	}
	f.Put("llm", limits...)
	// However slow the machine is, opening waits for the first credits.
	return stocked(tb, f, newClient(tb, f, append(opts, WithCallTimeout(time.Minute))...))
}

// stockingCost is what stocked spends of each limit.
const stockingCost = 3

// stocked returns a limiter on budget llm that holds half of each limit. The grant is for a
// caller, because a limiter without callers would return it.
func stocked(tb testing.TB, f *fake.Cluster, c *Client, opts ...LimiterOption) *Limiter {
	tb.Helper()
	f.Grant = func(need, left budget.Credits) budget.Credits {
		if need == 1 {
			return 1
		}
		return left / 2
	}
	l, cost := open(tb, c, "llm", append(opts, WithoutPrefetch())...), Cost{}
	for _, name := range l.Status().Names {
		cost[name] = stockingCost
	}
	if err := waitCostByLease(tb.Context(), l.handle, Request{Cost: cost}); err != nil {
		tb.Fatal(err)
	}
	return l
}

// BenchmarkFloorNowAtomic is what no decision that reads both clocks can cost less than (R6, R10).
func BenchmarkFloorNowAtomic(b *testing.B) {
	var spent atomic.Int64
	var sum int64
	b.ReportAllocs()
	for b.Loop() {
		sum += time.Now().UnixNano()
		spent.Add(1)
	}
	if sum == 0 {
		b.Fatal("the clock stands")
	}
}

// BenchmarkFloorSinceAtomic is the same for one that reads the monotonic clock alone.
func BenchmarkFloorSinceAtomic(b *testing.B) {
	var spent atomic.Int64
	var sum time.Duration
	base := time.Now()
	b.ReportAllocs()
	for b.Loop() {
		sum += time.Since(base)
		spent.Add(1)
	}
	if sum == 0 {
		b.Fatal("the clock stands")
	}
}

// BenchmarkFloorHolder is the floor and the holder's own work on one limit.
func BenchmarkFloorHolder(b *testing.B) {
	l := plenty(b, perMinute("requests", 1)).cache
	cost := lease.Cost{1}
	b.ReportAllocs()
	for b.Loop() {
		l.mu.Lock()
		v := l.holder.Admit(l.clock.now(), cost)
		l.mu.Unlock()
		if v != lease.Admitted {
			b.Fatal(v)
		}
	}
}

func allow(b *testing.B, l *Limiter) {
	b.Helper()
	b.ReportAllocs()
	for b.Loop() {
		if !l.Allow().Allowed() {
			b.Fatal("not allowed")
		}
	}
}

func BenchmarkLimiterAllow(b *testing.B) { allow(b, plenty(b, perMinute("requests", 1))) }

func BenchmarkLimiterAllowMonotonic(b *testing.B) {
	allow(b, plentyWith(b, []Option{MonotonicOnly()}, perMinute("requests", 1)))
}

// BenchmarkLimiterAllowParallel is one hot budget on all processors: ns/op is of the wall clock, so
// one processor's over it says how many it is worth.
func BenchmarkLimiterAllowParallel(b *testing.B) {
	l := plenty(b, perMinute("requests", 1))
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if !l.Allow().Allowed() {
				b.Error("not allowed")
				return
			}
		}
	})
}

func BenchmarkLimiterAllowCostThree(b *testing.B) {
	l := plenty(b, perMinute("a", 1), perMinute("b", 1), perMinute("c", 1))
	cost := Cost{"a": 1, "b": 20, "c": 300}
	b.ReportAllocs()
	for b.Loop() {
		if d := l.AllowCost(cost); d.Verdict != Allowed {
			b.Fatal(d.Err())
		}
	}
}

func BenchmarkLimiterAllowDenied(b *testing.B) {
	f := fake.New(b, 1)
	limit := perMinute("requests", 1)
	limit.Per = 24 * time.Hour
	f.Put("llm", limit)
	l := open(b, newClient(b, f), "llm")
	for deadline := time.Now().Add(time.Minute); l.Allow().Verdict != Denied; {
		if time.Now().After(deadline) {
			b.Fatal("not denied within a minute")
		}
	}
	b.ReportAllocs()
	for b.Loop() {
		if d := l.Allow(); d.Verdict != Denied {
			b.Fatal(d.Verdict)
		}
	}
}

// Benchmarks for bench/baseline.tsv, which counts instructions of the whole process: what they
// prepare is little, and the same each time.

// counted is a clock that shows how often it was read: what is due each millisecond would be
// counted more often on a slower machine.
func counted() func() lease.Reading {
	var reads atomic.Int64
	return func() lease.Reading {
		n := reads.Add(1) + int64(time.Hour)
		return lease.Reading{Mono: n, Wall: n}
	}
}

// pauseScheduler stops a client's ticks until the benchmark ends. They follow real time, so a busy
// machine has more of them, and each one makes the limiter's mutex contended for a time slice.
func pauseScheduler(b *testing.B, c *Client) {
	s := c.scheduler
	s.close()
	b.Cleanup(func() {
		s.stop = make(chan struct{})
		s.task.Go(s.run)
	})
}

// countedLimiter returns a limiter with plenty of credits, whose work does not depend on real time.
func countedLimiter(b *testing.B, limits ...budget.Limit) *Limiter {
	b.Helper()
	l := plentyWith(b, []Option{WithClock(counted())}, limits...)
	pauseScheduler(b, l.client)
	return l
}

// BenchmarkCountAllow is an admission on a lease that is held.
func BenchmarkCountAllow(b *testing.B) {
	allow(b, countedLimiter(b, perMinute("requests", 1)))
}

// BenchmarkCountCostThree is one of three limits.
func BenchmarkCountCostThree(b *testing.B) {
	l := countedLimiter(b, perMinute("a", 1), perMinute("b", 1), perMinute("c", 1))
	cost := Cost{"a": 1, "b": 20, "c": 300}
	b.ReportAllocs()
	for b.Loop() {
		if !l.AllowCost(cost).Allowed() {
			b.Fatal("not allowed")
		}
	}
}

// BenchmarkCountReserve is a reservation that is there at once, and is settled with half of it.
func BenchmarkCountReserve(b *testing.B) {
	reserveAndSettle(b, countedLimiter(b, perMinute("tokens", 1)))
}

// BenchmarkCountDenied is a denial that is cached.
func BenchmarkCountDenied(b *testing.B) {
	f := fake.New(b, 1)
	limit := perMinute("requests", 1)
	limit.Per = 24 * time.Hour
	f.Put("llm", limit)
	l := open(b, newClient(b, f, WithClock(counted())), "llm")
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for {
		d, err := admitByLease(ctx, l.handle, Request{N: 1})
		if err != nil {
			b.Fatal(err)
		}
		if d.Verdict == Denied {
			break
		}
	}
	pauseScheduler(b, l.client)
	b.ReportAllocs()
	for b.Loop() {
		if d := l.Allow(); d.Verdict != Denied {
			b.Fatal(d.Verdict)
		}
	}
}

// BenchmarkCountKey admits on each of 100 keys in turn.
func BenchmarkCountKey(b *testing.B) {
	k, keys := heldKeys(b, 100, counted(), aDay("requests"))
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		if d := k.For(keys[i%len(keys)]).AllowN(1); d.Verdict != Allowed {
			b.Fatal(d.Err())
		}
	}
}

// BenchmarkDeniedErrorText measures the message that an agent sends with every denial.
func BenchmarkDeniedErrorText(b *testing.B) {
	err := &DeniedError{Budget: "api", Metric: "requests", Per: time.Hour,
		RetryAfter: 1234567 * time.Millisecond}
	b.ReportAllocs()
	for b.Loop() {
		_ = err.Error()
	}
}
