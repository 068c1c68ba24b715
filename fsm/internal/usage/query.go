package usage

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/shadow"
)

// Period is the resolution of a usage report.
type Period uint8

// Hours are in UTC, and days in Query.Zone.
const (
	ByDay Period = iota
	ByHour
)

// MaxRows is the default and the maximum of Query.N.
const MaxRows = 5000

// Query selects rows of a budget's usage history.
type Query struct {
	Budget string
	// Key selects one key, and Prefix the keys that begin with it. Sum replaces the keys by their
	// total, which includes the keys beyond the history's bound. At most one of them is set.
	Key, Prefix string
	Sum         bool
	// Match, if set, further selects keys. It is called under the state's lock, and excludes Sum.
	Match  func(key string) bool
	Metric string // empty selects all metrics
	// Shadow selects the series of package shadow instead of usage.
	Shadow bool
	By     Period
	// Zone is the time zone of the days; nil means UTC. It excludes Shadow. Rows omits the days that
	// the history cannot give exactly, so a caller must check Info.ExactFrom.
	Zone *budget.Zone
	// From and To select the periods that overlap [From, To). A zero time is no bound.
	From, To time.Time
	Cursor   string // from the previous page
	N        int    // the page size; a page may exceed it by the other metrics of its last key

	uncertain bool                     // selects the series of uncertain usage, with Shadow
	overlays  []map[Row]budget.Credits // see Store.Attach
}

// Row is the net usage of one key and metric in one period.
type Row struct {
	Key, Metric string
	Start       time.Time
	Used        budget.Credits // known to have been admitted; 0 only if Uncertain is positive
	Estimated   budget.Credits // the part of Used that is an estimate
	Uncertain   budget.Credits // leased, and neither confirmed as spent nor returned
	// Other marks the sum of the keys that the history had no room for. Key is empty then. Only a
	// query without Key, Prefix, Match and Sum returns such rows.
	Other bool
}

// Info describes the history that a query reads.
type Info struct {
	// Config is that of the budget or, if that was deleted, the last one that the history saw.
	Config
	// Now is the wall time by the store's clock, or the zero time if the clock is not set.
	Now time.Time
	// Incomplete reports that usage which the query selects may be in rows marked Other.
	Incomplete bool
	// Evicted reports that MaxBytes is a cause of Incomplete. Otherwise the cause is Retention.Keys.
	Evicted bool
	// ExactFrom is the end of the last selected day of Query.Zone that the history cannot give
	// exactly, or the zero time if there is none.
	ExactFrom time.Time
}

// Info describes the history that a query reads. It reports false if there is neither a budget nor
// a history of that name.
func (s *Store) Info(q Query, now budget.Instant, budgets Lookup) (info Info, ok bool) {
	info.Config, ok = s.config(q.Budget, budgets)
	if s.hour != 0 {
		info.Now = time.UnixMilli(millis(now) + s.offset).UTC()
	}
	h := s.histories[q.Budget]
	if h == nil {
		return info, ok
	}
	q = q.widened()
	for _, d := range h.days {
		hasOther := func(r series) bool { return r.other > 0 && s.selects(q, h, d, &r) }
		if !q.Sum && d.full && slices.ContainsFunc(d.series, hasOther) &&
			(q.Key == "" || d.row(q.Key) == noRow) {
			info.Incomplete = true
			info.Evicted = info.Evicted || d.keys.len() == 0 && !d.totalsOnly && h.Retention.Keys > 0
		}
	}
	if q.byLocalDay() {
		for l := range s.localDays(h, q, 0) {
			if l.inexact {
				info.ExactFrom = l.end.UTC()
			}
		}
	}
	return info, ok
}

// config returns the Config of a budget, or that of its history if the budget was deleted.
func (s *Store) config(name string, budgets Lookup) (Config, bool) {
	if c, ok := budgets(name); ok {
		return c, true
	}
	if h := s.histories[name]; h != nil {
		return Config{Retention: h.Retention, Template: h.Template}, true
	}
	return Config{}, false
}

// HasKey reports whether a budget's history has a key. A key whose last day has expired remains
// until compaction releases it.
func (s *Store) HasKey(name, key string) bool {
	h := s.histories[name]
	if h == nil {
		return false
	}
	if h.dict != nil {
		if _, found := h.dict.find(key); found {
			return true
		}
	}
	return slices.ContainsFunc(h.days, func(d *day) bool {
		return d.keys.recent.Len() > 0 && d.row(key) != noRow
	})
}

// KeysToday yields the keys of a budget that have a row in the current day at the time of the call.
// The caller may iterate after releasing the state's lock.
func (s *Store) KeysToday(name string) iter.Seq[string] {
	var keys rowKeys
	if h := s.histories[name]; h != nil {
		if i, found := h.findDay(s.hour.date()); found {
			keys = h.days[i].keys.fork()
		}
	}
	return func(yield func(string) bool) {
		for i := range keys.len() {
			if !yield(keys.get(i)) {
				return
			}
		}
	}
}

// cursor is a position in a history: the first hour of a period, and a row.
type cursor struct {
	hour Hour
	row  int32
}

func (c cursor) String() string { return fmt.Sprintf("%d.%d", c.hour, c.row) }

func parseCursor(text string) (c cursor, ok bool) {
	if text == "" {
		return c, true
	}
	_, err := fmt.Sscanf(text, "%d.%d", &c.hour, &c.row)
	return c, err == nil && c.row >= 0 && c.String() == text
}

// Validate returns an error for the first field that is out of range.
func (q Query) Validate() error {
	_, ok := parseCursor(q.Cursor)
	switch {
	case q.Key != "" && q.Prefix != "":
		return fmt.Errorf("prefix: is %.40q, must be empty with a key", q.Prefix)
	case q.Sum && (q.Key+q.Prefix != "" || q.Match != nil):
		return errors.New("sum: is set, must not be set with a key, a prefix or labels")
	case q.Sum && q.Shadow:
		return errors.New("sum: is set, must not be set with shadow")
	case q.Zone != nil && q.Shadow:
		return errors.New("zone: is set, must not be set with shadow")
	case !q.From.IsZero() && !q.To.IsZero() && !q.From.Before(q.To):
		return fmt.Errorf("to: is %s, must be after from, %s",
			q.To.Format(time.RFC3339), q.From.Format(time.RFC3339))
	case !ok:
		return fmt.Errorf("cursor: is %.40q, must be empty or that of the previous page", q.Cursor)
	}
	return nil
}

// Rows returns one page of a valid query, in order of time. Within a period, keys are in the order
// of their first use that day. Next is the cursor of the next page, and empty after the last one.
// A call reads at most maxScan keys, so a page before the last one may be short or empty.
func (s *Store) Rows(q Query, maxScan int) (rows []Row, next string) {
	if q.N <= 0 || q.N > MaxRows {
		q.N = MaxRows
	}
	rows, next = s.usedRows(q, maxScan)
	stored := s.uncertainRows(q, maxScan)
	for i, r := range rows {
		id := Row{Key: r.Key, Metric: uncertainMetric(r.Metric), Start: r.Start, Other: r.Other}
		r.Uncertain = stored[id]
		for _, overlay := range q.overlays {
			r.Uncertain += overlay[id]
		}
		r.Uncertain = min(r.Uncertain, r.Used)
		r.Used -= r.Uncertain
		r.Estimated = min(r.Estimated, r.Used)
		rows[i] = r
	}
	return rows, next
}

// usedRows is Rows as they are stored: Row.Used includes the uncertain credits.
func (s *Store) usedRows(q Query, maxScan int) (rows []Row, next string) {
	h := s.histories[q.Budget]
	if h == nil {
		return nil, ""
	}
	if q.byLocalDay() {
		return s.localRows(h, q, maxScan)
	}
	from, _ := parseCursor(q.Cursor)
	first, _ := h.findDay(from.hour.date())
	read := 0
	for _, d := range h.days[first:] {
		keys := keyScanner{rowKeys: &d.keys}
		for _, period := range s.periods(q, h, d) {
			at := cursor{hour: d.firstHour(period[0])}
			if at.hour < from.hour {
				continue
			} else if at.hour == from.hour {
				at.row = from.row
			}
			// The position after the last key stands for the rows of appendUnscanned.
			for ; ; at.row++ {
				if read++; len(rows) >= q.N || read > maxScan {
					return rows, at.String()
				}
				if q.Sum || q.Key != "" || int(at.row) >= d.keys.len() {
					break
				}
				if key := keys.get(int(at.row)); q.matches(key) {
					rows = appendRows(rows, Row{Key: key}, at, period)
				}
			}
			rows = q.appendUnscanned(rows, d, at.hour, period)
		}
	}
	return rows, ""
}

// appendUnscanned appends the rows of a period that need no scan of the keys: its total, the row
// of Query.Key, or the sum of the keys without a row.
func (q Query) appendUnscanned(rows []Row, d *day, hour Hour, period []*series) []Row {
	switch {
	case q.Sum:
		for _, r := range period {
			if r.total > 0 {
				rows = append(rows, Row{Metric: r.metric, Start: hour.start(), Used: r.total,
					Estimated: min(r.estimated.total, r.total)})
			}
		}
	case q.Key != "":
		if row := d.row(q.Key); row != noRow && q.matches(q.Key) {
			rows = appendRows(rows, Row{Key: q.Key}, cursor{hour, row}, period)
		}
	case q.Prefix == "" && q.Match == nil:
		rows = appendRows(rows, Row{Other: true}, cursor{hour, noRow}, period)
	}
	return rows
}

// appendRows appends a copy of row for each series that has usage at a position.
func appendRows(rows []Row, row Row, at cursor, period []*series) []Row {
	for _, r := range period {
		if row.Used = r.at(at.row); row.Used > 0 {
			row.Metric, row.Start, row.Estimated = r.metric, at.hour.start(), r.estimatedAt(at.row)
			rows = append(rows, row)
		}
	}
	return rows
}

// periods returns the series of a day that the query selects, grouped by period and sorted by
// metric.
func (s *Store) periods(q Query, h *history, d *day) (periods [][]*series) {
	var all []*series
	for i := range d.series {
		if s.selects(q, h, d, &d.series[i]) {
			all = append(all, &d.series[i])
		}
	}
	slices.SortFunc(all, func(a, b *series) int {
		return cmp.Or(cmp.Compare(a.hour, b.hour), cmp.Compare(a.metric, b.metric))
	})
	for i, r := range all {
		if i == 0 || r.hour != all[i-1].hour {
			periods = append(periods, nil)
		}
		periods[len(periods)-1] = append(periods[len(periods)-1], r)
	}
	return periods
}

func (q Query) matches(key string) bool {
	return strings.HasPrefix(key, q.Prefix) && (q.Match == nil || q.Match(key))
}

// selects reports whether a series is retained, and has the query's resolution, metric and range.
func (s *Store) selects(q Query, h *history, d *day, r *series) bool {
	first, hours := d.firstHour(r), Hour(1)
	if r.hour == wholeDay {
		hours = hoursPerDay
	}
	return (r.hour == wholeDay) == (q.By == ByDay) && (q.Metric == "" || q.Metric == r.metric) &&
		shadow.IsSeries(r.metric) == q.Shadow && !r.isSplit() && !s.expired(h, d, r) &&
		strings.HasPrefix(r.metric, uncertainPrefix) == q.uncertain &&
		q.overlaps(first.start(), (first+hours).start())
}

func (q Query) overlaps(start, end time.Time) bool {
	return end.After(q.From) && (q.To.IsZero() || start.Before(q.To))
}

// Attach returns a query whose rows also include the uncertain usage of the overlay s.
func (s *Store) Attach(q Query) Query {
	all := Query{Budget: q.Budget, Sum: q.Sum, By: q.By, Zone: q.Zone}
	overlay := s.uncertainRows(all, math.MaxInt)
	maps.DeleteFunc(overlay, func(r Row, _ budget.Credits) bool { return r.Other })
	if s.unlisted != nil && !q.Sum {
		maps.Copy(overlay, s.unlisted.uncertainRows(all, math.MaxInt))
	}
	if len(overlay) > 0 {
		q.overlays = append(slices.Clip(q.overlays), overlay)
	}
	return q
}

// uncertainRows returns the uncertain usage of at least the page that a query selects.
func (s *Store) uncertainRows(q Query, maxScan int) map[Row]budget.Credits {
	q.Shadow, q.uncertain, q.N = true, true, math.MaxInt
	if q.Metric != "" { // the periods of other metrics would count against maxScan
		q.Metric = uncertainMetric(q.Metric)
	}
	rows, _ := s.usedRows(q, maxScan)
	sums := map[Row]budget.Credits{}
	for _, r := range rows {
		sums[Row{Key: r.Key, Metric: r.Metric, Start: r.Start, Other: r.Other}] += r.Used
	}
	return sums
}
