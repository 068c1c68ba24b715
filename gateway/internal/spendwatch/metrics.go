package spendwatch

import "github.com/prometheus/client_golang/prometheus"

// No label names an account, because metrics are served without authentication.
var (
	ratioDesc = prometheus.NewDesc("leased_gateway_spend_alert_ratio",
		"Highest ratio of spend to limit among the accounts that have reached the alert threshold.",
		[]string{"budget", "kind", "per"}, nil)
	accountsDesc = prometheus.NewDesc("leased_gateway_spend_alert_accounts",
		"Accounts that have reached the alert threshold.", []string{"budget", "kind", "per"}, nil)
)

var _ prometheus.Collector = (*Alerter)(nil)

// Describe implements prometheus.Collector.
func (*Alerter) Describe(ch chan<- *prometheus.Desc) {
	ch <- ratioDesc
	ch <- accountsDesc
}

// Collect implements prometheus.Collector. It summarizes the last check for each limit.
func (a *Alerter) Collect(ch chan<- prometheus.Metric) {
	type summary struct{ ratio, accounts float64 }
	limits := map[limitID]summary{}
	for _, alerts := range *a.firing.Load() {
		for _, x := range alerts {
			id := limitID{budget: x.budget, kind: x.kind, per: x.per}
			limits[id] = summary{max(limits[id].ratio, x.ratio), limits[id].accounts + 1}
		}
	}
	for id, s := range limits {
		labels := []string{id.budget, id.kind, id.per}
		ch <- prometheus.MustNewConstMetric(ratioDesc, prometheus.GaugeValue, s.ratio, labels...)
		ch <- prometheus.MustNewConstMetric(accountsDesc, prometheus.GaugeValue, s.accounts, labels...)
	}
}
