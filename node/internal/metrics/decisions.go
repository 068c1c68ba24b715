package metrics

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/direct"
)

var (
	verdictNames = [...]string{direct.Granted: "granted", direct.Denied: "denied",
		direct.TooLarge: "too_large", direct.NeedsLease: "needs_lease", direct.Invalid: "invalid",
		direct.Forbidden: "forbidden", direct.Full: "full", direct.Repeated: "repeated"}

	decisionsDesc = prometheus.NewDesc("leased_direct_decisions_total",
		"Central decisions made by this node as the leader, by verdict.", []string{"verdict"}, nil)
)

// decisions counts direct decisions by verdict. The zero value is ready.
type decisions struct {
	counts [len(verdictNames)]atomic.Uint64
}

var _ prometheus.Collector = (*decisions)(nil)

// add counts the decisions of a batch, unless they repeat stored answers.
func (d *decisions) add(batch *fsm.Decided) {
	if batch.Elapsed > 0 {
		return
	}
	var counts [len(verdictNames)]uint64
	var a direct.Answer
	for answers := direct.NewAnswerReader(batch.Answers); answers.Next(&a); {
		counts[a.Verdict]++
	}
	for verdict, n := range counts {
		if n > 0 {
			d.counts[verdict].Add(n)
		}
	}
}

// Describe implements prometheus.Collector.
func (*decisions) Describe(to chan<- *prometheus.Desc) { to <- decisionsDesc }

// Collect implements prometheus.Collector. Every series exists from the start.
func (d *decisions) Collect(to chan<- prometheus.Metric) {
	for verdict := direct.Granted; int(verdict) < len(verdictNames); verdict++ {
		to <- prometheus.MustNewConstMetric(decisionsDesc, prometheus.CounterValue,
			float64(d.counts[verdict].Load()), verdictNames[verdict])
	}
}
