package peers

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
)

// The budget that is served: replicas share it, and each request takes one credit.
const (
	replicas     = 10
	servedAmount = 100_000
	servedPer    = 10 * time.Second
)

// replica decides on one request.
type replica func(context.Context) (admitted bool, err error)

// servers open the replicas of a fleet, whose budget is new.
var servers = []struct {
	name string
	open func(b *testing.B) []replica
}{
	{"leased", func(b *testing.B) []replica {
		return leasedReplicas(b, func(l *client.Limiter) replica {
			return func(context.Context) (bool, error) { return l.Allow().Allowed(), nil }
		})
	}},
	{"leased-decide", func(b *testing.B) []replica {
		return leasedReplicas(b, func(l *client.Limiter) replica {
			return func(ctx context.Context) (bool, error) {
				d, err := l.Decide(ctx, 1)
				return d.Allowed(), err
			}
		})
	}},
	{"redis", redisReplicas},
}

// BenchmarkFalseRefusals has a fleet want less than there is, and counts the requests that are
// refused all the same. Requests come at random instants.
func BenchmarkFalseRefusals(b *testing.B) {
	for _, load := range []struct {
		name    string
		percent float64
	}{{"load=40", 40}, {"load=80", 80}, {"load=95", 95}} {
		for _, server := range servers {
			b.Run(server.name+"/"+load.name, func(b *testing.B) {
				all := server.open(b)
				var offered, admitted int64
				for b.Loop() {
					o, a, _ := play(b, all, load.percent, 0, servedPer)
					offered, admitted = offered+o, admitted+a
				}
				b.ReportMetric(float64(offered-admitted)*1e6/float64(offered), "refusals/1M")
				b.ReportMetric(0, "ns/op")
			})
		}
	}
}

// BenchmarkMovingDemand has a fleet want a tenth more than there is, all of it at one replica at a
// time, which changes every two seconds. It reports which part of the budget is used.
func BenchmarkMovingDemand(b *testing.B) {
	const percent, moves = 110, 2 * time.Second
	for _, server := range servers {
		b.Run(server.name, func(b *testing.B) {
			all := server.open(b)
			play(b, all, percent, moves, servedPer) // up to the steady state
			var could, admitted float64
			for b.Loop() {
				offered, a, took := play(b, all, percent, moves, 2*servedPer)
				// A busy machine offers less.
				could += min(float64(offered), servedAmount*float64(took)/float64(servedPer))
				admitted += float64(a)
			}
			b.ReportMetric(admitted/could, "used")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// play offers requests for a while, in percent of the budget. If the demand moves, all of it is at
// one replica at a time. A machine that is busy takes longer than length.
func play(b *testing.B, all []replica, percent float64, moves, length time.Duration) (
	offered, admitted int64, took time.Duration,
) {
	b.Helper()
	const tick = time.Millisecond
	mean := servedAmount * percent / 100 * float64(tick) / float64(servedPer)
	if moves == 0 {
		mean /= float64(len(all))
	}
	var (
		asking sync.WaitGroup
		mu     sync.Mutex
		errs   error
	)
	start := time.Now()
	for i, ask := range all {
		asking.Go(func() {
			var mine int64
			var got atomic.Int64
			rng := rand.New(rand.NewPCG(1, uint64(i)))
			ticks := time.NewTicker(tick)
			defer ticks.Stop()
			for done := time.Duration(0); done < length; done += tick { // late ticks are made up for
				for time.Since(start) < done {
					<-ticks.C
				}
				if moves > 0 && int(done/moves)*3%len(all) != i {
					continue
				}
				var requests sync.WaitGroup // those of one tick come at once
				for range poisson(rng, mean) {
					mine++
					requests.Go(func() {
						ok, err := ask(b.Context())
						if err != nil {
							mu.Lock()
							defer mu.Unlock()
							errs = errors.Join(errs, err)
						}
						if ok {
							got.Add(1)
						}
					})
				}
				requests.Wait()
			}
			mu.Lock()
			defer mu.Unlock()
			offered, admitted = offered+mine, admitted+got.Load()
		})
	}
	asking.Wait()
	if errs != nil {
		b.Fatal(errs)
	}
	return offered, admitted, time.Since(start)
}

// poisson draws how many requests come in a tick (Knuth 2, section 3.4.1).
func poisson(rng *rand.Rand, mean float64) (n int) {
	for p := rng.Float64(); p > math.Exp(-mean); p *= rng.Float64() {
		n++
	}
	return n
}

func leasedReplicas(b *testing.B, ask func(*client.Limiter) replica) (all []replica) {
	endpoints := startLeased(b)
	for range replicas {
		c := connectLeased(b, endpoints)
		put(b, c, budget.Budget{Name: "served", Limits: []budget.Limit{{
			Metric: "requests", Amount: servedAmount, Per: servedPer}}})
		l, err := c.Limiter(b.Context(), "served")
		if err != nil {
			b.Fatal(err)
		}
		all = append(all, ask(l))
	}
	return all
}

// countInWindow counts a request in a window that begins with the first one.
var countInWindow = redis.NewScript(`
	local n = redis.call("INCR", KEYS[1])
	if n == 1 then redis.call("PEXPIRE", KEYS[1], ARGV[2]) end
	return n <= tonumber(ARGV[1]) and 1 or 0`)

func redisReplicas(b *testing.B) (all []replica) {
	address := startRedis(b, []string{"--save", "", "--appendonly", "no"})
	for range replicas {
		c := redis.NewClient(&redis.Options{Addr: address})
		b.Cleanup(func() {
			if err := c.Close(); err != nil {
				b.Error(err)
			}
		})
		all = append(all, func(ctx context.Context) (bool, error) {
			n, err := countInWindow.Run(ctx, c, []string{"served"}, servedAmount,
				servedPer.Milliseconds()).Int()
			return n == 1, err
		})
	}
	return all
}

// BenchmarkComeback has one process give back a whole budget while a thousand limiters of ten
// others wait, and reports after how long they have it. Redis holds nothing ahead, so nothing comes
// back.
func BenchmarkComeback(b *testing.B) {
	const waiting, processes = 1000, 10
	endpoints := startLeased(b)
	rich := connectLeased(b, endpoints)
	var took []time.Duration
	for b.Loop() {
		name := "comeback-" + time.Now().Format("150405.000")
		put(b, rich, budget.Budget{Name: name, Limits: []budget.Limit{{
			Metric: "requests", Amount: waiting, Per: time.Hour}}})
		all, err := rich.Limiter(b.Context(), name)
		if err != nil {
			b.Fatal(err)
		}
		// The leader would recall an unspent lease at the first request of another limiter.
		held, err := all.Reserve(b.Context(), client.Cost{"requests": waiting})
		if err != nil {
			b.Fatal(err)
		}
		var (
			asking sync.WaitGroup
			mu     sync.Mutex
			errs   error
		)
		refused := make(chan error, waiting)
		var returned time.Time
		for range processes {
			c := connectLeased(b, endpoints)
			for range waiting / processes {
				asking.Go(func() {
					l, err := c.Limiter(b.Context(), name)
					if err == nil {
						err = denied(b.Context(), l)
					}
					refused <- err
					if err == nil {
						err = l.Wait(b.Context(), 1)
					}
					mu.Lock()
					defer mu.Unlock()
					errs, took = errors.Join(errs, err), append(took, time.Since(returned))
				})
			}
		}
		for range waiting {
			if err := <-refused; err != nil {
				b.Fatal(err)
			}
		}
		mu.Lock()
		returned = time.Now()
		mu.Unlock()
		held.Cancel()
		if err := all.Close(b.Context()); err != nil {
			b.Fatal(err)
		}
		asking.Wait()
		if errs != nil {
			b.Fatal(errs)
		}
	}
	slices.Sort(took)
	b.ReportMetric(float64(took[len(took)/2]), "p50-ns")
	b.ReportMetric(float64(took[len(took)*99/100]), "p99-ns")
	b.ReportMetric(0, "ns/op")
}

// denied asks for a credit, and wants the leader to say that there is none.
func denied(ctx context.Context, l *client.Limiter) error {
	d, err := l.Decide(ctx, 1)
	if err == nil && d.Verdict != client.Denied {
		err = fmt.Errorf("%v, want denied: nothing has come back", d.Verdict)
	}
	return err
}
