package gateway

import (
	"context"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client/llm/metering"
)

const (
	// maxModelLabels bounds the values of the label model, and maxModelLabel the length of one:
	// callers choose model names. All further models share the label otherModel.
	maxModelLabels = 100
	maxModelLabel  = 128
	otherModel     = "other"
)

// metrics are a gateway's Prometheus metrics. docs/reference/metrics.md lists them.
type metrics struct {
	requests, rejections, aborted, upstream *prometheus.CounterVec
	tokens, spend, dollars                  *prometheus.CounterVec
	duration, firstByte, wait               *prometheus.HistogramVec
	all                                     []prometheus.Collector

	mu     sync.Mutex
	models map[string]string // the values of the label model
}

var _ prometheus.Collector = (*metrics)(nil)

func newMetrics(g *Gateway) *metrics {
	m := &metrics{models: map[string]string{}}
	m.requests = m.counter("requests_total", "Finished requests.", "class", "code")
	m.rejections = m.counter("rejections_total",
		"Requests that got an error from the gateway instead of the provider.", "reason")
	m.aborted = m.counter("aborted_responses_total", "Responses that were cut off.")
	m.upstream = m.counter("upstream_requests_total",
		"Requests sent to a deployment, including those that failed over.", "code")
	m.tokens = m.counter("tokens_total", "Tokens that requests used.", "model", "type")
	m.spend = m.counter("spend_microdollars_total", "The price of the usage.", "model")
	m.dollars = m.counter("spend_dollars_total", "The price of the usage, in dollars.", "model")
	m.duration = m.histogram("request_duration_seconds", "The time until a response is complete.")
	m.firstByte = m.histogram("first_byte_duration_seconds",
		"The time until the first body byte of a successful response.")
	m.wait = m.histogram("wait_duration_seconds", "The time that a request waits for capacity.")
	m.gauge("open_requests", "Requests that are waiting or in progress.",
		func() float64 { return float64(g.Status().Open) })
	m.gauge("waiting_requests", "Requests that are waiting for capacity.",
		func() float64 { return float64(g.Status().Waiting) })
	m.gauge("ready", "1 if the gateway is ready, and 0 if it is not.", func() float64 {
		if g.Ready(context.Background()) != nil {
			return 0
		}
		return 1
	})
	m.all = append(m.all, g.watch.alerts)
	return m
}

const metricPrefix = "leased_gateway_"

// counter adds a counter whose first label is the deployment.
func (m *metrics) counter(name, help string, labels ...string) *prometheus.CounterVec {
	c := prometheus.NewCounterVec(prometheus.CounterOpts{Name: metricPrefix + name, Help: help},
		append([]string{"deployment"}, labels...))
	m.all = append(m.all, c)
	return c
}

func (m *metrics) histogram(name, help string) *prometheus.HistogramVec {
	h := prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: metricPrefix + name, Help: help,
		Buckets: []float64{.001, .01, .1, .25, .5, 1, 2.5, 5, 10, 30, 60, 120, 300, 600},
	}, []string{"deployment"})
	m.all = append(m.all, h)
	return h
}

func (m *metrics) gauge(name, help string, value func() float64) {
	m.all = append(m.all,
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: metricPrefix + name, Help: help}, value))
}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(ch chan<- *prometheus.Desc) {
	for _, c := range m.all {
		c.Describe(ch)
	}
}

// Collect implements prometheus.Collector.
func (m *metrics) Collect(ch chan<- prometheus.Metric) {
	for _, c := range m.all {
		c.Collect(ch)
	}
}

func (m *metrics) countRequest(rec *record, f *facts, took time.Duration) {
	m.requests.WithLabelValues(f.deployment, f.class.String(), strconv.Itoa(rec.status)).Inc()
	m.duration.WithLabelValues(f.deployment).Observe(took.Seconds())
	if f.rejected != "" {
		m.rejections.WithLabelValues(f.deployment, string(f.rejected)).Inc()
	}
	if rec.aborted {
		m.aborted.WithLabelValues(f.deployment).Inc()
	}
	if rec.written > 0 && rec.status < http.StatusMultipleChoices {
		m.firstByte.WithLabelValues(f.deployment).Observe(rec.firstByte.Seconds())
	}
	if f.model != "" && f.deployment != "" {
		m.wait.WithLabelValues(f.deployment).Observe(f.waited.Seconds())
	}
}

// countUpstream counts an attempt. Its status is 0 if it got no response.
func (m *metrics) countUpstream(deployment string, status int, canceled bool) {
	code := "error"
	if status != 0 {
		code = strconv.Itoa(status)
	} else if canceled {
		code = "canceled"
	}
	m.upstream.WithLabelValues(deployment, code).Inc()
}

// countUsage counts what a deployment charges. A model gets its label only once it has produced
// usage, so that misspelled names do not use up the labels.
func (m *metrics) countUsage(deployment string, r metering.Report) {
	if r.Usage.Tokens() <= 0 && r.Microdollars <= 0 {
		return
	}
	model := m.modelLabel(r.Model)
	for _, part := range [...]struct {
		name   string
		tokens int64
	}{
		{"input", r.Usage.Input}, {"cache_read", r.Usage.CacheRead},
		{"cache_write", r.Usage.CacheWrite}, {"output", r.Usage.Output},
	} {
		if part.tokens > 0 {
			m.tokens.WithLabelValues(deployment, model, part.name).Add(float64(part.tokens))
		}
	}
	if r.Microdollars > 0 {
		m.spend.WithLabelValues(deployment, model).Add(float64(r.Microdollars))
		m.dollars.WithLabelValues(deployment, model).Add(money.Dollars(r.Microdollars))
	}
}

func (m *metrics) modelLabel(model string) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if label, ok := m.models[model]; ok {
		return label
	}
	// Prometheus panics on a label that is not UTF-8.
	if len(m.models) >= maxModelLabels || len(model) > maxModelLabel || !utf8.ValidString(model) {
		return otherModel
	}
	label := strings.Clone(model) // it may be part of a large string
	m.models[label] = label
	return label
}
