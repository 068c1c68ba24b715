package peers

import (
	"context"
	"math/rand/v2"
	"slices"
	"sort"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

const (
	// The systems take turns in windows, so that all see the same machine. Each figure is the median
	// of its system's windows.
	windows      = 5
	windowLength = 1200 * time.Millisecond

	// Each user may make userAmount requests per userPer.
	userAmount = 100
	userPer    = time.Minute

	perUserCallers = 256
	strictCallers  = 64

	zipfUsers = 1_000_000
	// zipfDraws is the length of the sequence of users that every system is given, and then repeats.
	zipfDraws = 1 << 22
)

// BenchmarkPerUser measures limits that leases cannot serve, on three node processes that sync
// their logs, beside a counter in Redis. The metric of a system is named after it.
func BenchmarkPerUser(b *testing.B) {
	all, fastest := allSystems(b), []string{leasedWAL, plainRedis}
	zipf := zipfSequence()
	for _, kind := range []struct {
		name    string
		kind    budget.Kind
		systems []string
	}{
		{"window", budget.KindWindow, all.names()},
		{"sliding", budget.KindSliding, fastest},
		{"bucket", budget.KindBucket, fastest},
	} {
		policy := perUserBudget(kind.kind, userPer)
		b.Run(kind.name+"/new", func(b *testing.B) {
			compareThroughput(b, all.start(b, policy, kind.systems...), perUserCallers, newUsers)
		})
		b.Run(kind.name+"/zipf", func(b *testing.B) {
			compareThroughput(b, all.start(b, policy, kind.systems...), perUserCallers, zipf)
		})
	}
	b.Run("strict", func(b *testing.B) {
		policy := budget.Budget{Name: "api", Rules: budget.Rules{Mode: budget.ModeStrict},
			Limits: []budget.Limit{{Metric: "requests", Amount: budget.MaxAmount, Per: userPer}}}
		oneKey := workload{key: func(int64) string { return "api" }}
		compareThroughput(b, all.start(b, policy, all.names()...), strictCallers, oneKey)
	})
	b.Run("latency", func(b *testing.B) {
		compareLatency(b, all.start(b, perUserBudget(budget.KindWindow, userPer),
			leasedWAL, leasedBolt, plainRedis, durableRedis))
	})
	b.Run("memory", func(b *testing.B) { compareMemory(b, all) })
}

func perUserBudget(kind budget.Kind, per time.Duration) budget.Budget {
	return budget.Budget{Name: "users", Keyed: true,
		Limits: []budget.Limit{{Metric: "requests", Kind: kind, Amount: userAmount, Per: per}}}
}

// workload is a sequence of requests.
type workload struct {
	key     func(request int64) string
	mayDeny bool // otherwise a denial fails the benchmark
}

var newUsers = workload{key: func(n int64) string { return "user-" + strconv.FormatInt(n, 10) }}

// zipfSequence returns requests whose users follow Zipf's law with exponent 1.
func zipfSequence() workload {
	cumulative, sum := make([]float64, zipfUsers), 0.0
	for i := range cumulative {
		sum += 1 / float64(i+1)
		cumulative[i] = sum
	}
	random, users := rand.New(rand.NewPCG(1, 1)), make([]int32, zipfDraws)
	for i := range users {
		users[i] = int32(sort.SearchFloat64s(cumulative, random.Float64()*sum))
	}
	return workload{mayDeny: true,
		key: func(n int64) string { return newUsers.key(int64(users[n%zipfDraws])) }}
}

// progress is one system's position in a workload.
type progress struct {
	system
	workload
	requests, denied atomic.Int64
}

// next makes the next request.
func (p *progress) next(ctx context.Context) error {
	admitted, err := p.decide(ctx, p.key(p.requests.Add(1)))
	if err != nil || admitted {
		return err
	}
	if !p.mayDeny {
		return errRefused
	}
	p.denied.Add(1)
	return nil
}

// compareThroughput reports the decisions per second of each system under a closed loop. It
// returns how many requests each has decided.
func compareThroughput(b *testing.B, systems []system, callers int, w workload) (requests []int64) {
	all, rates := make([]progress, len(systems)), make([][]float64, len(systems))
	rate := func(i int, length time.Duration) float64 {
		decided, took, _ := drive(b, slices.Repeat([]caller{all[i].next}, callers), length, 1)
		return float64(decided) / took.Seconds()
	}
	for i := range all {
		all[i].system, all[i].workload = systems[i], w
		rate(i, warmUp)
	}
	for range b.N * windows { // the caller may have used b.Loop
		for i := range all {
			rates[i] = append(rates[i], rate(i, windowLength))
		}
	}
	for i := range all {
		p := &all[i]
		requests = append(requests, p.requests.Load())
		b.ReportMetric(median(rates[i]), p.name+"-decisions/s")
		if w.mayDeny {
			share := float64(p.denied.Load()) / float64(p.requests.Load())
			b.ReportMetric(100*share, p.name+"-%denied")
		}
	}
	b.ReportMetric(0, "ns/op") // the length of a run is fixed
	return requests
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }
