package bench

import (
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/test/testcluster"
)

// BenchmarkUsageHistory measures the grants per second of three node processes for a budget whose
// history keeps every key, and for one without history. Each key gets one grant. The budgets take
// turns, so that both see the same machine.
func BenchmarkUsageHistory(b *testing.B) {
	const round = 2_000
	cluster := testcluster.New(b, testcluster.Config{Mode: testcluster.Subprocess, Nodes: 3})
	histories := [2]budget.History{{}, {Hours: 48, Days: 62, Keys: *keyCount}}
	var limiters [2]*client.KeyedLimiter
	for i := range histories {
		name := "b" + strconv.Itoa(i)
		cluster.Put(budget.Budget{Name: name, Keyed: true, History: &histories[i],
			Limits: []budget.Limit{{Metric: "requests", Amount: 100, Per: time.Hour}}})
		var err error
		if limiters[i], err = cluster.Client().Keyed(b.Context(), name); err != nil {
			b.Fatal(err)
		}
	}
	var took [2]time.Duration
	for b.Loop() {
		for first := 0; first < *keyCount; first += round {
			for turn := range limiters {
				i := (turn + first/round) % len(limiters)
				took[i] += grantKeys(b, limiters[i], first, min(first+round, *keyCount))
			}
		}
	}
	b.ReportMetric(float64(*keyCount)/took[1].Seconds(), "grants/s")
	b.ReportMetric(took[0].Seconds()/took[1].Seconds(), "times-no-history")
	b.ReportMetric(0, "ns/op")
}

// grantKeys makes one request for each key in [first, end), from 256 callers.
func grantKeys(b *testing.B, limiter *client.KeyedLimiter, first, end int) time.Duration {
	var next atomic.Int64
	var callers sync.WaitGroup
	began := time.Now()
	for range 256 {
		callers.Go(func() {
			for key := first + int(next.Add(1)) - 1; key < end; key = first + int(next.Add(1)) - 1 {
				if err := decideOnce(limiter.For("user-" + strconv.Itoa(key))); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	callers.Wait()
	return time.Since(began)
}
