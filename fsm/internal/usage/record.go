package usage

import (
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/cow"
)

// Credits are recorded in the hour in which they are granted. Returns and corrections change that
// same hour, so no hour is negative.

// Meter caches where the grants of one limit are recorded, so that a grant needs no lookup by
// budget, day or metric. The caller keeps one with each limit. The zero value is stale, and a Meter
// is not part of any snapshot.
type Meter struct {
	// generation and revision are those of the store and of the budget at the last Bind.
	generation, revision uint64
	history              *history
	day                  *day // writable; nil if the limit is not metered
	series               cellSeries
	hour                 Hour // the result of Grant
}

// Source describes the limit that a Meter belongs to.
type Source struct {
	Budget, Metric string
	Config
	// Revision is that of the budget. It must change whenever another field does.
	Revision uint64
	// Metered is false if the limit's grants do not count as usage.
	Metered bool
}

// Cell identifies the usage of one key and metric in one hour.
type Cell struct {
	Budget, Key, Metric string
	Hour                Hour
}

// Stale reports whether m needs a Bind before the next Grant. Revision is that of its budget.
func (s *Store) Stale(m *Meter, revision uint64) bool {
	return s.hour != 0 && (m.generation != s.generation || m.revision != revision)
}

// Bind points a stale meter to the current hour of its source's history, and creates that history
// if necessary.
func (s *Store) Bind(m *Meter, src Source, budgets Lookup) {
	*m = Meter{generation: s.generation, revision: src.Revision}
	keep := src.Retention
	if keep.Hours+keep.Days == 0 || !src.Metered {
		return
	}
	h := s.histories[src.Budget]
	if h == nil {
		h = s.addHistory(src.Budget, src.Config, budgets)
	}
	h.Config = src.Config
	d := s.openDay(h, s.hour.date())
	midnight := s.hourStart.Add(-time.Duration(s.hour.ofDay()) * time.Hour)
	s.openDaily(h, d, series{metric: src.Metric, hour: wholeDay, start: midnight}, src.Zone,
		keep.Days > 0)
	s.openSeries(h, d, series{metric: src.Metric, hour: s.hour.ofDay(), start: s.hourStart},
		keep.Hours > 0)
	hour := s.hour
	if i, split := s.findSplit(d, src.Metric); i >= 0 && split%quartersPerHour != 0 {
		hour = hour.withQuarter(s.quarter)
	}
	*m = Meter{s.generation, src.Revision, h, d, s.findCell(d, src.Metric, hour), hour}
}

// Grant records n credits that were granted to a key. The meter must not be stale. Grant returns
// the hour in which it recorded them, or 0 if it recorded nothing.
func (s *Store) Grant(m *Meter, key string, n budget.Credits) Hour {
	d := m.day
	if d == nil {
		return 0
	}
	row := d.row(key)
	if row == noRow && !d.full {
		row = s.addRow(m.history, d, key, m.history.Retention.Keys)
	}
	s.record(m.history, d, m.series, row, n)
	return m.hour
}

// Prefetch loads what Grant will read for some keys into the CPU's cache. The meter may be stale.
func (s *Store) Prefetch(m *Meter, keys *cow.Prefetcher) {
	if m.generation == s.generation && m.day != nil { // an old copy of a day has no valid index
		keys.Load(&m.day.keys.recent, !m.day.full)
	}
}

// Return subtracts n returned credits from the cell that their grant was recorded in. The meter is
// that of the granting limit. It only saves lookups, and may be stale.
func (s *Store) Return(m *Meter, c *Cell, n budget.Credits) {
	if c.Hour != m.hour || m.generation != s.generation || m.day == nil {
		s.Adjust(*c, -n)
	} else if row := m.day.row(c.Key); row != noRow || m.day.full {
		s.record(m.history, m.day, m.series, row, -n)
	}
}

// Adjust adds n, which may be negative, to a cell and to its day, as far as they are still
// retained.
func (s *Store) Adjust(c Cell, n budget.Credits) {
	h := s.histories[c.Budget]
	if h == nil || n == 0 {
		return
	}
	if i, found := h.findDay(c.Hour.date()); found {
		d := s.writableDay(h, i)
		if row := d.row(c.Key); row != noRow || d.full {
			s.record(h, d, s.findCell(d, c.Metric, c.Hour), row, n)
		}
	}
}

// Correct is Adjust for an amount whose hour is not known exactly. If n subtracts more than the
// cell holds, the rest is subtracted from the 23 hours before it, the latest first.
func (s *Store) Correct(c Cell, n budget.Credits) {
	for end := max(0, c.Hour.whole()-hoursPerDay); n != 0 && c.Hour.whole() > end; {
		part := max(n, -s.used(c))
		s.Adjust(c, part)
		n, c.Hour = n-part, (c.Hour.whole() - 1).withQuarter(quartersPerHour-1)
	}
}

// used returns the usage in a cell, or that of its day if the hour is no longer retained.
func (s *Store) used(c Cell) budget.Credits {
	h := s.histories[c.Budget]
	if h == nil {
		return 0
	}
	i, found := h.findDay(c.Hour.date())
	if !found {
		return 0
	}
	d, period := h.days[i], int8(wholeDay)
	if int(s.hour-c.Hour.whole()) < h.Retention.Hours {
		period = c.Hour.ofDay()
	}
	if j := d.findSeries(c.Metric, period); j >= 0 {
		return d.series[j].at(d.row(c.Key))
	}
	return 0
}

// record adds n to a row of the series of a cell in a writable day.
func (s *Store) record(h *history, d *day, c cellSeries, row int32, n budget.Credits) {
	d.keys.lastRecent = max(row-d.keys.base, 0)
	for _, i := range c.indexes() {
		if i < 0 {
			continue
		}
		if grown := d.series[i].add(row, n, s.freezes); grown > 0 {
			s.grow(h, d, grown)
		}
	}
	if n < 0 {
		s.capSplit(h, d, c, row)
	}
}

// addRow gives a new key a row in a writable day that is not full. If the day already has maxKeys
// keys, addRow marks it as full and returns noRow.
func (s *Store) addRow(h *history, d *day, key string, maxKeys int) int32 {
	if d.full = d.keys.len() >= maxKeys; d.full {
		d.totalsOnly = maxKeys == 0 && d.keys.len() == 0 && s.rules.Compaction
		return noRow
	}
	s.grow(h, d, keyBytes+len(key))
	return d.keys.add(key)
}

// openSeries returns the index of the series of a writable day with the metric and hour of r. If
// there is none, it adds r if create is set, and otherwise returns -1.
func (s *Store) openSeries(h *history, d *day, r series, create bool) int {
	i := d.findSeries(r.metric, r.hour)
	if i < 0 && create {
		i = s.addSeries(h, d, r)
		s.generation++ // the meter of another limit may lack this series
	}
	if i >= 0 { // the start is later than before if the wall clock has gone back
		old := &d.series[i]
		since := max(old.start.Add(old.downtime), r.start.Add(r.downtime))
		old.start = max(old.start, r.start)
		old.downtime = since.Sub(old.start)
	}
	return i
}

// addSeries adds an empty series to a writable day, and returns its index.
func (s *Store) addSeries(h *history, d *day, r series) int {
	d.series = append(d.series, r)
	s.grow(h, d, seriesBytes)
	return len(d.series) - 1
}
