package admin

import (
	"context"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/transport/leasedv1"
)

// UsageQuery selects the rows that Usage returns.
type UsageQuery struct {
	KeyFilter
	// Sum reports the total of all keys. It excludes a KeyFilter, and needs the permission to read
	// every key.
	Sum bool
	// Metric selects one metric. Empty selects all.
	Metric string
	// Hourly reports by UTC hour instead of by day.
	Hourly bool
	// Zone is the time zone of the days, such as "Europe/Berlin". Empty means UTC. It excludes Shadow.
	// The history has exact days in UsagePage.QuotaZone. In another zone, it has them while it keeps
	// their hours, if the zone is a whole number of hours from UTC.
	Zone string
	// From and To select the periods that overlap [From, To). A zero time is no bound.
	From, To time.Time
	// PageSize is the approximate maximum number of rows, up to 5,000. 0 means 5,000.
	PageSize int
	// Cursor is UsagePage.Next of the previous page.
	Cursor string
	// Shadow selects the series from which "leased shadow" builds its report, instead of usage. It
	// excludes Sum.
	Shadow bool
}

// UsagePage is one page of a budget's usage history.
type UsagePage struct {
	// Rows are in order of time. A page before the last one may have none.
	Rows []UsageRow
	// Next is the cursor of the next page, or empty after the last one.
	Next string
	// Template is the budget's key template, or empty if it has no keys.
	Template string
	// KeptHours and KeptDays are the budget's retention of hourly and daily usage.
	KeptHours, KeptDays int
	// Incomplete reports that usage which the query selects may be in rows marked Other.
	Incomplete bool
	// Evicted reports that a selected day has lost its keys, because the histories of all budgets
	// reached their memory bound. Otherwise the cause of Incomplete is the budget's History.Keys.
	Evicted bool
	// Gaps has the gaps of the history that overlap a period which the query selects.
	Gaps []UsageGap
	// QuotaZone is the time zone of the daily, weekly or monthly limits of the budget or its parents,
	// or "UTC". It is empty if the budget was deleted.
	QuotaZone string
}

// UsageGap is a time of which the usage history may lack usage.
type UsageGap struct {
	// From is zero if all usage before To is missing.
	From, To time.Time
	// Cause is "restore" for the time between a backup and its restore, or "recovery".
	Cause string
}

// UsageRow is the usage of one key and metric in one period. What callers were admitted is between
// Used and Used + Uncertain. Reservations count as they were settled.
type UsageRow struct {
	Start       time.Time // in UTC
	Key, Metric string
	Used        budget.Credits
	// Other marks the sum of the keys that the history had no room for. Key is empty then. Only an
	// unfiltered query by a caller that may read every key returns such rows.
	Other bool
	// Estimated is the part of Used for which an LLM provider has not reported the usage.
	Estimated budget.Credits
	// Uncertain is what processes have leased beyond Used, and may or may not have spent.
	Uncertain budget.Credits
}

// Usage returns one page of a budget's usage history. The error matches ErrInvalid if the history
// cannot give a selected day of q.Zone exactly.
func (c *Client) Usage(ctx context.Context, name string, q UsageQuery) (UsagePage, error) {
	req := &leasedv1.GetUsageRequest{Budget: name, Keys: q.encode(), Sum: q.Sum, Metric: q.Metric,
		Hourly: q.Hourly, PageSize: usagePageSize(q.PageSize), Cursor: q.Cursor, Shadow: q.Shadow,
		Zone: q.Zone}
	if !q.From.IsZero() {
		req.FromUnix = q.From.Unix()
	}
	if !q.To.IsZero() {
		req.ToUnix = max(1, q.To.Add(time.Second-1).Unix())
	}
	var resp *leasedv1.GetUsageResponse
	err := c.call(ctx, func(ctx context.Context, node *rpc.Node) (err error) {
		resp, err = leasedv1.NewUsageClient(node).GetUsage(ctx, req)
		return err
	})
	if err != nil {
		return UsagePage{}, rpc.Named("get usage of budget", name, err)
	}
	page := UsagePage{Next: resp.GetNextCursor(), Template: resp.GetKeyTemplate(),
		KeptHours: int(resp.GetKeptHours()), KeptDays: int(resp.GetKeptDays()),
		Incomplete: resp.GetIncomplete(), Evicted: resp.GetEvicted(), QuotaZone: resp.GetQuotaZone()}
	for _, g := range resp.GetGaps() {
		page.Gaps = append(page.Gaps, UsageGap{From: backup.UnixMillis(g.GetFromUnixMillis()).Time(),
			To: backup.UnixMillis(g.GetToUnixMillis()).Time(), Cause: g.GetCause()})
	}
	for _, r := range resp.GetRows() {
		page.Rows = append(page.Rows, UsageRow{Start: time.Unix(r.GetStartUnix(), 0).UTC(),
			Key: r.GetKey(), Metric: r.GetMetric(), Used: budget.Credits(r.GetUsed()),
			Other: r.GetOther(), Estimated: budget.Credits(r.GetEstimated()),
			Uncertain: budget.Credits(r.GetUncertain())})
	}
	return page, nil
}
