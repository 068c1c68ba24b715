package usage

import (
	"iter"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
)

// localDay is a day of Query.Zone, as a sum of the stored series of the UTC days that it overlaps.
type localDay struct {
	start, end budget.Calendar
	days       []*day
	terms      map[string][]term // by metric
	metrics    []string          // the sorted keys of terms
	// inexact is set if the stored series do not separate the day from its neighbors.
	inexact bool
}

// term is a series of localDay.days[day] that is added or subtracted.
type term struct {
	*series
	day  int
	sign budget.Credits
}

// byLocalDay reports whether the query's periods are days in a time zone.
func (q Query) byLocalDay() bool { return q.By == ByDay && q.Zone != nil && q.Zone != budget.UTC }

// widened returns the query with a range of whole local days.
func (q Query) widened() Query {
	inRange := func(t time.Time) bool { return t.Unix() > 0 && t.Before(budget.MaxCalendar.UTC()) }
	if q.byLocalDay() && inRange(q.From) {
		q.From = q.Zone.Start(budget.AlignDay, budget.CalendarOf(q.From)).UTC()
	}
	if q.byLocalDay() && inRange(q.To) {
		q.To = q.Zone.End(budget.AlignDay, budget.CalendarOf(q.To)-1).UTC()
	}
	return q
}

// localDays yields the selected days that end after from and may have usage. It omits a day that
// begins before the retention does.
func (s *Store) localDays(h *history, q Query, from budget.Calendar) iter.Seq[*localDay] {
	const dayLength = hoursPerDay * time.Hour
	oldest := (&day{date: s.hour.date() - int32(h.Retention.Days) + 1}).start()
	return func(yield func(*localDay) bool) {
		at := max(q.Zone.Start(budget.AlignDay, from), q.Zone.End(budget.AlignDay, oldest-1))
		for _, d := range h.days {
			for at = max(at, d.start()); at < d.start().Add(dayLength); {
				l := &localDay{start: q.Zone.Start(budget.AlignDay, at)}
				at = q.Zone.End(budget.AlignDay, at)
				if l.end = at; !q.overlaps(l.start.UTC(), l.end.UTC()) {
					continue
				}
				if s.addTerms(l, h, q); !yield(l) {
					return
				}
			}
		}
	}
}

// addTerms fills a local day of which only the bounds are set.
func (s *Store) addTerms(l *localDay, h *history, q Query) {
	l.terms = map[string][]term{}
	q.From, q.To = l.start.UTC(), l.end.UTC()
	first, _ := h.findDay(int32(q.From.Unix() / (hoursPerDay * 3600)))
	for _, d := range h.days[first:] {
		if d.start() >= l.end {
			break
		}
		for i := range d.series {
			daily := &d.series[i]
			if daily.total == 0 || !s.selects(q, h, d, daily) {
				continue
			}
			add := func(bound budget.Calendar, sign budget.Credits) {
				parts, exact := s.usageBefore(d, daily, int(bound.Sub(d.start())/quarterHour))
				l.inexact = l.inexact || !exact
				for _, r := range parts {
					l.terms[daily.metric] = append(l.terms[daily.metric], term{r, len(l.days), sign})
				}
			}
			add(l.start, -1)
			add(l.end, 1)
		}
		l.days = append(l.days, d)
	}
	l.metrics = slices.Sorted(maps.Keys(l.terms))
}

// usageBefore returns the series whose sum is the part of a daily series before a quarter hour of
// its day. It reports false if there are no such series.
func (s *Store) usageBefore(d *day, daily *series, quarter int) (parts []*series, exact bool) {
	switch i, split := s.findSplit(d, daily.metric); {
	case quarter <= 0:
		return nil, true
	case quarter >= quartersPerDay:
		return []*series{daily}, true
	case i >= 0 && split == quarter:
		return []*series{&d.series[i]}, true
	}
	missing := daily.total // the usage of the hours that are deleted, or that midnight divides
	for i := range d.series {
		r := &d.series[i]
		switch first := int(r.hour) * quartersPerHour; {
		case r.metric != daily.metric || r.hour == wholeDay:
		case first+quartersPerHour <= quarter:
			parts, missing = append(parts, r), missing-r.total
		case first >= quarter:
			missing -= r.total
		}
	}
	return parts, missing == 0
}

// localRows is Rows for a query by local day. A cursor's hour is one of the last of its local day,
// and also selects the UTC day whose keys are being read.
func (s *Store) localRows(h *history, q Query, maxScan int) (rows []Row, next string) {
	const maxUTCDays = 3 // that a local day overlaps
	from, _ := parseCursor(q.Cursor)
	read, resume := 0, budget.Calendar(time.Duration(from.hour)*time.Hour)
	for l := range s.localDays(h, q, resume) {
		first := Hour(time.Duration(l.end)/time.Hour) - maxUTCDays
		for i, d := range l.days {
			at, keys := cursor{hour: first + Hour(i)}, keyScanner{rowKeys: &d.keys}
			if l.inexact || q.Cursor != "" && at.hour < from.hour {
				continue
			} else if at.hour == from.hour {
				at.row = from.row
			}
			for ; ; at.row++ {
				if read++; len(rows) >= q.N || read > maxScan {
					return rows, at.String()
				}
				if q.Sum || q.Key != "" || int(at.row) >= d.keys.len() {
					break
				}
				key := keys.get(int(at.row))
				wasRead := func(earlier *day) bool { return earlier.row(key) != noRow }
				if q.matches(key) && !slices.ContainsFunc(l.days[:i], wasRead) {
					rows = l.appendKey(rows, key, i, at.row)
				}
			}
			if i == len(l.days)-1 {
				rows = l.appendUnscanned(rows, q)
			}
		}
	}
	return rows, ""
}

// appendUnscanned is Query.appendUnscanned for a local day.
func (l *localDay) appendUnscanned(rows []Row, q Query) []Row {
	switch {
	case q.Sum:
		return l.appendRows(rows, Row{}, func(_ int, c *column) budget.Credits { return c.total })
	case q.Key != "" && q.matches(q.Key):
		return l.appendKey(rows, q.Key, 0, l.days[0].row(q.Key))
	case q.Key+q.Prefix == "" && q.Match == nil:
		return l.appendRows(rows, Row{Other: true},
			func(_ int, c *column) budget.Credits { return c.other })
	}
	return rows
}

// appendKey appends the rows of a key that has a row in days[first], or noRow, and none before.
func (l *localDay) appendKey(rows []Row, key string, first int, row int32) []Row {
	keyRows := make([]int32, len(l.days))
	for i, d := range l.days {
		switch {
		case i < first:
			keyRows[i] = noRow
		case i == first:
			keyRows[i] = row
		default:
			keyRows[i] = d.row(key)
		}
	}
	return l.appendRows(rows, Row{Key: key}, func(day int, c *column) budget.Credits {
		if keyRows[day] == noRow {
			return 0
		}
		return c.at(keyRows[day])
	})
}

// appendRows appends a copy of row for each metric that has usage. Value reads a column of a day.
func (l *localDay) appendRows(
	rows []Row, row Row, value func(day int, c *column) budget.Credits,
) []Row {
	add := func(sum, n budget.Credits) budget.Credits {
		return sum + min(n, math.MaxInt64-max(0, sum))
	}
	for _, metric := range l.metrics {
		var used, estimated budget.Credits
		for _, t := range l.terms[metric] {
			n := value(t.day, &t.column)
			used = add(used, t.sign*n)
			estimated = add(estimated, t.sign*min(n, value(t.day, &t.estimated)))
		}
		if used > 0 {
			row.Metric, row.Start = metric, l.start.UTC()
			row.Used, row.Estimated = used, min(max(0, estimated), used)
			rows = append(rows, row)
		}
	}
	return rows
}
