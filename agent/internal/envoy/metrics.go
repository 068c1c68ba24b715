package envoy

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics have the names and labels that envoyproxy/ratelimit exports to Prometheus. The labels
// come from the configuration, never from a request.
type metrics struct {
	total, within, near, over, shadow           *prometheus.CounterVec
	misconfigured                               *prometheus.CounterVec
	globalShadow, unknownDomain, negative, late prometheus.Counter
	lateCharged, lateDropped                    prometheus.Counter
}

type ruleCounters struct{ total, within, near, over, shadow prometheus.Counter }

func newMetrics() *metrics {
	byRule := func(name, help string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(
			prometheus.CounterOpts{Name: "ratelimit_service_rate_limit_" + name, Help: help},
			[]string{"domain", "key1", "key2"})
	}
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: "leased_agent_envoy_" + name,
			Help: help})
	}
	return &metrics{
		total:  byRule("total_hits", "All hits of a rule."),
		within: byRule("within_limit", "Hits within the limit."),
		near:   byRule("near_limit", "Hits within the limit and beyond NEAR_LIMIT_RATIO of it."),
		over:   byRule("over_limit", "Hits over the limit."),
		shadow: byRule("shadow_mode", "Hits over the limit of a rule in shadow mode."),

		misconfigured: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "leased_agent_envoy_misconfigured_total",
			Help: "Requests without a decision because of a token, a permission or a malformed request.",
		}, []string{"code"}),

		globalShadow:  counter("shadowed_total", "Requests that only SHADOW_MODE has allowed."),
		unknownDomain: counter("unknown_domain_total", "Requests for a domain without configuration."),
		negative:      counter("negative_hits_total", "Descriptors whose negative hits were ignored."),
		late:          counter("late_total", "Responses after the caller's deadline."),
		lateCharged:   counter("late_hits_charged_total", "Hits charged after their call had ended."),
		lateDropped:   counter("late_hits_dropped_total", "Hits given up after their call had ended."),
	}
}

// Collectors returns the server's metrics.
func (s *Server) Collectors() []prometheus.Collector {
	m := s.metrics
	return []prometheus.Collector{m.total, m.within, m.near, m.over, m.shadow, m.misconfigured,
		m.globalShadow, m.unknownDomain, m.negative, m.late, m.lateCharged, m.lateDropped}
}

func (m *metrics) of(r *rule) *ruleCounters {
	r.countersOnce.Do(func() {
		labels := []string{r.domain, "override", ""}
		for i, e := range r.path[:min(2, len(r.path))] {
			labels[1+i] = strings.TrimSuffix(e.key+"_"+e.value, "_")
		}
		for i := range labels {
			labels[i] = strings.ToValidUTF8(labels[i], "?")
		}
		r.counters = ruleCounters{m.total.WithLabelValues(labels...), m.within.WithLabelValues(labels...),
			m.near.WithLabelValues(labels...), m.over.WithLabelValues(labels...),
			m.shadow.WithLabelValues(labels...)}
	})
	return &r.counters
}

func (m *metrics) count(c *check, nearRatio float64) {
	if c.negative {
		m.negative.Inc()
	}
	if c.hits == 0 || c.err != nil || c.rule.shadow && c.decision.Shadowed { // no limit has decided
		return
	}
	counters, d, hits := m.of(c.rule), &c.decision, float64(c.hits)
	counters.total.Add(hits)
	charged := hits
	if c.over {
		charged = float64(d.Granted)
		if counters.over.Add(hits - charged); c.rule.shadow {
			counters.shadow.Add(hits - charged)
		}
	} else {
		counters.within.Add(hits)
	}
	threshold := int64(float64(d.Limit) * nearRatio)
	if near := min(charged, float64(int64(d.Limit-d.Remaining)-threshold)); near > 0 {
		counters.near.Add(near)
	}
}
