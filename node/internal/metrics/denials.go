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
				d.addLocked(fsm.Refusal{Limit: ask.Limit, Reason: fsm.Reason(ask.Reason),
					Shadow: ask.Shadow}, now)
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

var (
	denialLabels = []string{"budget", "metric", "kind", "per", "reason"}

	deniedDesc = prometheus.NewDesc("leased_denials_total",
		"Credit requests denied by this node as the leader, by limit and reason.", denialLabels, nil)
	shadowDeniedDesc = prometheus.NewDesc("leased_shadow_denials_total",
		"The part of leased_denials_total that shadow mode did not enforce.", denialLabels, nil)
)

// tellDenials tells how often each limit has denied.
func tellDenials(to chan<- prometheus.Metric, all []overview.Denial) {
	totals := map[[5]string]uint64{}
	for _, d := range all {
		labels := [...]string{d.Budget, d.Metric, d.Kind, d.Per + d.ZoneSuffix, d.Reason}
		if totals[labels] += d.Count; d.Shadow {
			to <- prometheus.MustNewConstMetric(shadowDeniedDesc, prometheus.CounterValue,
				float64(d.Count), labels[:]...)
		}
	}
	for labels, n := range totals { // in any order, as all series
		to <- prometheus.MustNewConstMetric(deniedDesc, prometheus.CounterValue, float64(n), labels[:]...)
	}
}
