package fsm

import (
	"cmp"
	"time"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
)

// Credits are recorded in the hour in which they are granted. Returns and settlements correct that
// same hour, so no hour is negative. Of a budget's limits with the same metric, only one is
// metered.

// meter caches where a limit's grants are recorded. It is derived state, and in no snapshot.
type meter struct {
	// generation and revision are those of the usage history and of the budget when it was filled.
	generation, revision uint64
	history              *history
	day                  *usageDay // writable; nil if the limit is not metered
	series               [2]int    // indexes in day.series, or -1
}

// meteredLimit returns the limit whose grants count as the usage of a metric, or nil. It is the
// oldest, so that adding a limit changes nothing for the leases that are out. Of limits created
// together it is the longest, whose leases can be returned the longest. Slots are not usage.
func (p *policy) meteredLimit(metric string) (metered *limit) {
	for _, l := range p.states {
		if l.Metric == metric && !l.Concurrent() && (metered == nil ||
			cmp.Or(cmp.Compare(l.created, metered.created), cmp.Compare(metered.Per, l.Per)) < 0) {
			metered = l
		}
	}
	return metered
}

// openMeter points the meter of a limit to the current hour.
func (s *State) openMeter(p *policy, l *limit) {
	u, keep := &s.usage, p.Retention()
	l.meter = meter{generation: u.generation, revision: p.revision}
	if keep.Hours+keep.Days == 0 || p.meteredLimit(l.Metric) != l {
		return
	}
	h := u.histories[p.Name]
	if h == nil {
		h = s.addHistory(p.Name)
	}
	h.retention, h.template = keep, p.template.String()
	d := u.openDay(h, u.hour.day())
	open := func(kept int, hour int8, began budget.Instant) int {
		i := d.findSeries(l.Metric, hour)
		if i < 0 && kept > 0 {
			i = len(d.series)
			d.series = append(d.series, usageSeries{metric: l.Metric, hour: hour, began: began})
			u.grow(h, d, seriesBytes)
			u.generation++ // another limit's meter may lack this series
		}
		if i >= 0 { // later than before if the wall clock has gone back
			d.series[i].began = max(d.series[i].began, began)
		}
		return i
	}
	midnight := u.began.Add(-time.Duration(u.hour.ofDay()) * time.Hour)
	series := [2]int{open(keep.Days, wholeDay, midnight), open(keep.Hours, u.hour.ofDay(), u.began)}
	l.meter = meter{u.generation, p.revision, h, d, series}
}

// meterGrant records n credits that a limit of p has granted. It returns the hour that they were
// recorded in, or 0 if the limit is not metered.
func (s *State) meterGrant(p *policy, l *limit, key string, n budget.Credits) usageHour {
	u, m := &s.usage, &l.meter
	if u.hour == 0 {
		return 0
	}
	if m.generation != u.generation || m.revision != p.revision {
		s.openMeter(p, l)
	}
	d := m.day
	if d == nil {
		return 0
	}
	row := d.row(key)
	if row == noRow && !d.full {
		if d.full = len(d.keys) >= m.history.retention.Keys; !d.full {
			row = d.addKey(key)
			u.grow(m.history, d, keyBytes+len(key))
		}
	}
	u.record(m.history, d, m.series, row, n)
	return u.hour
}

// record adds n to a row of the daily and the hourly series of a writable day.
func (u *usage) record(h *history, d *usageDay, series [2]int, row int32, n budget.Credits) {
	d.guess = max(row, 0)
	for _, i := range series {
		if i < 0 {
			continue
		}
		if grown := d.series[i].add(row, n, u.freezes); grown > 0 {
			u.grow(h, d, grown)
		}
	}
}

// correct adds n to usage that was recorded in an hour, as far as that is still kept.
func (u *usage) correct(name, key, metric string, hour usageHour, n budget.Credits) {
	h := u.histories[name]
	if h == nil || n == 0 {
		return
	}
	if i, found := h.findDay(hour.day()); found {
		d := u.writableDay(h, i)
		series := [2]int{d.findSeries(metric, wholeDay), d.findSeries(metric, hour.ofDay())}
		if row := d.row(key); row != noRow || d.full {
			u.record(h, d, series, row, n)
		}
	}
}

// meterReturn subtracts n returned credits of a lease of l.
func (s *State) meterReturn(ss *session, l *limit, key string, h heldLease, n budget.Credits) {
	if h.Hour == 0 {
		return
	}
	ss.noteMetered(l, 0, -n)
	u, m := &s.usage, &l.meter
	if h.Hour == u.hour && m.generation == u.generation && m.day != nil {
		if row := m.day.row(key); row != noRow || m.day.full {
			u.record(m.history, m.day, m.series, row, -n)
		}
	} else {
		u.correct(l.budget, key, l.Metric, h.Hour, -n)
	}
}

// meterLateReturn subtracts the unspent credits of a lease that can no longer be returned to its
// account. It does so once for each lease.
func (s *State) meterLateReturn(ss *session, h *heldLease, r lease.Return) {
	l := s.limits[h.Limit]
	if h.Hour == 0 || l == nil || s.returnable(*h) || r.Window != h.Window ||
		r.Amount < 1 || r.Amount > h.Amount {
		return
	}
	if key, err := ss.keyIn(s.keysOf(l)); err == nil {
		s.meterReturn(ss, l, key, *h, r.Amount)
	}
	h.Hour = 0
}

// meteredCost is what a reservation has added to the usage history. It names the budget, key and
// metric, because the limit may be gone by the time of the settlement.
type meteredCost struct {
	Lease  int       `cbor:"1,keyasint"` // the index in reservation.Leases
	Budget string    `cbor:"2,keyasint"`
	Key    string    `cbor:"3,keyasint,omitempty"`
	Metric string    `cbor:"4,keyasint"`
	Hour   usageHour `cbor:"5,keyasint"`
}

// meterReservation records the cost of a new reservation, which has one lease for each ask.
func (s *State) meterReservation(at *scope, asks []lease.Ask) (metered []meteredCost) {
	for i, a := range asks {
		l, key := at.limit(a.Limit)
		if hour := s.meterGrant(at.policies[at.owners[a.Limit]], l, key, a.Need); hour != 0 {
			metered = append(metered, meteredCost{i, l.budget, key, l.Metric, hour})
		}
	}
	return metered
}

// meterSettlement corrects the usage of a reservation to what was used, whatever its accounts are
// refunded or charged.
func (s *State) meterSettlement(r *reservation, used []Cost) {
	for _, m := range r.Metered {
		weights := unweighed(m.Metric)
		if r.Draws != nil {
			weights = r.Draws[m.Lease]
		}
		s.usage.correct(m.Budget, m.Key, m.Metric, m.Hour,
			drawn(used, weights)-r.Leases[m.Lease].Amount)
	}
}
