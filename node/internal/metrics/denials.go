package metrics

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/overview"
)

// MaxDenied bounds the limits and reasons that denials are counted by. Those of more are left out.
const MaxDenied = 1000

// Denied counts the denials of one limit for one reason.
type Denied struct {
	fsm.Refusal
	Count uint64
	Last  time.Time
}

// denials counts what this node has denied as the leader. The zero value is ready.
type denials struct {
	mu    sync.Mutex
	count map[fsm.Refusal]*Denied
}

// add counts the refusals among the results of a call.
func (d *denials) add(results []fsm.Result) {
	now := time.Now()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.count == nil {
		d.count = map[fsm.Refusal]*Denied{}
	}
	for i := range results {
		d.addLocked(results[i].Refusal, now)
		if answer := results[i].Spend; answer != nil {
			for _, ask := range answer.Denials {
				d.addLocked(fsm.Refusal{Limit: ask.Limit, Reason: fsm.Reason(ask.Reason)}, now)
			}
		}
		if batch := results[i].Decided; batch != nil {
			for _, item := range batch.Denials {
				d.addLocked(item.Refusal, now)
			}
		}
	}
}

func (d *denials) addLocked(r fsm.Refusal, now time.Time) {
	if r.Limit == 0 {
		return
	}
	c := d.count[r]
	if c == nil {
		if len(d.count) >= MaxDenied {
			return
		}
		c = &Denied{Refusal: r}
		d.count[r] = c
	}
	c.Count++
	c.Last = now
}

// Denials returns what was denied, in any order. It forgets what was denied by limits that are not
// in force any more.
func (m *Metrics) Denials(inForce func(limit uint64) bool) []Denied {
	m.denials.mu.Lock()
	all := make([]Denied, 0, len(m.denials.count))
	for _, c := range m.denials.count {
		all = append(all, *c)
	}
	m.denials.mu.Unlock()
	kept := all[:0]
	for _, c := range all { // not under the lock, since inForce may wait for an entry
		if inForce(c.Limit) {
			kept = append(kept, c)
			continue
		}
		m.denials.mu.Lock()
		delete(m.denials.count, c.Refusal)
		m.denials.mu.Unlock()
	}
	return kept
}

var deniedDesc = prometheus.NewDesc("leased_denials_total",
	"Credit requests denied by this node as the leader, by limit and reason.",
	[]string{"budget", "metric", "kind", "per", "reason"}, nil)

// tellDenials tells how often each limit has denied.
func tellDenials(to chan<- prometheus.Metric, all []overview.Denial) {
	for _, d := range all {
		to <- prometheus.MustNewConstMetric(deniedDesc, prometheus.CounterValue, float64(d.Count),
			d.Budget, d.Metric, d.Kind, d.Per, d.Reason)
	}
}
