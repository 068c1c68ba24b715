package sim

import (
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
)

// RegionalCoverage counts what a regional schedule exercised.
type RegionalCoverage struct {
	Spent        int64 // credits admitted from parts
	SpentInCut   int64 // of them, during a WAN cut
	SpentRetired int64 // of them, after their limit was replaced or deleted
	Refunded     int64 // parts that reservations did not use
	AheadInCut   int64 // credits of long limits that regional holders admitted during a cut
	Moved        int64 // grants of parts that followed another session's release
	Expired      int64 // leases of parts whose session asked again only after their end
	Edits        int64 // changes of a limit while parts were leased
}

// regionalOracle records the admissions and settings of a regional schedule, and judges them at its
// end, when all refunds are known. It shares no arithmetic with the product.
type regionalOracle struct {
	*oracle
	ttl      int64 // the longest lease of parts
	lineages []*lineage
	bySerial map[uint64]*lineage
	covered  RegionalCoverage
}

// partsLease is a session's parts of one limit, according to the log.
type partsLease struct {
	session, serial     uint64
	size, period, until int64
}

func newRegionalOracle(o *oracle, survive time.Duration) *regionalOracle {
	return &regionalOracle{oracle: o, ttl: int64(survive*3/2 + 30*time.Second),
		bySerial: map[uint64]*lineage{}}
}

// observe takes an event after the oracle of ordinary leases has seen it.
func (r *regionalOracle) observe(e *trace.Event) {
	switch e.Kind {
	case trace.KindLimit:
		if r.first {
			r.edited(e)
		}
	case trace.KindGrant:
		if r.first {
			r.bySerial[e.Limit].granted(r.t)
		}
	case trace.KindParts:
		if r.first {
			r.leased(e)
		}
	case trace.KindAdmit, trace.KindRepay:
		if c := r.claim(e.Lease); c != nil {
			r.bySerial[c.tally.serial].admit(e, r.t)
		}
	case trace.KindRefund:
		if c := r.claim(e.Lease); c != nil {
			r.refunded(r.bySerial[c.tally.serial], e)
		}
	case trace.KindPartsAdmit:
		r.spent(e)
	case trace.KindPartsRefund:
		r.covered.Refunded += e.N
		r.admitted -= e.N
		r.refunded(r.bySerial[e.Limit], e)
	}
}

func (r *regionalOracle) edited(e *trace.Event) {
	long := e.Per >= int64(longPer)
	i := slices.IndexFunc(r.lineages, func(l *lineage) bool {
		return l.metric == e.Metric && l.long == long
	})
	if i < 0 {
		i, r.lineages = len(r.lineages), append(r.lineages, &lineage{metric: e.Metric, long: long})
	}
	l, terms := r.lineages[i], r.limit(e.Limit)
	r.bySerial[e.Limit] = l
	s := settings{serial: e.Limit, kind: terms.kind, per: e.Per, real: terms.real}
	if !e.Blocked {
		s.level = level{e.Amount, e.Burst}
	}
	if l.edit(s, r.t) && l.current().inheritedRate > 0 {
		r.covered.Edits++
	}
}

func (r *regionalOracle) leased(e *trace.Event) {
	l := r.bySerial[e.Limit]
	p := l.partsOf(e)
	switch {
	case p.size > 0 && p.until <= r.t:
		r.covered.Expired++
	case e.Kept < p.size:
		l.releasedBy = e.Session
	}
	if e.Amount > e.Kept {
		l.granted(r.t)
		if l.releasedBy != 0 && l.releasedBy != e.Session {
			r.covered.Moved++
			l.releasedBy = 0
		}
	}
	p.size, p.period, p.until = e.Amount, e.Per, r.t+e.TTL
}

func (r *regionalOracle) spent(e *trace.Event) {
	l := r.bySerial[e.Limit]
	if p := l.partsOf(e); p.size == 0 || p.until <= r.t {
		r.violate(e, "admission from parts without a lease: session %d, limit %d", e.Session, e.Limit)
	}
	l.admit(e, r.t)
	r.admitted += e.N
	r.covered.Spent += e.N
	if r.limit(e.Limit).amount == 0 {
		r.covered.SpentRetired += e.N
	}
}

// refunded takes what a reservation did not use out of its admission.
func (r *regionalOracle) refunded(l *lineage, e *trace.Event) {
	left := e.N
	for i := len(l.admissions) - 1; i >= 0 && left > 0; i-- {
		if a := &l.admissions[i]; a.session == e.Session && a.reservation == e.Reservation {
			n := min(left, a.n)
			a.n, left = a.n-n, left-n
		}
	}
	if left > 0 {
		r.violate(e, "refund of more than was reserved: session %d, %d credits", e.Session, left)
	}
}

// finish judges all admissions.
func (r *regionalOracle) finish() {
	for _, l := range r.lineages {
		for _, b := range l.bounds(r.ttl) {
			if at, over := b.overshoot(l.admissions); over > 0 {
				r.violate(&trace.Event{At: at}, "overshoot of a regional %s limit: %d beyond %+v",
					b.kind, over, b)
			}
		}
	}
}

// reported notes an admission that a process's holder has traced.
func (r *regionalOracle) reported(p *process, e *trace.Event) {
	cut := max(p.there.cutUntil, p.back.cutUntil) > p.w.now
	switch {
	case e.Kind == trace.KindPartsAdmit && !e.OK:
		if p.traced += e.N; cut {
			r.covered.SpentInCut += e.N
		}
	case e.Kind == trace.KindAdmit:
		p.traced += e.N
		if c := r.claim(e.Lease); c != nil && cut && p.regional && r.bySerial[c.tally.serial].long {
			r.covered.AheadInCut += e.N
		}
	}
}

// audit verifies that the holder traced exactly the cost that it has just admitted.
func (r *regionalOracle) audit(p *process, cost lease.Cost) {
	for _, n := range cost {
		p.traced -= int64(n)
	}
	if p.traced != 0 {
		r.violate(&trace.Event{At: p.w.now}, "admission traced wrongly: %s, cost %v, off by %d",
			p.name, []budget.Credits(cost), p.traced)
	}
	p.traced = 0
}
