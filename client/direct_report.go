package client

import (
	"errors"
	"sync/atomic"

	"github.com/leased-io/leased/client/internal/pipeline"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
)

// directCounts are the Counters of direct decisions.
type directCounts struct {
	verdicts                        [verdictCount]atomic.Uint64
	waited, calls, retries, unknown atomic.Uint64
}

func (c *directCounts) attempted(a pipeline.Attempt) {
	c.calls.Add(1)
	if a.Retry {
		c.retries.Add(1)
	}
	if undecided, is := errors.AsType[*rpc.Undecided](a.Err); is && !undecided.Harmless {
		c.unknown.Add(1)
	}
}

func (c *directCounts) load() Counters {
	counters := Counters{Waited: c.waited.Load(), Calls: c.calls.Load(), Retries: c.retries.Load(),
		Unknown: c.unknown.Load()}
	for v := range verdictCount {
		counters.count(v, c.verdicts[v].Load())
	}
	return counters
}

// report counts a direct decision, and applies shadow mode to it.
func (p *directPath) report(key string, cost lease.Cost, d Decision, shadow bool) Decision {
	p.count(d)
	d = d.withShadowMode(shadow)
	switch d.Verdict {
	case Allowed:
		p.spent(cost)
	case Shadowed:
		p.count(d)
		p.traceShadowed(key, cost)
	default:
	}
	if shadow && d.Allowed() {
		p.recordShadow(p.terms.layout, key, cost, p.shadowOutcome(p.terms.layout, d), 0)
	}
	return d
}

func (p *directPath) count(d Decision) {
	p.direct.counts.verdicts[d.Verdict].Add(1)
	p.record.direct.verdicts[d.Verdict].Add(1)
	countRejection(d)
}

func (p *directPath) traceShadowed(key string, cost lease.Cost) {
	if p.sink == nil {
		return
	}
	now := p.clock.now().Mono
	if direct.HasLabels(key) {
		key = ""
	}
	for i, n := range cost {
		if by := &p.exhausted[i]; n > 0 {
			p.sink(trace.Event{Kind: trace.KindShadow, Budget: by.LimitOf, Key: key, Metric: by.Metric,
				Per: int64(by.Per), N: int64(n), Count: 1, First: now, Last: now})
		}
	}
}

// spent adds an admitted cost to the metrics.
func (p *directPath) spent(cost lease.Cost) {
	for i, n := range cost {
		if of := p.exhausted[i].refused; of != nil && n > 0 {
			of.spentDirectly.Add(int64(n))
		}
	}
}
