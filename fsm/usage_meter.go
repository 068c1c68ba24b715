package fsm

import (
	"cmp"
	"maps"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/fsm/internal/usage"
	"github.com/leased-io/leased/lease"
)

// This file reports grants, returns, corrections and settlements to the usage history. Of a
// budget's limits with the same metric, only one is metered.

// meteredLimit returns the limit whose grants count as the usage of a metric, or nil. It is the
// oldest, so that adding a limit does not affect outstanding leases. Of limits created together it
// is the longest, whose leases can be returned the longest. Concurrency slots are not usage.
func (p *policy) meteredLimit(metric string) (metered *ledger.Limit) {
	for _, l := range p.states {
		if l.Spec().Metric == metric && !l.Spec().Concurrent() && (metered == nil ||
			cmp.Or(cmp.Compare(l.Created(), metered.Created()),
				cmp.Compare(metered.Spec().Per, l.Spec().Per)) < 0) {
			metered = l
		}
	}
	return metered
}

// meterGrant records n credits that a limit of p has granted. It returns the hour that they were
// recorded in, or 0 if the limit is not metered.
func (s *State) meterGrant(p *policy, l *ledger.Limit, key string, n budget.Credits) usage.Hour {
	if s.usage.Stale(&l.Meter, p.revision) {
		metric := l.Spec().Metric
		s.usage.Bind(&l.Meter, usage.Source{Budget: p.Name, Metric: metric, Config: s.usageConfigOf(p),
			Revision: p.revision, Metered: p.meteredLimit(metric) == l}, s.usageConfig)
	}
	return s.usage.Grant(&l.Meter, key, n)
}

// meterReturn subtracts n returned credits of a lease of l.
func (s *State) meterReturn(
	ss *session, l *ledger.Limit, key string, held ledger.Lease, n budget.Credits,
) {
	if held.Hour != 0 {
		ss.addMetered(l, 0, -n)
		ss.addHeld(l, -n)
		cell := usage.Cell{Budget: l.Budget(), Key: key, Metric: l.Spec().Metric, Hour: held.Hour}
		s.usage.Return(&l.Meter, &cell, n)
	}
}

// meterLateReturn subtracts the unspent credits of a lease that can no longer be returned to its
// account. It does so once for each lease.
func (s *State) meterLateReturn(ss *session, held *ledger.Lease, r lease.Return) {
	l := s.ledger.Limit(held.Limit)
	if held.Hour == 0 || l == nil || s.ledger.Returnable(*held) || r.Window != held.Window ||
		r.Amount < 1 || r.Amount > held.Amount {
		return
	}
	if key, err := ss.KeyFor(l); err == nil {
		s.meterReturn(ss, l, key, *held, r.Amount)
	}
	held.Hour = 0
}

// meterCorrections applies a holder's corrections to the usage history. The caller must not call it
// for a retry. A session cannot subtract more than it has added.
func (s *State) meterCorrections(ss *session, corrections []lease.Correction) {
	for _, c := range corrections[:min(len(corrections), lease.MaxCorrections)] {
		l, rec := s.ledger.Limit(c.Life), ss.limitRecord(c.Life)
		s.meterParts(rec, l)
		if l == nil || rec == nil || rec.Hour == 0 {
			continue
		}
		key, err := ss.KeyFor(l)
		if err != nil {
			continue
		}
		n := min(max(c.Amount, -rec.Metered), budget.MaxAmount)
		// HeldBelow stays, since it omits the refunds of reservations whose leases have ended.
		if ss.addMetered(l, 0, n); c.Amount == 0 {
			rec.HeldBelow = min(rec.HeldBelow, 1)
		}
		// A correction names no lease, so it applies to the hour of the session's last grant.
		cell := usage.Cell{Budget: l.Budget(), Key: key, Metric: l.Spec().Metric, Hour: rec.Hour}
		s.usage.Correct(cell, n)
	}
}

// applyHeldReports records what a holder may still spend. It follows the returns of the request.
func (s *State) applyHeldReports(ss *session, corrections []lease.Correction) {
	for _, c := range corrections[:min(len(corrections), lease.MaxCorrections)] {
		if rec := ss.limitRecord(c.Life); rec != nil && c.Amount == 0 && !s.version.before10() {
			held := min(max(0, c.Held), budget.MaxAmount-1)
			rec.HeldBelow = held + 1
			s.confirmCarried(ss, rec, held)
		}
	}
}

// addMetered adds n to the session's recorded usage of a limit. The hour is that of a grant, or 0
// for a return or a correction.
func (ss *session) addMetered(l *ledger.Limit, hour usage.Hour, n budget.Credits) {
	if rec := ss.limitRecord(l.Serial()); rec != nil {
		rec.Metered = min(max(0, rec.Metered+n), budget.MaxAmount)
		rec.Hour = cmp.Or(hour, rec.Hour)
	}
}

// addHeld adds n to what the session may hold of a limit, if its holder has reported that.
func (ss *session) addHeld(l *ledger.Limit, n budget.Credits) {
	if rec := ss.limitRecord(l.Serial()); rec != nil && rec.HeldBelow > 0 {
		rec.HeldBelow = min(max(1, rec.HeldBelow+n), budget.MaxAmount)
	}
}

// meteredCost is what a reservation has added to the usage history. It names the budget, key and
// metric, because the limit may be gone by the time of the settlement.
type meteredCost struct {
	Lease  int        `cbor:"1,keyasint"` // the index in reservation.Leases
	Budget string     `cbor:"2,keyasint"`
	Key    string     `cbor:"3,keyasint,omitempty"`
	Metric string     `cbor:"4,keyasint"`
	Hour   usage.Hour `cbor:"5,keyasint"`
}

// meterReservation records the cost of a new reservation, which has one lease for each ask.
func (s *State) meterReservation(sc *scope, limitReqs []lease.Ask) (metered []meteredCost) {
	for i, lr := range limitReqs {
		l, key := sc.limit(lr.Limit)
		if hour := s.meterGrant(sc.policies[sc.policyIndex[lr.Limit]], l, key, lr.Need); hour != 0 {
			metered = append(metered, meteredCost{i, l.Budget(), key, l.Spec().Metric, hour})
		}
	}
	return metered
}

// meterSettlement corrects the reservation's usage to what was used, regardless of what its
// accounts are refunded or charged.
func (r *reservation) meterSettlement(history *usage.Store, used []Cost) {
	for _, m := range r.Metered {
		weights := unweighed(m.Metric)
		if r.Draws != nil {
			weights = r.Draws[m.Lease]
		}
		history.Adjust(usage.Cell{Budget: m.Budget, Key: m.Key, Metric: m.Metric, Hour: m.Hour},
			drawn(used, weights)-r.Leases[m.Lease].Amount)
	}
}

// markHoldUncertain marks a hold's usage as uncertain if sign is 1, and reverses that if it is -1.
func (s *State) markHoldUncertain(r *reservation, sign budget.Credits) {
	for _, m := range r.Metered {
		if n := r.Leases[m.Lease].Amount; n > 0 {
			s.usage.MarkUncertain(usage.Cell{Budget: m.Budget, Key: m.Key, Metric: m.Metric, Hour: m.Hour},
				sign*n, s.usageConfig)
		}
	}
}

// markUncertain adds a session's unconfirmed credits to a store, for the limits that find returns.
// They belong to its newest leases. If the holder reports nothing, they are all its leases.
func (s *State) markUncertain(to *usage.Store, ss *session, find func(uint64) *ledger.Limit) {
	for _, rec := range ss.Asked {
		l, n := find(rec.Limit), min(rec.Metered, cmp.Or(rec.HeldBelow, budget.MaxAmount)-1)
		mark := func(hour usage.Hour, part budget.Credits) {
			if key, err := ss.KeyFor(l); err == nil && s.version.has(featureUncertainty) {
				to.MarkUncertain(usage.Cell{Budget: l.Budget(), Key: key, Metric: l.Spec().Metric,
					Hour: hour}, part, s.usageConfig)
			}
			n -= part
		}
		for _, held := range slices.Backward(ss.Leases) {
			if n > 0 && l != nil && held.Limit == rec.Limit && held.Hour != 0 {
				mark(held.Hour, min(n, held.Amount+held.Unreturned))
			}
		}
		if n > 0 && l != nil && rec.HeldBelow > 0 { // the leases can no longer be returned
			mark(rec.Hour, n)
		}
	}
}

// mayHaveUncertain reports whether the rows of a query can have uncertain credits.
func (s *State) mayHaveUncertain(q UsageQuery) bool {
	return !q.Shadow && s.version.has(featureUncertainty) && s.usage.HasHistory(q.Budget)
}

// markDeleted stores the unconfirmed credits of limits that the ledger has just deleted. The order
// of the marks is visible in snapshots, so it follows the LRU links, which all replicas share.
func (s *State) markDeleted(limits map[uint64]*ledger.Limit) {
	maps.DeleteFunc(limits, func(_ uint64, l *ledger.Limit) bool {
		return l.Spec().Concurrent() || !s.mayHaveUncertain(UsageQuery{Budget: l.Budget()})
	})
	for ss := s.lru.oldest; ss != nil && len(limits) > 0; ss = ss.newer {
		s.markUncertain(&s.usage, ss, func(n uint64) *ledger.Limit { return limits[n] })
	}
}
