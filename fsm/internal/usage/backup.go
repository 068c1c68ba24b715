package usage

import (
	"errors"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
)

// maxExportCells bounds the values in one page of Export, and so how long it delays grants.
const maxExportCells = 1 << 15

// ErrEvicted is returned by Export when the keys of the day that it was reading have been evicted.
// The export must start again: the day's remaining total includes the keys that were already read.
var ErrEvicted = errors.New("usage: keys were evicted during the export")

// Position is a position in an export. The zero value is the beginning.
type Position struct {
	Budget string
	Day    int32
	Row    int
}

// Export returns one page of backup records, in order of budget, day and row, and advances at past
// them. More reports whether another page follows. The store may change between pages.
func (s *Store) Export(at *Position) (records []backup.History, more bool, err error) {
	names, cells := s.Names(), 0
	first, _ := slices.BinarySearch(names, at.Budget)
	for _, name := range names[first:] {
		if name != at.Budget {
			*at = Position{Budget: name}
		}
		h := s.histories[name]
		firstDay, _ := h.findDay(at.Day)
		for _, d := range h.days[firstDay:] {
			if d.date != at.Day {
				at.Day, at.Row = d.date, 0
			}
			if at.Row > d.keys.len() {
				return records, false, ErrEvicted
			}
			base := backup.History{Budget: name, Retention: h.Retention, Template: h.Template, Day: d.date}
			for {
				if cells >= maxExportCells {
					return records, true, nil
				}
				keys := d.keys.slice(at.Row, backup.MaxHistoryKeys)
				records = d.export(records, base, at.Row, keys)
				at.Row, cells = at.Row+len(keys), cells+(len(keys)+1)*(len(d.series)+1)
				if len(keys) == 0 {
					break
				}
			}
		}
	}
	return records, false, nil
}

// export appends a copy of record for each metric that keys have used. The keys are those of
// consecutive rows, starting at row. If there are none, export appends the usage in noRow.
func (d *day) export(
	out []backup.History, record backup.History, row int, keys []string,
) []backup.History {
	if record.Keys = keys; len(keys) == 0 {
		record.Keys, row = nil, noRow
	}
	first := len(out)
	for i := range d.series {
		r, used := &d.series[i], make([]budget.Credits, max(1, len(keys)))
		for j := range used {
			used[j] = r.at(int32(row + j))
		}
		// A split series without usage still divides its day. A record without keys marks a full day.
		carriesSplit := r.isSplit() && (row == 0 || row == noRow && d.full)
		if slices.Max(used) == 0 && !carriesSplit {
			continue
		}
		j := slices.IndexFunc(out[first:], func(h backup.History) bool { return h.Metric == r.metric })
		if j < 0 {
			record.Metric, j = r.metric, len(out)-first
			out = append(out, record)
		}
		out[first+j].Series = append(out[first+j].Series,
			backup.Series{Hour: int(r.hour), Used: used, Estimated: r.exportEstimated(row, len(used))})
	}
	return out
}

// exportEstimated returns the estimated part of n consecutive rows, or nil if they have none.
func (r *series) exportEstimated(row, n int) (estimated []budget.Credits) {
	for j := range n {
		if part := r.estimatedAt(int32(row + j)); part > 0 {
			if estimated == nil {
				estimated = make([]budget.Credits, n)
			}
			estimated[j] = part
		}
	}
	return estimated
}

// Import adds a valid backup record to the usage that is already recorded. The clock must be set.
// Import is not idempotent: the caller must skip records that it has imported before.
func (s *Store) Import(record backup.History, now budget.Instant, budgets Lookup) {
	h := s.histories[record.Budget]
	if h == nil {
		config := Config{Retention: record.Retention, Template: record.Template}
		h = s.addHistory(record.Budget, config, budgets)
	}
	if _, found := h.findDay(record.Day); !found {
		s.compactNow(h) // the day before is complete, and Compact would not keep up with an import
	}
	d := s.openDay(h, record.Day)
	rows := make([]int32, 0, max(1, len(record.Keys)))
	for _, key := range record.Keys {
		row := d.row(key)
		if row == noRow && !d.full {
			row = s.addRow(h, d, key, budget.MaxHistoryKeys)
		}
		rows = append(rows, row)
	}
	if len(rows) == 0 {
		rows, d.full = append(rows, noRow), true
	}
	for _, in := range record.Series {
		i := d.findSeries(record.Metric, int8(in.Hour))
		if i < 0 {
			r := series{metric: record.Metric, hour: int8(in.Hour)}
			start := min(millis(now), int64(d.firstHour(&r))*millisPerHour-s.offset)
			r.start = budget.Instant(start * int64(time.Millisecond))
			if s.rules.DeferredExpiry { // the age comes from the wall clock
				r.downtime = now.Sub(r.start)
			}
			i = s.addSeries(h, d, r)
		}
		for j, n := range in.Used {
			if n > 0 {
				s.record(h, d, cellSeries{daily: i, hourly: -1, split: -1}, rows[j], n)
			}
		}
		for j, n := range in.Estimated {
			s.addToColumn(h, d, &d.series[i].estimated, rows[j], n)
		}
	}
	s.generation++
}
