package gateway_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/test/provider"
)

// flatPrices charges two microdollars for each token.
type flatPrices struct{}

func (flatPrices) Microdollars(_ string, u dialect.Usage) (int64, error) {
	return 2 * u.Tokens(), nil
}

// scrape returns the series of a registry without their prefix and the label deployment, such as
// "tokens_total m input". A histogram has its count.
func scrape(t *testing.T, registry *prometheus.Registry) map[string]float64 {
	t.Helper()
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	if problems, err := promlint.NewWithMetricFamilies(families).Lint(); len(problems) > 0 {
		t.Errorf("promlint: %v, %v", problems, err)
	}
	series := map[string]float64{}
	for _, family := range families {
		for _, m := range family.GetMetric() {
			name := strings.TrimPrefix(family.GetName(), "leased_gateway_")
			for _, label := range m.GetLabel() {
				if label.GetName() != "deployment" {
					name += " " + label.GetValue()
				}
			}
			series[name] += m.GetCounter().GetValue() + m.GetGauge().GetValue() +
				float64(m.GetHistogram().GetSampleCount())
		}
	}
	return series
}

func TestMetrics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		registry := prometheus.NewRegistry()
		w := newPipedWorld(t, always(provider.Answer{Input: 100, Output: 50}))
		d := w.door(func(c *gateway.Config) { c.Registerer, c.Prices = registry, flatPrices{} })
		d.call(chat, `{"model":"m"}`)
		d.call(chat, `{"model":"m","stream":true}`)
		d.call("/wp-login.php", "{}")
		d.call("/-/leased/ready", "")
		synctest.Wait()
		got := scrape(t, registry)
		for name, want := range map[string]float64{
			"requests_total metered 200": 2, "requests_total unknown 404": 1,
			"rejections_total not_found": 1, "upstream_requests_total 200": 2,
			"tokens_total m input": 200, "tokens_total m output": 100, "spend_microdollars_total m": 600,
			"spend_dollars_total m":    0.0006,
			"request_duration_seconds": 3, "first_byte_duration_seconds": 2, "wait_duration_seconds": 2,
			"open_requests": 0, "waiting_requests": 0, "ready": 1,
		} {
			if value, ok := got[name]; !ok || value != want {
				t.Errorf("%s: got %v, want %v", name, value, want)
			}
			delete(got, name)
		}
		if len(got) > 0 {
			t.Errorf("unexpected series: %v", got)
		}
	})
}

// TestMetricLabelsAreBounded: callers choose models and paths, and some upstreams accept any model.
func TestMetricLabelsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		registry := prometheus.NewRegistry()
		d := newPipedWorld(t, always(provider.Answer{Input: 1, Output: 1})).
			door(func(c *gateway.Config) { c.Registerer = registry })
		d.call(chat, `{"model":"`+strings.Repeat("x", 200)+`"}`)
		for i := range 110 {
			d.call(chat, fmt.Sprintf(`{"model":"m%d","max_tokens":1}`, i))
			d.call(fmt.Sprintf("/scan/%d", i), "")
		}
		synctest.Wait()
		got := scrape(t, registry)
		if len(got) > 2*101+10 || got["tokens_total other input"] != 11 {
			t.Errorf("got %d series, and %v tokens of other models; want at most 212, and 11", len(got),
				got["tokens_total other input"])
		}
	})
}
