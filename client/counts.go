package client

import (
	"errors"
	"sync/atomic"

	"github.com/leased-io/leased/client/internal/pipeline"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/lease"
)

// decisionCounts are the Counters of all decisions but those of the lock-free pool, and of the
// batches that have carried them.
type decisionCounts struct {
	verdicts                                   [verdictCount]atomic.Uint64
	waited, slotsLost, calls, retries, unknown atomic.Uint64
}

func (c *decisionCounts) attempted(a pipeline.Attempt) {
	c.calls.Add(1)
	if a.Retry {
		c.retries.Add(1)
	}
	if undecided, is := errors.AsType[*rpc.Undecided](a.Err); is && !undecided.Harmless {
		c.unknown.Add(1)
	}
}

func (c *decisionCounts) load() Counters {
	counters := Counters{Waited: c.waited.Load(), SlotsLost: c.slotsLost.Load(), Calls: c.calls.Load(),
		Retries: c.retries.Load(), Unknown: c.unknown.Load()}
	for v := range verdictCount {
		counters.count(v, c.verdicts[v].Load())
	}
	return counters
}

// count counts a decision, also for the limit that has rejected it.
func (s *setup) count(d Decision) {
	s.counts.verdicts[d.Verdict].Add(1)
	s.record.counts.verdicts[d.Verdict].Add(1)
	switch {
	case d.Decider == nil || d.refused == nil:
	case d.Verdict == TooLarge:
		d.refused.tooLarge.Add(1)
	case d.Verdict == Denied && d.Blocked:
		d.refused.blocked.Add(1)
	case d.Verdict == Denied:
		d.refused.usedUp.Add(1)
	}
}

// spent adds the cost of a direct decision to the metrics.
func (p *directPath) spent(cost lease.Cost) {
	for i, n := range cost {
		if by := &p.exhausted[i]; by.refused != nil && n > 0 && !by.limit.Concurrent() {
			by.refused.spentDirectly.Add(int64(n))
		}
	}
}

// correctSpent replaces what a hold has reserved with what it has used, in the metrics.
func (s *setup) correctSpent(lay *layout, reserved, used lease.Cost) {
	for i, limit := range lay.Limits() {
		if used[i] == reserved[i] || limit.Concurrent() {
			continue
		}
		if r := s.record.limit(limit); r != nil {
			r.spentDirectly.Add(int64(used[i] - reserved[i]))
		}
	}
}
