package twin

import (
	"cmp"
	"math"
	"time"
)

// Without a shared clock, three checks tie cluster time to real time (Theorem 0):
//
//   - Within an epoch, the stamps advance no faster than the leader's own clock (Propose, Fast).
//   - An epoch starts at the log's last cluster time plus the time since then (downtime.go).
//   - Between a client's send and any later response, cluster time advances no faster than the
//     client's clock allows. This file has that check, which is the only one across hosts.
//
// A lease that is spent within its lifetime (Admit, Life) is then spent before the log ends it,
// which gives NoCarryOver and NeverEarly.

// exchange is a request and its response. The response was stamped with the cluster time t between
// the readings sent and accepted of the client's clock.
type exchange struct{ sent, t, accepted int64 }

// clientClock relates the clock of one process to cluster time.
type clientClock struct {
	known bool
	// base is the exchange since which cluster time has gained most on the clock, so that one
	// comparison covers all pairs. latest is the exchange with the latest cluster time.
	base, latest exchange
	// firstResponse is the cluster time of the first response to a request that was sent after the
	// process's first file began, or 0.
	firstResponse int64
}

// clockLag is the first interval in which a client's clock fell further behind cluster time than
// the drift bound allows. The zero value means that there is none.
type clockLag struct{ client, cluster, driftPPM int64 }

// unverifiedTime is the cluster time that passed in entries whose proposal is not recorded.
type unverifiedTime struct {
	entries, total int64
	atStarts       int64 // what new leaders added beyond that: see noteUnverifiedStart
	until          int64 // the cluster time of the latest such entry
}

// noteUnverified notes that the current entry advances cluster time to t, if no leader's file
// vouches for its stamp.
func (m *model) noteUnverified(t int64) {
	if u := &m.unverified; t > m.T && m.entry.proposal.Line == 0 {
		u.entries, u.total, u.until = u.entries+1, u.total+t-m.T, t
		m.entry.unverifiedUntil = t
	}
}

// reportUnverified tells the user about the entries that noteUnverified has counted.
func (m *model) reportUnverified() {
	if u := m.unverified; u.total > m.slack() && !m.oneClock() {
		m.report.unchecked("the speed of the cluster's clock during %v, because the files lack the "+
			"leader's record of that time; a node's files are missing, or it crashed",
			time.Duration(u.total).Round(time.Millisecond))
	}
	if d := m.unverified.atStarts; d > 0 {
		m.report.unchecked("%s that new leaders added to the cluster's clock, which only a clock shared "+
			"with the previous leader can confirm", formatElapsed(time.Duration(d)))
	}
}

// compareClocks checks an exchange against the earlier ones of its process. A clock that lags is no
// violation by itself: a monotonic clock stops while its host is suspended, and the client then
// ends its leases by the wall clock, which is not recorded.
func (m *model) compareClocks(p *process, x exchange) {
	c := &p.clientClock
	if c.firstResponse == 0 && x.sent >= p.began {
		c.firstResponse = x.t
	}
	if m.oneClock() {
		return
	}
	if !c.known {
		c.known, c.base, c.latest = true, x, x
	}
	if x.t > c.latest.t {
		c.latest = x
	}
	drift := max(m.report.DriftPPM, p.header.DriftPPM)
	needed, elapsed := lifeOf(x.t-c.base.t, drift), x.accepted-c.base.sent
	if p.lag == (clockLag{}) && elapsed >= 0 && needed > elapsed+m.slack()+clockRounding {
		p.lag = clockLag{client: elapsed, cluster: x.t - c.base.t, driftPPM: drift}
	}
	if x.t >= c.base.t && needed <= x.sent-c.base.sent {
		c.base = x
	}
}

// reportLaggingClocks adds one sentence for all clients whose clock lagged, with the figures of the
// first one. It reports whether there is such a client.
func (c *checker) reportLaggingClocks() bool {
	var names []string
	var first clockLag
	for _, p := range c.processes {
		if p.lag != (clockLag{}) {
			names, first = append(names, p.header.Recorder), cmp.Or(first, p.lag)
		}
	}
	if len(names) == 0 {
		return false
	}
	c.report.unchecked("whether %s (%s) stopped using leases in time: the clock of %s advanced %v "+
		"while the cluster's advanced %v, so its host was suspended or a clock drifts more than %d ppm",
		count(int64(len(names)), "client"), examples(names), names[0], time.Duration(first.client),
		time.Duration(first.cluster), first.driftPPM)
	return true
}

// provenLate reports whether p provably read its clock at reading too late for a lease that was
// answered at the cluster time answered and ends at end. The proof is a later response: the cluster
// time up to it, plus the client's elapsed time since, is at most 1+rho times the real time. A
// suspended host or a stalled cluster clock only makes that sum smaller.
func (m *model) provenLate(p *process, answered, end, reading int64) bool {
	x := p.clientClock.latest
	elapsed := reading - x.accepted - m.slack() - clockRounding
	return p.clientClock.known && x.t > answered && elapsed > 0 && x.t+elapsed >= end
}

// usedBeforeEnd checks an admission on g against the responses that its process had accepted.
func (m *model) usedBeforeEnd(p *process, g *lease, at *Located) *Violation {
	answered := g.ends - 1
	if g.started || g.direct != nil {
		answered = g.answeredAt()
	}
	if !m.provenLate(p, answered, g.ends, at.Event.Last) {
		return nil
	}
	invariant := NoCarryOver
	if g.slots != nil {
		invariant = NeverEarly
	}
	return violated(invariant, []Located{*at, g.accepted.located(), g.granted.located()},
		"%s was used after its end, as a later response to its process shows", g.name())
}

// timedSince returns the cluster time from which the lifetime of g was verified on its holder's
// clock, or the least instant if it was not.
func (g *lease) timedSince(p *process) int64 {
	if g.started || g.direct != nil && !p.gap {
		return g.born.t
	}
	return math.MinInt64
}

// countIncomparable counts an event that no shared clock compares with the entry that ends its
// lease, unless the lease's lifetime and the cluster clock were both verified from since on.
func (m *model) countIncomparable(since int64, end *moment) {
	if end.unverifiedUntil > since {
		m.report.Incomparable++
	}
}
