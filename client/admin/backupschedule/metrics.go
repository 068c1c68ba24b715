package backupschedule

import "github.com/prometheus/client_golang/prometheus"

var (
	newestDesc = prometheus.NewDesc("leased_backup_last_success_timestamp_seconds",
		"When the newest backup in the directory was taken; 0 if there is none.", nil, nil)
	intervalDesc = prometheus.NewDesc("leased_backup_interval_seconds",
		"The configured time between two backups.", nil, nil)
	failuresDesc = prometheus.NewDesc("leased_backup_failures_total",
		"Attempts that failed to store a backup or to delete old ones.", nil, nil)
)

var _ prometheus.Collector = (*Schedule)(nil)

// Describe implements prometheus.Collector.
func (s *Schedule) Describe(ch chan<- *prometheus.Desc) { prometheus.DescribeByCollect(s, ch) }

// Collect implements prometheus.Collector.
func (s *Schedule) Collect(ch chan<- prometheus.Metric) {
	ch <- prometheus.MustNewConstMetric(newestDesc, prometheus.GaugeValue, float64(s.newest.Load()))
	ch <- prometheus.MustNewConstMetric(intervalDesc, prometheus.GaugeValue, s.cfg.Interval.Seconds())
	ch <- prometheus.MustNewConstMetric(
		failuresDesc, prometheus.CounterValue, float64(s.failures.Load()))
}
