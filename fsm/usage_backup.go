package fsm

import (
	"maps"
	"slices"
	"time"

	"github.com/leased-io/leased/core/backup"
	"github.com/leased-io/leased/core/budget"
)

// This file exports the usage history to a backup, and imports it in a restore.

// history exports the usage histories by budget, day and row.
func (e *ledgerExport) history() LedgerStatus {
	at, all, cells := &e.Position, e.s.usage.histories, 0
	names := slices.Sorted(maps.Keys(all))
	first, _ := slices.BinarySearch(names, at.Budget)
	for _, name := range names[first:] {
		if name != at.Budget {
			*at = LedgerPosition{Budget: name}
		}
		h := all[name]
		day, _ := h.findDay(at.Day)
		for _, d := range h.days[day:] {
			if d.day != at.Day {
				at.Day, at.Row = d.day, 0
			}
			if at.Row > len(d.keys) { // its keys were evicted, and those that were read are in "other" too
				return LedgerStale
			}
			record := backup.History{Budget: name, Retention: h.retention, Template: h.template, Day: d.day}
			for {
				if cells >= maxLedgerCells {
					return LedgerMore
				}
				keys := d.keys[at.Row:min(len(d.keys), at.Row+backup.MaxHistoryKeys)]
				e.page.Ledger.History = d.export(e.page.Ledger.History, record, at.Row, keys)
				at.Row, cells = at.Row+len(keys), cells+(len(keys)+1)*(len(d.series)+1)
				if len(keys) == 0 {
					break
				}
			}
		}
	}
	return LedgerDone
}

// export appends one record for each metric that the keys from a row on have used. Without keys, it
// exports the usage of those that have no row.
func (d *usageDay) export(
	out []backup.History, record backup.History, row int, keys []string,
) []backup.History {
	if record.Keys = slices.Clone(keys); len(keys) == 0 {
		record.Keys, row = nil, noRow
	}
	first := len(out)
	for i := range d.series {
		r, used := &d.series[i], make([]budget.Credits, max(1, len(keys)))
		for j := range used {
			used[j] = r.at(int32(row + j))
		}
		if slices.Max(used) == 0 {
			continue
		}
		j := slices.IndexFunc(out[first:], func(h backup.History) bool { return h.Metric == r.metric })
		if j < 0 {
			record.Metric, j = r.metric, len(out)-first
			out = append(out, record)
		}
		out[first+j].Series = append(out[first+j].Series, backup.Series{Hour: int(r.hour), Used: used})
	}
	return out
}

// importHistory adds a record to what this cluster has recorded itself.
func (s *State) importHistory(record backup.History) {
	u := &s.usage
	h := u.histories[record.Budget]
	if h == nil {
		h = s.addHistory(record.Budget)
		h.retention, h.template = record.Retention, record.Template
	}
	d := u.openDay(h, record.Day)
	rows := make([]int32, 0, max(1, len(record.Keys)))
	for _, key := range record.Keys {
		row := d.row(key)
		if row == noRow && !d.full {
			if d.full = len(d.keys) >= budget.MaxHistoryKeys; !d.full {
				row = d.addKey(key)
				u.grow(h, d, keyBytes+len(key))
			}
		}
		rows = append(rows, row)
	}
	if len(rows) == 0 {
		rows, d.full = append(rows, noRow), true
	}
	for _, series := range record.Series {
		i := d.findSeries(record.Metric, int8(series.Hour))
		if i < 0 {
			r := usageSeries{metric: record.Metric, hour: int8(series.Hour)}
			began := min(millis(s.t), int64(d.firstHour(&r))*millisInHour-u.offset)
			r.began = budget.Instant(began * int64(time.Millisecond))
			i, d.series = len(d.series), append(d.series, r)
			u.grow(h, d, seriesBytes)
		}
		for j, n := range series.Used {
			if n > 0 {
				u.record(h, d, [2]int{i, -1}, rows[j], n)
			}
		}
	}
	u.generation++
}
