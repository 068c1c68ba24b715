package client

import (
	"slices"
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
	for _, l := range c.regionalCandidates() {
		l.mu.Lock()
		if d, ok := l.reportedAutonomyLocked(); ok && l.hasSessionLocked() {
			reports = append(reports, autonomy.Report{Session: l.session, Autonomy: d})
		}
		l.mu.Unlock()
	}
	return reports
}

// regionalCandidates returns the open limiters, except for the keys of budgets that are not
// regional, which can be numerous.
func (c *Client) regionalCandidates() (all []*leaseCache) {
	var keyed []*KeyedLimiter
	c.mu.Lock()
	for l := range c.limiters {
		switch l := l.(type) {
		case *leaseCache:
			all = append(all, l)
		case *KeyedLimiter:
			keyed = append(keyed, l)
		}
	}
	c.mu.Unlock()
	for _, k := range keyed {
		if k.terms.Load().Rules.Regional.Enabled() {
			all = slices.AppendSeq(all, k.table.all())
		}
	}
	return all
}
