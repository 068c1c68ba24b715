package throttlekit

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	pb "github.com/leased-io/leased/agent/throttlekitv1"
)

const (
	statsWindow = time.Minute
	// trackedKeys bounds the keys that are counted for one list, of which topKeys are reported.
	trackedKeys, topKeys = 128, 10
	maxKeyLen            = 256
	latencySamples       = 256
	recentDenials        = 100
	maxWatchers          = 64
	// watchBuffer bounds the denials that wait for one watcher. Further ones are dropped.
	watchBuffer = 64
)

// stats counts one agent's decisions for the Monitor service.
type stats struct {
	mu       sync.Mutex
	policies map[string]*policyStats
	denials  []*pb.DenialEvent // the oldest first
	watchers map[chan *pb.DenialEvent]struct{}
}

// policyStats counts the decisions of the window that began at since.
type policyStats struct {
	since                 time.Time
	allowed, denied       int64
	requested, deniedKeys keyCounts
	latencies             []float64 // the latest samples, in milliseconds
}

// keyCounts estimates the most frequent keys, by the algorithm of Misra and Gries. A count is too
// low by at most one trackedKeys-th of all requests.
type keyCounts map[string]int64

func (c keyCounts) add(key string) {
	if _, tracked := c[key]; tracked || len(c) < trackedKeys {
		c[key]++
		return
	}
	for other := range c {
		if c[other]--; c[other] == 0 {
			delete(c, other)
		}
	}
}

func (c keyCounts) top() (top []*pb.KeyCount) {
	keys := slices.SortedFunc(maps.Keys(c), func(a, b string) int {
		return cmp.Or(cmp.Compare(c[b], c[a]), cmp.Compare(a, b))
	})
	for _, key := range keys[:min(len(keys), topKeys)] {
		top = append(top, &pb.KeyCount{Key: key, Count: c[key]})
	}
	return top
}

// keep drops the counters of the policies that a configuration lacks.
func (s *stats) keep(c *Config) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.policies, func(name string, _ *policyStats) bool {
		return c.policies[name] == nil
	})
}

func (s *stats) windowLocked(policy string, now time.Time) *policyStats {
	w := s.policies[policy]
	if w == nil || now.Sub(w.since) >= statsWindow {
		w = &policyStats{since: now, requested: keyCounts{}, deniedKeys: keyCounts{}}
		if s.policies == nil {
			s.policies = map[string]*policyStats{}
		}
		s.policies[policy] = w
	}
	return w
}

func (s *stats) record(p *policy, key, axis string, d *pb.Decision, began time.Time) {
	if len(key) > maxKeyLen {
		key = strings.Clone(strings.ToValidUTF8(key[:maxKeyLen], ""))
	}
	key = strings.ToValidUTF8(key, "\uFFFD") // the Monitor could not encode its response
	now := time.Now()
	took := now.Sub(began).Seconds() * 1000
	s.mu.Lock()
	defer s.mu.Unlock()
	w := s.windowLocked(p.name, now)
	if len(w.latencies) < latencySamples {
		w.latencies = append(w.latencies, took)
	} else {
		w.latencies[(w.allowed+w.denied)%latencySamples] = took
	}
	if w.requested.add(key); d.Allowed {
		w.allowed++
		return
	}
	w.denied++
	w.deniedKeys.add(key)
	denial := &pb.DenialEvent{At: now.UnixMilli(), Policy: p.name, Key: key, Axis: axis,
		Limit: d.Limit, Remaining: d.Remaining, RetryAfterMs: d.RetryAfterMs}
	s.denials = append(s.denials[max(0, len(s.denials)-recentDenials+1):], denial)
	for watcher := range s.watchers {
		select {
		case watcher <- denial:
		default:
		}
	}
}

// summarize fills in a policy's counters.
func (s *stats) summarize(summary *pb.PolicySummary) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := s.windowLocked(summary.Name, time.Now())
	summary.Allowed, summary.Denied = w.allowed, w.denied
	summary.TopRequested, summary.TopDenied = w.requested.top(), w.deniedKeys.top()
	if n := len(w.latencies); n > 0 {
		sorted, sum := slices.Sorted(slices.Values(w.latencies)), 0.0
		for _, took := range sorted {
			sum += took
		}
		summary.Latency = &pb.LatencySummary{AvgMs: sum / float64(n), P50Ms: sorted[n/2],
			P99Ms: sorted[n*99/100], MaxMs: sorted[n-1], N: int64(n)}
	}
}

func (s *stats) recent() []*pb.DenialEvent {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.denials)
}

// watch returns a channel of denials and the function that ends it, or nil if there are too many.
func (s *stats) watch() (denials chan *pb.DenialEvent, stop func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.watchers) >= maxWatchers {
		return nil, nil
	}
	if s.watchers == nil {
		s.watchers = map[chan *pb.DenialEvent]struct{}{}
	}
	denials = make(chan *pb.DenialEvent, watchBuffer)
	s.watchers[denials] = struct{}{}
	return denials, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.watchers, denials)
	}
}
