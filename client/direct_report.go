package client

import (
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"time"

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
		p.spent(key, cost)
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
	key, _ = direct.TraceKey(key)
	for i, n := range cost {
		if by := &p.exhausted[i]; n > 0 {
			p.sink(trace.Event{Kind: trace.KindShadow, Budget: by.LimitOf, Key: key, Metric: by.Metric,
				Per: int64(by.Per), N: int64(n), Count: 1, First: now, Last: now})
		}
	}
}

// usedEvents sums up the admitted costs of each key until the observer is told, every reportEvery.
type usedEvents struct {
	mu    sync.Mutex
	byKey map[string]lease.Cost // at most maxEvents; nil if no flush is scheduled
}

// spent adds an admitted cost to the metrics, and to the next EventUsed of its key.
func (p *directPath) spent(key string, cost lease.Cost) {
	for i, n := range cost {
		if of := p.exhausted[i].refused; of != nil && n > 0 {
			of.spentDirectly.Add(int64(n))
		}
	}
	if p.client.observer == nil || isFree(cost) {
		return
	}
	u := &p.used
	u.mu.Lock()
	if u.byKey == nil {
		u.byKey = make(map[string]lease.Cost)
		time.AfterFunc(reportEvery, p.flushUsed)
	}
	sum := u.byKey[key]
	if sum == nil {
		sum = make(lease.Cost, len(cost))
		u.byKey[strings.Clone(key)] = sum
	}
	addCost(sum, cost, 1)
	full := len(u.byKey) >= maxEvents
	u.mu.Unlock()
	if full {
		p.flushUsed()
	}
}

func (p *directPath) flushUsed() {
	p.used.mu.Lock()
	byKey := p.used.byKey
	p.used.byKey = nil
	p.used.mu.Unlock()
	for key, cost := range byKey {
		of := p.standalone
		if p.keys != nil {
			of = keyOf(key).account()
		}
		p.client.observer.tell(Event{Kind: EventUsed, Budget: p.budget, Key: of.String(),
			Limits: p.terms.layout.uses(cost, p.budget)})
	}
}
