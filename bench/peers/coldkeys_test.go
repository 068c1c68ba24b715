package peers

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/testcluster"
)

const (
	coldCallers = 256
	// The systems take turns for coldRounds rounds, so that both see the same machine.
	coldRounds = 3
	coldRound  = 2 * time.Second
	// Each key may make coldAmount requests per coldPer.
	coldAmount = 100
	coldPer    = time.Minute
)

// BenchmarkColdKeys decides the first request of keys that were never used: with one keyed limiter
// on three node processes that sync their logs, and with a counter in one Redis without
// persistence. It reports the medians of the rounds.
func BenchmarkColdKeys(b *testing.B) {
	var keys atomic.Int64
	newKey := func() string { return "user-" + strconv.FormatInt(keys.Add(1), 10) }
	central := slices.Repeat([]caller{coldRedis(b, newKey)}, coldCallers)
	leased := slices.Repeat([]caller{coldLeased(b, newKey)}, coldCallers)
	rate := func(all []caller, length time.Duration) float64 {
		admitted, took, _ := drive(b, all, length, 1)
		return float64(admitted) / took.Seconds()
	}
	rate(leased, warmUp)
	rate(central, warmUp)
	var ours, theirs []float64
	for b.Loop() {
		for range coldRounds {
			ours, theirs = append(ours, rate(leased, coldRound)), append(theirs, rate(central, coldRound))
		}
	}
	slices.Sort(ours)
	slices.Sort(theirs)
	middle := len(ours) / 2
	b.ReportMetric(ours[middle], "keys/s")
	b.ReportMetric(theirs[middle], "redis-keys/s")
	b.ReportMetric(ours[middle]/theirs[middle], "times-redis")
	b.ReportMetric(0, "ns/op") // the length of a run is fixed
}

func coldLeased(b *testing.B, newKey func() string) caller {
	binary := testcluster.Build(b, "../..", "./cmd/leased")
	cluster := testcluster.New(b, testcluster.Config{Mode: testcluster.Subprocess,
		Nodes: leasedNodes, Command: func(string) []string { return []string{binary, "serve"} }})
	cluster.Put(budget.Budget{Name: "users", Keyed: true,
		Limits: []budget.Limit{{Metric: "requests", Amount: coldAmount, Per: coldPer}}})
	users, err := cluster.Client().Keyed(b.Context(), "users")
	if err != nil {
		b.Fatal(err)
	}
	return func(ctx context.Context) error {
		d, err := users.For(newKey()).Decide(ctx, 1)
		if err != nil {
			return err
		}
		return d.Err()
	}
}

func coldRedis(b *testing.B, newKey func() string) caller {
	address := startRedis(b, []string{"--save", "", "--appendonly", "no"})
	c := redis.NewClient(
		&redis.Options{Addr: address, PoolSize: coldCallers, MinIdleConns: coldCallers})
	b.Cleanup(func() {
		if err := c.Close(); err != nil {
			b.Error(err)
		}
	})
	return func(ctx context.Context) error {
		key := newKey()
		n, err := countInWindow.Run(ctx, c, []string{key}, coldAmount, coldPer.Milliseconds()).Int()
		if err == nil && n != 1 {
			err = fmt.Errorf("%w: key %s", errRefused, key)
		}
		return err
	}
}
