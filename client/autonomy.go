package client

import (
	"time"

	"github.com/leased-io/leased/transport/reports/autonomy"
)

// reportedAutonomyLocked returns the limiter's autonomy for metrics and for the leader, or false if
// it has none to report. An unused limiter with WithoutPrefetch holds nothing by design, and would
// hide the autonomy of the budget's other limiters.
func (l *leaseCache) reportedAutonomyLocked() (time.Duration, bool) {
	if l.closed {
		return 0, false
	}
	d, regional := l.holder.Autonomy(l.clock.now())
	if regional && l.noPrefetch {
		return d, l.usage.served
	}
	return d, regional
}

// autonomyReports returns a report for each regional limiter that has a session.
func (c *Client) autonomyReports() (reports []autonomy.Report) {
	for _, l := range c.caches((*KeyedLimiter).regionalKeys) {
		l.mu.Lock()
		if d, ok := l.reportedAutonomyLocked(); ok && l.hasSessionLocked() {
			reports = append(reports, autonomy.Report{Session: l.session, Autonomy: d})
		}
		l.mu.Unlock()
	}
	return reports
}

// regionalKeys returns the open keys if the budget is regional. Those of other budgets can be
// numerous, and have no autonomy to report.
func (k *KeyedLimiter) regionalKeys() []*leaseCache {
	if !k.terms.Load().Rules.Regional.Enabled() {
		return nil
	}
	return k.openKeys()
}
