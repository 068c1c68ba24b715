package agent

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/leased-io/leased/client/admission"
	clientmetrics "github.com/leased-io/leased/client/metrics"
)

// metrics are an agent's own. docs/reference/metrics.md lists them.
type metrics struct {
	registry  *prometheus.Registry
	requests  [admission.Operations][admission.Overloaded + 1]prometheus.Counter
	durations [admission.Operations]prometheus.Observer
	forbidden prometheus.Counter
}

func newMetrics() *metrics {
	requests := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "leased_agent_requests_total",
		Help: "Decisions of all front ends."}, []string{"operation", "outcome"})
	durations := prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: "leased_agent_request_duration_seconds", Help: "The time until a decision.",
		Buckets: []float64{.0001, .001, .005, .01, .02, .05, .25, 1, 10}}, []string{"operation"})
	m := &metrics{registry: prometheus.NewRegistry()}
	m.forbidden = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "leased_agent_browser_rejections_total",
		Help: "HTTP requests rejected because a web page may have made them."})
	m.registry.MustRegister(m.forbidden)
	for op := range admission.Operations {
		m.durations[op] = durations.WithLabelValues(op.String())
		for outcome := admission.Allowed; outcome <= admission.Overloaded; outcome++ {
			m.requests[op][outcome] = requests.WithLabelValues(op.String(),
				strings.ReplaceAll(outcome.String(), " ", "_"))
		}
	}
	m.registry.MustRegister(requests, durations, collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return m
}

func (a *Agent) observe(op admission.Operation, outcome admission.Outcome, took time.Duration) {
	a.metrics.requests[op][outcome].Inc()
	a.metrics.durations[op].Observe(took.Seconds())
	if outcome == admission.Overloaded {
		a.overloadWarning.do(func() {
			a.config.Logger.Warn("shedding requests: see --max-waiting and --max-pending, "+
				"or 'leased doctor' for a full budget",
				"in_flight", a.gate.InFlight(), "waiting", a.service.Waiting())
		})
	}
}

// Registry returns the registry of all collectors. It is complete once the agent is open.
func (a *Agent) Registry() *prometheus.Registry { return a.metrics.registry }

// registerMetrics adds the metrics of the client, the service and the front ends.
func (a *Agent) registerMetrics() {
	a.metrics.registry.MustRegister(clientmetrics.Of(a.client), prometheus.NewGaugeFunc(
		prometheus.GaugeOpts{Name: "leased_agent_waiting_requests",
			Help: "Requests that wait for credits."},
		func() float64 { return float64(a.service.Waiting()) }))
	a.metrics.registry.MustRegister(prometheus.NewGaugeFunc(
		prometheus.GaugeOpts{Name: "leased_agent_requests_in_flight",
			Help: "Requests that the front ends are serving, including waits and held slots."},
		func() float64 { return float64(a.gate.InFlight()) }))
	if a.envoy != nil {
		a.metrics.registry.MustRegister(a.envoy.Collectors()...)
	}
}
