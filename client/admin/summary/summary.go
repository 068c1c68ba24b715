// Package summary reads a budget's shadow series from the usage history, and builds the report of
// "leased shadow". Its memory grows with the number of keys.
//
// The Go API of this package may change in any release.
package summary

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/impact"
	"github.com/leased-io/leased/internal/shadow"
)

const day = 24 * time.Hour

// Query selects the traffic of a report.
type Query struct {
	Budget string
	Keys   admin.KeyFilter
	// From and To select the hours or days that overlap [From, To). A zero time is no bound.
	From, To time.Time
	// Progress is called after each response of the cluster.
	Progress func()
}

// totals has the value of each series over the whole range.
type totals map[string]budget.Credits

func (t totals) add(series string, n budget.Credits) {
	if shadow.IsPeak(series) {
		t[series] = max(t[series], n)
	} else {
		t[series] = min(t[series]+min(n, budget.MaxAmount), budget.MaxAmount)
	}
}

func (t totals) counts() impact.Counts {
	// The denial of an LLM request's money can fall into the hour after the request.
	return impact.Counts{Requests: int64(max(t[shadow.Requests], t[shadow.Denied])),
		Denied: int64(t[shadow.Denied])}
}

// reader holds the state of one call of Read.
type reader struct {
	Query
	admin  *admin.Client
	levels []*level // the budget, and then its ancestors

	step     time.Duration   // an hour or a day
	page     admin.UsagePage // the latest
	from, to time.Time       // the periods with data
	all      totals
	byKey    map[string]totals // the empty key also has the keys that the history had no room for
	result   impact.Budget
}

// Read returns the report on the keys that the caller may read.
func Read(ctx context.Context, c *admin.Client, q Query) (*impact.Report, error) {
	status, err := c.GetBudget(ctx, q.Budget, "")
	if err != nil {
		return nil, err
	}
	budgets, err := c.GetHierarchy(ctx, status, nil)
	if err != nil {
		return nil, err
	}
	r := &reader{Query: q, admin: c, all: totals{}, byKey: map[string]totals{}}
	if err := r.chooseStep(ctx); err != nil {
		return nil, err
	}
	if err := r.readSeries(ctx); err != nil {
		return nil, err
	}
	for _, b := range budgets {
		if err := r.addLevel(ctx, b); err != nil {
			return nil, err
		}
	}
	for _, key := range slices.Sorted(maps.Keys(r.byKey)) {
		if err := r.addKey(ctx, key); err != nil {
			return nil, err
		}
	}
	b := &r.result
	b.Name, b.Counts, b.Blocked = q.Budget, r.all.counts(), int64(r.all[shadow.Blocked])
	b.Limits, b.Notes = r.limitRows(), r.notes()
	if now := time.Now().UTC().Truncate(time.Second); now.Before(r.to) && !now.Before(r.from) {
		r.to = now
	}
	return &impact.Report{Source: impact.SourceShadow, From: r.from, To: r.to,
		Budgets: []impact.Budget{*b}}, nil
}

func (r *reader) usageQuery() admin.UsageQuery {
	return admin.UsageQuery{KeyFilter: r.Keys, From: r.From, To: r.To, Shadow: true,
		Hourly: r.step == time.Hour}
}

// chooseStep selects hours, unless some hours of the range may have expired.
func (r *reader) chooseStep(ctx context.Context) error {
	q := r.usageQuery()
	q.PageSize, r.step = 1, time.Hour
	for more := true; more; more = q.Cursor != "" {
		page, err := r.admin.Usage(ctx, r.Budget, q)
		if err != nil {
			return err
		}
		r.Progress()
		if q.Cursor = page.Next; len(page.Rows) > 0 {
			oldest := oldestKept(time.Hour, page.KeptHours)
			if page.Rows[0].Start.Before(oldest) && r.From.Before(oldest) {
				r.step = day
			}
			break
		}
	}
	return nil
}

// oldestKept returns the start of the oldest of the latest n periods.
func oldestKept(period time.Duration, n int) time.Time {
	return time.Now().Truncate(period).Add(-time.Duration(n-1) * period)
}

func (r *reader) readSeries(ctx context.Context) (err error) {
	for q, more := r.usageQuery(), true; more; more = q.Cursor != "" {
		if r.page, err = r.admin.Usage(ctx, r.Budget, q); err != nil {
			return err
		}
		r.Progress()
		for _, row := range r.page.Rows {
			r.addRow(row)
		}
		q.Cursor = r.page.Next
	}
	return nil
}

func (r *reader) addRow(row admin.UsageRow) {
	if r.to = row.Start.Add(r.step); r.from.IsZero() {
		r.from = row.Start
		r.result.Timeline = impact.Timeline{Start: row.Start, StepSeconds: int64(r.step / time.Second)}
	}
	if r.byKey[row.Key] == nil {
		r.byKey[row.Key] = totals{}
	}
	r.byKey[row.Key].add(row.Metric, row.Used)
	r.all.add(row.Metric, row.Used)
	var c impact.Counts
	switch row.Metric {
	case shadow.Requests:
		c.Requests = int64(row.Used)
	case shadow.Denied:
		c.Denied = int64(row.Used)
	}
	r.result.Timeline.Add(row.Start, c)
}
