package twin

import (
	"maps"
	"slices"

	"github.com/leased-io/leased/trace"
)

// limitParts are the parts that count against a limit.
type limitParts struct {
	// own are the leases of its own parts, and inherited those of the limits that it replaced.
	own, inherited []*partsLease
	// reserved has the credits that are set aside for the next ask of a session.
	reserved map[uint64]expiry
	edited   int64 // when the limit was last changed, or removed
	tracked  bool  // it is in model.withParts
	// merged says that the nodes may have merged ended leases, which then count more or longer.
	merged bool

	longestPeriod int64     // of its own leases, ever
	peak          keyAmount // the most that parts ever took of a bucket
	watch         *watch    // nil unless it is a sliding limit or a bucket
}

// countsUntil returns when the lease stops counting against its own limit, or a bucket (P4).
func (g *partsLease) countsUntil() int64 { return g.until + g.period }

// leased returns how many of the limit's own parts may be spent at t.
func (p *limitParts) leased(t int64) (n int64) {
	for _, g := range p.own {
		if t < g.until {
			n += g.size
		}
	}
	return n
}

// ended returns how many of the limit's own parts are released or expired, and still count at t.
func (p *limitParts) ended(t int64) (n int64) {
	for _, g := range p.own {
		if g.until <= t+1 && t < g.countsUntil() {
			n += g.size
		}
	}
	return n
}

func (p *limitParts) reserve(session uint64, n, until int64) {
	if p.reserved == nil {
		p.reserved = make(map[uint64]expiry)
	}
	p.reserved[session] = expiry{until, n}
}

// reservedAt returns the credits that only an ask for parts may get at t.
func (p *limitParts) reservedAt(t int64) (n int64) {
	for _, r := range p.reserved {
		if t < r.at {
			n = min(never, n+r.n)
		}
	}
	return n
}

// partsCharge returns what parts take of each account now, unless the limit is a bucket (P1, P5).
func (l *limit) partsCharge() int64 {
	t := l.m.T
	n := l.parts.leased(t+1) + l.parts.ended(t)
	for _, g := range l.parts.inherited {
		switch memory := l.kind.memory(l.amount); {
		case l.name == KindSliding && t < g.until+memory:
			n += min(g.uses, g.spendable((memory+g.period-1)/g.period))
		case l.name != KindSliding && l.counts() < g.until:
			n += g.uses
		}
		n = min(n, never)
	}
	return n
}

// spendable returns what the lease admits in a number of periods.
func (g *partsLease) spendable(periods int64) int64 {
	return min(mostCredits, product(g.size, periods).floor(1))
}

// partsLoad returns what parts take of a bucket's refill and capacity at t (P1, P5).
func (l *limit) partsLoad(t int64) (load keyAmount) {
	var byPeriod expiries
	for _, leases := range [...][]*partsLease{l.parts.own, l.parts.inherited} {
		for _, g := range leases {
			if t < g.countsUntil() {
				byPeriod.add(g.period, g.size)
			}
		}
	}
	for _, sum := range byPeriod.list {
		load.amount += min(mostCredits, product(sum.n, l.pace()).ceil(sum.at))
	}
	load.burst = byPeriod.sum
	return load
}

// notePartsLoad returns the current partsLoad, and remembers its peak.
func (l *bucketLimit) notePartsLoad() keyAmount {
	load, peak := l.partsLoad(l.m.T), &l.parts.peak
	peak.amount, peak.burst = max(peak.amount, load.amount), max(peak.burst, load.burst)
	return load
}

// appendEnds appends the instants between from and to at which a bucket's partsLoad falls.
func (p *limitParts) appendEnds(ends []int64, from, to int64) []int64 {
	for _, g := range slices.Concat(p.own, p.inherited) {
		if end := g.countsUntil(); from < end && end < to {
			ends = append(ends, end)
		}
	}
	return ends
}

// forgetParts forgets what no longer counts. The limit has rolled, so its buckets are refilled.
func (l *limit) forgetParts() {
	p, t := &l.parts, l.m.T
	p.own = slices.DeleteFunc(p.own, func(g *partsLease) bool { return g.countsUntil() <= t })
	p.inherited = slices.DeleteFunc(p.inherited, func(g *partsLease) bool {
		return g.countsUntil() <= t && g.until <= l.counts()
	})
	maps.DeleteFunc(p.reserved, func(_ uint64, r expiry) bool { return r.at <= t })
}

// retireParts fixes what the parts of a retiring limit may still admit (P5).
func (m *model) retireParts(r *retired) {
	name := grave{r.budget, r.metric}
	for _, g := range r.parts.own {
		if m.T < g.countsUntil() {
			g.uses = g.spendable(1 + (max(0, g.until-m.T)+g.period-1)/g.period)
			r.until = max(r.until, g.until)
			m.lastCharge[name] = max(m.lastCharge[name], g.countsUntil())
		}
	}
	if w := r.parts.watch; w != nil {
		for _, s := range w.deferred.spends {
			if s.holder != nil && !s.refundable {
				r.inheritSpend(s)
			}
		}
	}
}

// inheritParts has a new limit count the parts of retired limits that may still be spent (P5).
// They belong to the account without a key.
func (m *model) inheritParts(l *limit) {
	for _, old := range m.withParts {
		if l.keyed || !old.gone || old.budget != l.budget || old.metric != l.metric {
			continue
		}
		for _, g := range old.parts.own {
			if m.T < g.until {
				l.parts.inherited = append(l.parts.inherited, g)
			}
		}
	}
}

// lastUntil returns when the last lease of the limit's own parts ends.
func (p *limitParts) lastUntil() (until int64) {
	for _, g := range p.own {
		until = max(until, g.until)
	}
	return until
}

// partsRetry is the retry time of a denial that depends on parts which may be renewed or released.
const partsRetry = nanos

// partsExplainRetry reports whether parts account for a retry time that is not exact. The checker
// does not recompute those for clients without timed leases, but they must end by latest.
func (l *limit) partsExplainRetry(e *trace.Event, latest int64) bool {
	switch p := &l.parts; {
	case p.merged:
		return true
	case p.reservedAt(l.m.T) > 0:
		return e.TTL <= partsRetry
	case !e.Timed:
		return e.TTL <= max(partsRetry, latest-l.m.T) &&
			(len(p.own) > 0 || l.name == KindBucket && l.m.hadParts[grave{l.budget, l.metric}])
	default:
		return e.TTL == partsRetry && len(p.own) > 0
	}
}
