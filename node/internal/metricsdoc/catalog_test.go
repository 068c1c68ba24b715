package metricsdoc

import (
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

// metric is a row of the reference.
type metric struct {
	kind, help string
	labels     []string
}

// catalog has the metrics by name.
type catalog map[string]metric

// descText matches a prometheus.Desc, which has no accessors.
var descText = regexp.MustCompile(
	`^Desc{fqName: "(\w+)", help: (".*"), unit: .*variableLabels: {(.*)}}$`)

// add adds what a registry describes, which includes vectors without samples, and what it collects,
// which includes collectors without descriptors.
func (c catalog) add(t *testing.T, registry *prometheus.Registry) {
	descs := make(chan *prometheus.Desc)
	go func() {
		defer close(descs)
		registry.Describe(descs)
	}()
	for desc := range descs {
		m := descText.FindStringSubmatch(desc.String())
		if m == nil {
			t.Errorf("cannot parse %s", desc)
		} else if !isRuntimeMetric(m[1]) {
			c[m[1]] = metric{kindOf(m[1]), must(strconv.Unquote(m[2])),
				strings.FieldsFunc(m[3], func(r rune) bool { return r == ',' })}
		}
	}
	for _, family := range must(registry.Gather()) {
		m := metric{kind: strings.ToLower(family.GetType().String()), help: family.GetHelp()}
		for _, label := range family.GetMetric()[0].GetLabel() {
			m.labels = append(m.labels, label.GetName())
		}
		if !isRuntimeMetric(family.GetName()) {
			c[family.GetName()] = m
		}
	}
}

func isRuntimeMetric(name string) bool {
	return strings.HasPrefix(name, "go_") || strings.HasPrefix(name, "process_")
}

// kindOf returns the type of a metric without samples from its name, because a descriptor has no
// type. A metric that follows none of these conventions needs a sample in collect.
func kindOf(name string) string {
	switch {
	case strings.HasSuffix(name, "_total"), strings.HasPrefix(name, "ratelimit_service_"):
		return "counter"
	case strings.HasSuffix(name, "_duration_seconds"):
		return "histogram"
	}
	return "gauge"
}
