package twin

import (
	"math"
	"slices"
)

// A client fails open only while it starts, or after the cluster has responded to none of its
// requests for a while. That outage may be on the client's side alone, so the nodes' files cannot
// confirm it. They can refute it: the log shows which requests were granted.

const (
	// maxGrantsKept bounds process.grants. A client records an admission soon after it.
	maxGrantsKept = 256
	// grantSpacing is the least time, in nanoseconds, between two of them for one session.
	grantSpacing = 10_000_000
)

// acceptedGrant is a request that the log has granted. The response arrived between two readings of
// the client's clock.
type acceptedGrant struct {
	session        uint64
	budget         string
	sent, accepted int64
}

// recentGrants is a ring of a client's latest grants.
type recentGrants struct {
	list []acceptedGrant
	last int
}

func (r *recentGrants) add(g acceptedGrant) {
	if len(r.list) > 0 && r.list[r.last].session == g.session &&
		g.accepted-r.list[r.last].accepted < grantSpacing {
		return
	}
	if len(r.list) < maxGrantsKept {
		r.last, r.list = len(r.list), append(r.list, g)
		return
	}
	r.last = (r.last + 1) % maxGrantsKept
	r.list[r.last] = g
}

// failOpen takes a fail-open event, and compares the outage that it states with the log's grants.
func (m *model) failOpen(p *process, at *Located) {
	e := &at.Event
	m.failedOpen.add(e)
	m.report.FailOpen += max(0, e.N)
	m.counts.step(failOpens)
	// grantedIn reports whether the limiter got a response between two readings. Several clients may
	// share a file, so the grants of other sessions count only for a key that has none.
	grantedIn := func(from, to int64) bool {
		return slices.ContainsFunc(p.grants.list, func(g acceptedGrant) bool {
			mine := g.session == e.Session || e.Session == 0 && !e.OK && g.budget == e.Budget
			return mine && g.sent > from && g.accepted < to-m.slack()
		})
	}
	// The limiter measured the outage on its own clock, which may be fast.
	outage := scale(max(0, e.Elapsed), million, million+max(m.report.DriftPPM, p.header.DriftPPM))
	problem := "the nodes' files show that the cluster was granting this client's requests"
	switch {
	case p.header.Wall == 0:
		m.exemptions.unrecordedOutage = true
		return
	case e.OK && !grantedIn(math.MinInt64, e.First):
		return
	case e.Elapsed <= 0:
		problem = "states no outage"
	case !grantedIn(e.First-outage, e.First) && !grantedIn(e.Last-outage, e.Last):
		return
	}
	if !p.rejectedFailOpen {
		p.rejectedFailOpen = true
		m.report.unknown("%s claims fail-open admissions on budget %q, but %s", at.place(), e.Budget,
			problem)
	}
}
