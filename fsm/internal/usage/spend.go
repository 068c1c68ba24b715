package usage

import (
	"cmp"
	"math"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
)

// Record adds used, of which estimated is a part, to a cell and to its day. Unlike Adjust, it
// creates the history, day, series and row that are missing, as far as the cell is within
// retention. Either amount may be negative, to reverse an earlier call.
//
// Record does nothing if the clock is not set, or if the budget neither exists nor has a history.
func (s *Store) Record(c Cell, used, estimated budget.Credits, budgets Lookup) {
	s.update(c, used >= 0, budgets, func(h *history, d *day, r *series, row int32) {
		s.addToColumn(h, d, &r.column, row, used)
		s.addToColumn(h, d, &r.estimated, row, estimated)
	})
}

// Raise is Record for a series of peaks. It raises a cell and its day to at least n.
func (s *Store) Raise(c Cell, n budget.Credits, budgets Lookup) {
	s.update(c, true, budgets, func(h *history, d *day, r *series, row int32) {
		s.addToColumn(h, d, &r.column, row, max(0, n-r.at(row)))
	})
}

// update calls change for each stored series of a cell.
func (s *Store) update(
	c Cell, create bool, budgets Lookup, change func(h *history, d *day, r *series, row int32),
) {
	if s.hour == 0 || c.Hour.whole() <= 0 {
		return
	}
	if create {
		s.openCell(c, budgets)
	}
	h := s.histories[c.Budget]
	if h == nil {
		return
	}
	i, found := h.findDay(c.Hour.date())
	if !found {
		return
	}
	d := s.writableDay(h, i)
	row := d.row(c.Key)
	if row == noRow && !d.full {
		return
	}
	cell := s.findCell(d, c.Metric, c.Hour)
	for _, j := range cell.indexes() {
		if j >= 0 {
			change(h, d, &d.series[j], row)
		}
	}
	s.capSplit(h, d, cell, row)
}

// openCell creates what is missing to record in a cell.
func (s *Store) openCell(c Cell, budgets Lookup) {
	config, _ := s.config(c.Budget, budgets)
	// The hour is in the future if the wall clock has gone back. Its retention then starts now.
	hour := min(c.Hour.whole(), s.hour)
	start := s.hourStart.Add(-time.Duration(s.hour-hour) * time.Hour)
	midnight := start.Add(-time.Duration(hour.ofDay()) * time.Hour)
	daily := series{metric: c.Metric, hour: wholeDay, start: midnight}
	hourly := series{metric: c.Metric, hour: c.Hour.ofDay(), start: start}
	keepDay := s.admit(&daily, int(s.hour.date()-hour.date()), config.Retention.Days)
	keepHour := s.admit(&hourly, int(s.hour-hour), config.Retention.Hours)
	if !keepDay && !keepHour {
		return
	}
	h := s.histories[c.Budget]
	if h == nil {
		h = s.addHistory(c.Budget, config, budgets)
	}
	h.Config = config
	d := s.openDay(h, c.Hour.date())
	s.openDaily(h, d, daily, config.Zone, keepDay)
	s.openSeries(h, d, hourly, keepHour)
	if !d.full && d.row(c.Key) == noRow {
		s.addRow(h, d, c.Key, config.Retention.Keys)
	}
}

// admit reports whether to store a series whose age by the wall clock is a number of periods. That
// clock may be ahead, so admit counts the age as downtime, and reports omit an expired series.
func (s *Store) admit(r *series, age, retention int) bool {
	if !s.rules.DeferredExpiry {
		return age < retention
	}
	if age > 0 {
		r.downtime = s.hourStart.Sub(r.start)
	}
	return retention > 0 || s.rules.AlwaysMark && strings.HasPrefix(r.metric, uncertainPrefix)
}

// addToColumn adds n to a row of a column of a writable day.
func (s *Store) addToColumn(h *history, d *day, r *column, row int32, n budget.Credits) {
	if n = max(n, -r.at(row)); n != 0 { // adding 0 would allocate a page
		s.grow(h, d, r.add(row, n, s.freezes))
	}
}

const uncertainPrefix = "shadow:uncertain:"

// uncertainMetric names the series of a metric's uncertain part, which exist only in periods that
// have any. It truncates a long name, so that the name of the split series fits a backup.
func uncertainMetric(metric string) string {
	return uncertainPrefix + metric[:min(len(metric), budget.MaxNameLen-2*len(uncertainPrefix))]
}

// HasHistory reports whether the store has a history of a budget.
func (s *Store) HasHistory(name string) bool { return s.histories[name] != nil }

// NewOverlay returns an empty store for more uncertain usage of the key or prefix of a query.
func (s *Store) NewOverlay(q Query) *Store {
	return &Store{base: s, key: q.Key, prefix: q.Prefix, hour: s.hour, hourStart: s.hourStart,
		rules: s.rules, histories: map[string]*history{}, maxHistories: math.MaxInt}
}

// MarkUncertain marks n credits of a cell's usage as uncertain. An overlay reads its base.
func (s *Store) MarkUncertain(c Cell, n budget.Credits, budgets Lookup) {
	if s.key != "" && s.key != c.Key || !strings.HasPrefix(c.Key, s.prefix) {
		return
	}
	config, ok := cmp.Or(s.base, s).config(c.Budget, budgets)
	if s.base != nil { // every key and period of the base needs a place here
		config.Retention = budget.History{Hours: budget.MaxHistoryHours, Days: budget.MaxHistoryDays,
			Keys: budget.MaxHistoryKeys}
	}
	c.Metric = uncertainMetric(c.Metric)
	lookup := func(string) (Config, bool) { return config, ok }
	s.Record(c, n, 0, lookup)
	if s.base != nil && !s.base.hasRow(c) {
		if s.unlisted == nil {
			s.unlisted = s.base.NewOverlay(Query{})
		}
		config.Retention.Keys = 0 // lookup returns this, so all marks go to the row of other keys
		s.unlisted.Record(c, n, 0, lookup)
	}
}

// hasRow reports whether the key of a cell has its own row on that day.
func (s *Store) hasRow(c Cell) bool {
	h := s.histories[c.Budget]
	if h == nil {
		return false
	}
	i, found := h.findDay(c.Hour.date())
	return found && h.days[i].row(c.Key) != noRow
}
