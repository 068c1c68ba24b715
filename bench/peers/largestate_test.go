package peers

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/test/testcluster"
)

var largeKeys = flag.Int64("large.keys", 10_000_000, "the accounts of BenchmarkLargeState")

const (
	// The baseline has one in smallRatio of the keys. It is short, so it runs smallRuns times before
	// the large run and as often after it, each time on a new cluster.
	smallRatio = 20
	smallRuns  = 2
	// backgroundPerSec is the request rate during the operations, from backgroundCallers callers.
	backgroundPerSec  = 5000
	backgroundCallers = 50
)

// largeCluster is three node processes with one long limit for each user.
type largeCluster struct {
	*testcluster.Cluster
	binary string
	web    map[string]string // the HTTP address of each node
	decide decideFunc
	peakMB map[string]float64 // of each node, over its restarts
}

// BenchmarkLargeState makes one request for each of ten million keys, beside half a million. Then
// it checks and times the operations of largestate_operations_test.go under load. It fails if
// any request does. It needs Linux and about 10 GB of memory.
func BenchmarkLargeState(b *testing.B) {
	binary := allSystems(b).binary
	for b.Loop() {
		var rates, tails []float64
		runSmall := func() {
			for range smallRuns {
				c := startLarge(b, binary).withBudget(b)
				rate, tail := c.request(b, *largeKeys/smallRatio, newUsers.key)
				rates, tails = append(rates, rate), append(tails, tail)
				b.Logf("baseline: %.0f decisions/s, p99.9 %s", rate, time.Duration(tail))
				c.Close()
			}
		}
		runSmall()
		c := startLarge(b, binary).withBudget(b)
		rate, tail := c.request(b, *largeKeys, newUsers.key)
		report(b, rate, "large-decisions/s")
		report(b, tail, "large-p99.9-ns")
		c.reportPeak(b, "filled")
		backup := c.operate(b)
		c.Close()
		runSmall()
		report(b, mean(rates), "small-decisions/s")
		report(b, mean(tails), "small-p99.9-ns")
		checkRestore(b, startLarge(b, binary), backup)
	}
	b.ReportMetric(0, "ns/op") // it includes the start of the servers
}

// report reports a metric. It also prints it at once, because the benchmark takes minutes.
func report(b *testing.B, value float64, unit string) {
	b.ReportMetric(value, unit)
	if testing.Verbose() {
		fmt.Printf("%s: %.4g\n", unit, value)
	}
}

func mean(values []float64) (m float64) {
	for _, v := range values {
		m += v / float64(len(values))
	}
	return m
}

func startLarge(b *testing.B, binary string) *largeCluster {
	c := &largeCluster{binary: binary, web: map[string]string{}, peakMB: map[string]float64{}}
	c.Cluster = testcluster.New(b, testcluster.Config{Mode: testcluster.Subprocess, Nodes: leasedNodes,
		Spares: 1, Command: func(id string) []string {
			c.web[id] = testcluster.ReserveAddress(b)
			return []string{binary, "serve", "--http-listen", c.web[id]}
		}})
	return c
}

func largeBudget() budget.Budget { return perUserBudget(budget.KindWindow, memoryPer) }

func (c *largeCluster) withBudget(b *testing.B) *largeCluster {
	c.Put(largeBudget())
	var err error
	if c.decide, err = openLeased(b.Context(), c.Client(), largeBudget()); err != nil {
		b.Fatal(err)
	}
	return c
}

// admit makes one request of a key, and returns an error unless it is admitted.
func (c *largeCluster) admit(ctx context.Context, key string) error {
	if admitted, err := c.decide(ctx, key); !admitted {
		return fmt.Errorf("key %s: %w", key, errors.Join(errRefused, err))
	}
	return nil
}

// request makes n requests in a closed loop, and each must be admitted. It returns the requests per
// second, and the 99.9th percentile of their latency in nanoseconds.
func (c *largeCluster) request(b *testing.B, n int64, key func(int64) string) (rate, tail float64) {
	var next atomic.Int64
	var callers sync.WaitGroup
	var mu sync.Mutex
	var failure error
	latency, start := newHistogram(), time.Now()
	for range perUserCallers {
		callers.Go(func() {
			var err error
			own := newHistogram()
			for i := next.Add(1) - 1; i < n && err == nil; i = next.Add(1) - 1 {
				began := time.Now()
				err = errors.Join(c.admit(b.Context(), key(i)), own.RecordValue(int64(time.Since(began))))
			}
			mu.Lock()
			defer mu.Unlock()
			latency.Merge(own)
			failure = cmp.Or(failure, err)
		})
	}
	callers.Wait()
	if failure != nil {
		b.Fatal(failure)
	}
	return float64(n) / time.Since(start).Seconds(), float64(latency.ValueAtQuantile(99.9))
}

// underLoad runs an operation while random existing users make requests, all of which must be
// admitted. It reports the operation's duration, and the longest that a request took.
func (c *largeCluster) underLoad(b *testing.B, name string, operation func()) {
	var callers sync.WaitGroup
	errs, slowest := make([]error, backgroundCallers), make([]time.Duration, backgroundCallers)
	ctx, stop := context.WithCancel(b.Context())
	for i := range backgroundCallers {
		callers.Go(func() {
			tick := time.NewTicker(backgroundCallers * time.Second / backgroundPerSec)
			defer tick.Stop()
			for ; errs[i] == nil && ctx.Err() == nil; <-tick.C {
				began := time.Now()
				errs[i] = c.admit(b.Context(), newUsers.key(rand.Int64N(*largeKeys)))
				slowest[i] = max(slowest[i], time.Since(began))
			}
		})
	}
	defer func() { // also if the operation calls b.Fatal
		stop()
		callers.Wait()
		if err := cmp.Or(errs...); err != nil {
			b.Errorf("a request failed during %s: %v", name, err)
		}
		report(b, float64(slices.Max(slowest)), name+"-slowest-request-ns")
	}()
	began := time.Now()
	operation()
	report(b, float64(time.Since(began)), name+"-ns")
}

// reportPeak reports the largest resident set that any node has had so far.
func (c *largeCluster) reportPeak(b *testing.B, name string) {
	c.measurePeaks(b)
	report(b, slices.Max(slices.Collect(maps.Values(c.peakMB))), name+"-node-MB")
}

func (c *largeCluster) measurePeaks(b *testing.B) {
	for _, id := range c.Running() {
		peak, err := peakMegabytes(c.Process(id).PID())
		if err != nil {
			b.Fatal(err)
		}
		c.peakMB[id] = max(c.peakMB[id], peak)
	}
}
