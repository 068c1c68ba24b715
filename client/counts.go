package client

import (
	"errors"
	"sync/atomic"

	"github.com/leased-io/leased/client/internal/pipeline"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/lease"
)

// decisionCounts are the Counters of a limiter, or of all limiters of a budget.
type decisionCounts struct {
	verdicts                                   [verdictCount]atomic.Uint64
	waited, slotsLost, calls, retries, unknown atomic.Uint64
	// The decisions of lock-free pools are not in verdicts, and lag until flushCountsLocked.
	poolAdmitted, poolDenied atomic.Uint64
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
		Retries: c.retries.Load(), Unknown: c.unknown.Load(),
		Admitted: c.poolAdmitted.Load(), Denied: c.poolDenied.Load()}
	for v := range verdictCount {
		counters.count(v, c.verdicts[v].Load())
	}
	return counters
}

// allCounts returns the counts of the limiter and those of its budget.
func (s *setup) allCounts() [2]*decisionCounts {
	return [2]*decisionCounts{&s.counts, &s.record.counts}
}

// flushCountsLocked counts the decisions that the cache's pools have made since the last flush.
func (l *leaseCache) flushCountsLocked() {
	tally := l.holder.Reclaim(l.clock.now())
	for _, c := range l.allCounts() {
		c.poolAdmitted.Add(tally.Admitted - l.usage.admitted)
		c.poolDenied.Add(tally.Refused - l.usage.denied)
	}
	l.usage.admitted, l.usage.denied = tally.Admitted, tally.Refused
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
