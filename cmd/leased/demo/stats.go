package demo

import (
	"cmp"
	"errors"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/leased-io/leased/client"
)

// maxOutcomes bounds the outcomes that are kept after the kill: those of the longest election that
// the demo waits for, at the highest request rate.
const maxOutcomes = int(electTimeout/time.Second) * maxPerSec

// outcome is how one request ended.
type outcome struct {
	arrived time.Time
	latency time.Duration
	local   bool  // decided without waiting for the cluster
	err     error // nil: admitted
}

// phaseStats aggregates the outcomes of a phase's requests. It is safe for concurrent use.
type phaseStats struct {
	mu            sync.Mutex
	requests      Requests
	local, remote *hdrhistogram.Histogram // decision latency in nanoseconds
	// outcomes are kept while keep is set, because the end of a failover is known only afterwards.
	keep     bool
	outcomes []outcome
}

func newPhaseStats() *phaseStats {
	const digits = 3
	return &phaseStats{
		local:  hdrhistogram.New(1, int64(time.Minute), digits),
		remote: hdrhistogram.New(1, int64(time.Minute), digits),
	}
}

// offer counts a request, which is unfinished until its outcome is recorded.
func (s *phaseStats) offer() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests.Offered++
	s.requests.Cut++
}

func (s *phaseStats) record(o outcome) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.keep && len(s.outcomes) < maxOutcomes {
		s.outcomes = append(s.outcomes, o)
	}
	s.requests.Cut--
	if decided := s.requests.count(o); !decided {
		return
	}
	h := s.remote
	if o.local {
		h = s.local
	}
	_ = h.RecordValue(min(int64(o.latency), h.HighestTrackableValue())) // the value is in range
}

// keepOutcomes makes the following outcomes available to between.
func (s *phaseStats) keepOutcomes() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keep = true
}

// between counts the requests that arrived in [from, to), and those of them admitted locally.
func (s *phaseStats) between(from, to time.Time) (requests Requests, admittedLocally int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, o := range s.outcomes {
		if o.arrived.Before(from) || !o.arrived.Before(to) {
			continue
		}
		requests.Offered++
		requests.count(o)
		if o.local && o.err == nil {
			admittedLocally++
		}
	}
	return requests, admittedLocally
}

func (s *phaseStats) counts() Requests {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.requests
}

// phase returns the figures so far, without those of the steps.
func (s *phaseStats) phase(name string) Phase {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Phase{Name: name, Requests: s.requests, Local: summarize(s.local),
		Remote: summarize(s.remote)}
}

func summarize(h *hdrhistogram.Histogram) Decisions {
	return Decisions{
		Count:     h.TotalCount(),
		MedianSec: time.Duration(h.ValueAtQuantile(50)).Seconds(),
		P99Sec:    time.Duration(h.ValueAtQuantile(99)).Seconds(),
	}
}

// count adds an outcome, and reports whether it is a decision rather than a failure.
func (r *Requests) count(o outcome) (decided bool) {
	switch {
	case o.err == nil:
		r.Admitted++
	case errors.Is(o.err, client.ErrDenied):
		r.Denied++
	default:
		r.add(Requests{Failed: 1, Failure: o.err.Error()})
		return false
	}
	return true
}

func (r *Requests) add(other Requests) {
	r.Offered += other.Offered
	r.Admitted += other.Admitted
	r.Denied += other.Denied
	r.Cut += other.Cut
	r.Failed += other.Failed
	r.Failure = cmp.Or(r.Failure, other.Failure)
}
