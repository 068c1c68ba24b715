package fsm

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/core/budget"
)

// UsagePeriod is the resolution of a usage report.
type UsagePeriod uint8

// The periods are in UTC.
const (
	ByDay UsagePeriod = iota
	ByHour
)

const (
	// MaxUsageRows is the default and the maximum of UsageQuery.N.
	MaxUsageRows = 5000
	// scanStep bounds the rows that a query reads while it holds the state's lock.
	scanStep = 8192
)

// stepFor returns scanStep, or less if each row costs a call of match.
func stepFor(match func(string) bool) int {
	if match != nil {
		return scanStep / 8
	}
	return scanStep
}

// UsageQuery selects rows of a budget's usage history.
type UsageQuery struct {
	Budget string
	// Key selects one key, and Prefix the keys that begin with it. Sum replaces the keys by their
	// total, which includes the keys beyond the history's bound. At most one of them is set.
	Key, Prefix string
	Sum         bool
	// Match, if set, further selects keys. It is called under the state's lock, and excludes Sum.
	Match  func(key string) bool
	Metric string // empty: all
	By     UsagePeriod
	// From and To select the periods that overlap [From, To). A zero time is no bound.
	From, To time.Time
	Cursor   string // from the previous page
	N        int    // the page size; a page may exceed it by the other metrics of its last key
}

// UsageRow is the net usage of one key and metric in one period. It is at least 1.
type UsageRow struct {
	Key, Metric string
	Start       time.Time
	Used        budget.Credits
	// Other marks the sum of the keys that the history had no room for. Key is empty then. Only a
	// query without Key, Prefix, Match and Sum returns such rows.
	Other bool
}

// UsageInfo describes the usage history of a budget.
type UsageInfo struct {
	Template  string // of the keys; empty if the budget has none
	Retention budget.History
	// Now is the current time by the history's clock. It is zero if the cluster records no history
	// yet.
	Now time.Time
	// Incomplete reports that usage which the query selects may be in rows marked Other.
	Incomplete bool
	// Rejection has CodeVersion while the cluster version has no usage history.
	Rejection Result
}

// UsageInfo describes the history that a query reads. It reports false if there is neither a budget
// nor a history of that name.
func (s *State) UsageInfo(q UsageQuery, now budget.Instant) (info UsageInfo, ok bool) {
	if !s.version.has(featureUsageHistory) {
		g := gate{feature: featureUsageHistory, subject: "usage history"}
		info.Rejection = g.rejection(s.version)
	}
	if s.usage.hour != 0 {
		info.Now = time.UnixMilli(millis(max(now, s.t)) + s.usage.offset).UTC()
	}
	h, p := s.usage.histories[q.Budget], s.budgets[q.Budget]
	if h != nil {
		info.Template, info.Retention = h.template, h.retention
		info.Incomplete = !q.Sum && slices.ContainsFunc(h.days, func(d *usageDay) bool {
			return d.full && (q.Key == "" || d.row(q.Key) == noRow) &&
				slices.ContainsFunc(d.series, func(r usageSeries) bool {
					return r.other > 0 && q.selects(d, &r)
				})
		})
	}
	if p != nil {
		info.Template, info.Retention = p.template.String(), p.Retention()
	}
	return info, h != nil || p != nil
}

// usageCursor is a position in a history: the first hour of a period, and a row.
type usageCursor struct {
	hour usageHour
	row  int32
}

func (c usageCursor) String() string { return fmt.Sprintf("%d.%d", c.hour, c.row) }

func parseUsageCursor(text string) (c usageCursor, ok bool) {
	if text == "" {
		return c, true
	}
	_, err := fmt.Sscanf(text, "%d.%d", &c.hour, &c.row)
	return c, err == nil && c.row >= 0 && c.String() == text
}

// Validate returns the first field that is out of its range.
func (q UsageQuery) Validate() error {
	_, ok := parseUsageCursor(q.Cursor)
	switch {
	case q.Key != "" && q.Prefix != "":
		return fmt.Errorf("prefix: is %.40q, must be empty with a key", q.Prefix)
	case q.Sum && (q.Key+q.Prefix != "" || q.Match != nil):
		return errors.New("sum: is set, must not be set with a key, a prefix or labels")
	case !q.From.IsZero() && !q.To.IsZero() && !q.From.Before(q.To):
		return fmt.Errorf("to: is %s, must be after from, %s",
			q.To.Format(time.RFC3339), q.From.Format(time.RFC3339))
	case !ok:
		return fmt.Errorf("cursor: is %.40q, must be empty or that of the previous page", q.Cursor)
	}
	return nil
}

// Usage returns one page of a valid query, in order of time. Within a period, keys are in the order
// of their first use that day. Next is the cursor of the next page, and empty after the last one.
// A call reads a bounded number of keys, so a page before the last one may be short or empty.
func (s *State) Usage(q UsageQuery) (rows []UsageRow, next string) {
	h := s.usage.histories[q.Budget]
	if h == nil {
		return nil, ""
	}
	if q.N <= 0 || q.N > MaxUsageRows {
		q.N = MaxUsageRows
	}
	from, _ := parseUsageCursor(q.Cursor)
	first, _ := h.findDay(from.hour.day())
	read := 0
	for _, d := range h.days[first:] {
		for _, series := range q.periods(d) {
			at := usageCursor{hour: d.firstHour(series[0])}
			if at.hour < from.hour {
				continue
			} else if at.hour == from.hour {
				at.row = from.row
			}
			// The position after the last key stands for the rest of the period.
			for ; ; at.row++ {
				if read++; len(rows) >= q.N || read > stepFor(q.Match) {
					return rows, at.String()
				}
				if q.Sum || q.Key != "" || int(at.row) >= len(d.keys) {
					break
				}
				if key := d.keys[at.row]; q.matches(key) {
					rows = appendUsage(rows, UsageRow{Key: key}, at, series)
				}
			}
			rows = q.appendRest(rows, d, at.hour, series)
		}
	}
	return rows, ""
}

// appendRest appends the rows of a period that take no scan: the sum, the one key, or the others.
func (q UsageQuery) appendRest(
	rows []UsageRow, d *usageDay, hour usageHour, series []*usageSeries,
) []UsageRow {
	switch {
	case q.Sum:
		for _, r := range series {
			if r.total > 0 {
				rows = append(rows, UsageRow{Metric: r.metric, Start: hour.start(), Used: r.total})
			}
		}
	case q.Key != "":
		if row := d.row(q.Key); row != noRow && q.matches(q.Key) {
			rows = appendUsage(rows, UsageRow{Key: q.Key}, usageCursor{hour, row}, series)
		}
	case q.Prefix == "" && q.Match == nil:
		rows = appendUsage(rows, UsageRow{Other: true}, usageCursor{hour, noRow}, series)
	}
	return rows
}

// appendUsage appends a copy of row for each series that has usage at a position.
func appendUsage(rows []UsageRow, row UsageRow, at usageCursor, series []*usageSeries) []UsageRow {
	for _, r := range series {
		if row.Used = r.at(at.row); row.Used > 0 {
			row.Metric, row.Start = r.metric, at.hour.start()
			rows = append(rows, row)
		}
	}
	return rows
}

// periods returns the series of a day that the query selects, grouped by period and sorted by
// metric.
func (q UsageQuery) periods(d *usageDay) (periods [][]*usageSeries) {
	var all []*usageSeries
	for i := range d.series {
		if q.selects(d, &d.series[i]) {
			all = append(all, &d.series[i])
		}
	}
	slices.SortFunc(all, func(a, b *usageSeries) int {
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

func (q UsageQuery) matches(key string) bool {
	return strings.HasPrefix(key, q.Prefix) && (q.Match == nil || q.Match(key))
}

func (q UsageQuery) selects(d *usageDay, r *usageSeries) bool {
	first, hours := d.firstHour(r), usageHour(1)
	if r.hour == wholeDay {
		hours = hoursPerDay
	}
	return (r.hour == wholeDay) == (q.By == ByDay) && (q.Metric == "" || q.Metric == r.metric) &&
		(first + hours).start().After(q.From) && (q.To.IsZero() || first.start().Before(q.To))
}

func (d *usageDay) firstHour(r *usageSeries) usageHour {
	return usageHour(d.day*hoursPerDay + int32(max(0, r.hour)))
}

func (h usageHour) start() time.Time { return time.UnixMilli(int64(h) * millisInHour).UTC() }
