// Package metrics tells Prometheus what a node does, and how its cluster is.
package metrics

import (
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/leased-io/leased/fsm"
)

// Metrics are those of one node. A nil Metrics counts nothing.
type Metrics struct {
	registry *prometheus.Registry
	decided  [len(kindNames)][fsm.LastCode + 1]atomic.Uint64 // by kind and code
	full     [len(sharedTables)]atomic.Uint64
	entries  prometheus.Histogram
	commits  prometheus.Histogram
	writes   prometheus.Histogram
	waits    prometheus.Histogram
	calls    *prometheus.HistogramVec // by method
	direct   decisions
	denials  denials
	disk     disk
}

// maxScrapes bounds the scrapes that are answered at a time. More are refused.
const maxScrapes = 4

// callSeconds are the bounds of the buckets for what a caller waits for.
var callSeconds = prometheus.ExponentialBuckets(0.0005, 2, 14)

// New returns the metrics of a node, of which look returns the present state.
func New(look func() Look) *Metrics {
	m := &Metrics{
		registry: prometheus.NewRegistry(),
		entries: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "leased_entry_commands",
			Help:    "Commands per log entry proposed by this node.",
			Buckets: prometheus.ExponentialBuckets(1, 4, 6),
		}),
		commits: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "leased_commit_duration_seconds",
			Help:    "Time from the proposal of a log entry until it was applied.",
			Buckets: callSeconds,
		}),
		waits: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "leased_queue_duration_seconds",
			Help:    "Time that a request's commands are queued before their log entry is proposed.",
			Buckets: callSeconds,
		}),
		calls: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "leased_call_duration_seconds",
			Help:    "Latency of API requests, including requests on streams.",
			Buckets: callSeconds,
		}, []string{"method"}),
		writes: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "leased_disk_write_duration_seconds",
			Help:    "Latency of synced disk writes of log entries and votes.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 2, 16),
		}),
	}
	m.registry.MustRegister(commands{m}, m.entries, m.commits, m.writes, m.waits, m.calls, state{look},
		&m.direct, collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return m
}

// Registry returns the registry of all collectors.
func (m *Metrics) Registry() *prometheus.Registry { return m.registry }

// Handler answers scrapes.
func (m *Metrics) Handler() http.Handler {
	return promhttp.HandlerFor(m.registry, promhttp.HandlerOpts{MaxRequestsInFlight: maxScrapes})
}

// Committed counts an entry of this node with so many commands, which was applied after so long.
func (m *Metrics) Committed(after time.Duration, commands int) {
	if m != nil {
		m.commits.Observe(after.Seconds())
		m.entries.Observe(float64(commands))
	}
}

// Answered counts a call of the API, by the full name of its method, which must be one that there
// is.
func (m *Metrics) Answered(method string, took time.Duration) {
	m.calls.WithLabelValues(method[strings.LastIndexByte(method, '/')+1:]).Observe(took.Seconds())
}

// Waited counts how long the commands of a call have waited for their entry.
func (m *Metrics) Waited(took time.Duration) {
	if m != nil {
		m.waits.Observe(took.Seconds())
	}
}

// Decided counts the commands of a call by their results, of which there may be more.
func (m *Metrics) Decided(commands []fsm.Command, results []fsm.Result) {
	if m == nil {
		return
	}
	denied := false
	for i := range commands {
		m.decided[kindOf(&commands[i])][results[i].Code].Add(1)
		denied = denied || results[i].Refusal.Limit != 0
		if batch := results[i].Decided; batch != nil {
			m.direct.add(batch)
			denied = denied || len(batch.Denials) > 0
		}
		denied = denied || results[i].Spend != nil && len(results[i].Spend.Denials) > 0
		if results[i].Code == fsm.CodeFull {
			m.countFull(&results[i])
		}
	}
	if denied {
		m.denials.add(results[:len(commands)])
	}
}

// Wrote counts a synced write that took so long.
func (m *Metrics) Wrote(took time.Duration) {
	if m != nil {
		m.writes.Observe(took.Seconds())
		m.disk.wrote(took)
	}
}

// kindNames has the names of the kinds of commands that are told apart.
var kindNames = [...]string{"other", "acquire", "return", "open_session", "put_budget",
	"delete_budget", "set_limit", "reserve", "settle", "decide", "spend"}

// kindOf returns the index of a command's kind in kindNames.
func kindOf(c *fsm.Command) int {
	switch {
	case c.Acquire != nil:
		return 1
	case c.Return != nil:
		return 2
	case c.OpenSession != nil:
		return 3
	case c.PutBudget != nil:
		return 4
	case c.DeleteBudget != nil:
		return 5
	case c.SetLimit != nil:
		return 6
	case c.Reserve != nil:
		return 7
	case c.Settle != nil:
		return 8
	case c.Decide != nil:
		return 9
	case c.Spend != nil:
		return 10
	}
	return 0
}

// commands collects what was decided.
type commands struct{ *Metrics }

var (
	_ prometheus.Collector = commands{}

	decidedDesc = prometheus.NewDesc("leased_commands_total",
		"Commands processed by this node as the leader, by outcome.",
		[]string{"command", "outcome"}, nil)
)

// Describe describes the series.
func (commands) Describe(to chan<- *prometheus.Desc) { to <- decidedDesc }

// Collect tells of each outcome that there was. What most alerts are about is there from the start,
// since Prometheus sees no increase when a series begins.
func (c commands) Collect(to chan<- prometheus.Metric) {
	for kind := range c.decided {
		for code := range c.decided[kind] {
			usual := kindNames[kind] == "acquire" &&
				(fsm.Code(code) == fsm.CodeDone || fsm.Code(code) == fsm.CodeDenied)
			if n := c.decided[kind][code].Load(); n > 0 || usual {
				to <- prometheus.MustNewConstMetric(decidedDesc, prometheus.CounterValue, float64(n),
					kindNames[kind], fsm.Code(code).String())
			}
		}
	}
}
