package transport

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/zones"
	"github.com/leased-io/leased/transport/leasedv1"
)

// usageServer reads accounts and the usage history.
type usageServer struct {
	leasedv1.UnimplementedUsageServer
	*Server
	listings listingCache
}

var _ leasedv1.UsageServer = (*usageServer)(nil)

// maxUsageSteps bounds the steps of one GetUsage call whose filter rejects most keys.
const maxUsageSteps = 64

// ListAccounts returns one page of a budget's keys.
func (s *usageServer) ListAccounts(
	ctx context.Context, req *leasedv1.ListAccountsRequest,
) (*leasedv1.ListAccountsResponse, error) {
	q, err := parseListAccounts(req)
	if err != nil {
		return nil, invalid(err)
	}
	decide := func(ctx context.Context) (*leasedv1.ListAccountsResponse, error) {
		done, err := s.beginLarge(ctx)
		if err != nil {
			return nil, err
		}
		defer done()
		var now budget.Instant
		q.Match, err = s.selectKeys(ctx, q.Budget, req.GetKeys(),
			func(st *fsm.State, at budget.Instant) (template string, ok bool) {
				now = at
				limits, _ := st.Use(q.Budget, "", at)
				info, _ := st.UsageInfo(fsm.UsageQuery{Budget: q.Budget, Sum: true}, at)
				return info.Template, len(limits) > 0
			})
		if err != nil {
			return nil, err
		}
		id := req.GetListingId()
		if id != 0 {
			q.Listing = s.listings.take(id)
		}
		rows, next, err := fsm.ScanAccounts(s.viewAndYield, q, now)
		if err != nil {
			return nil, invalid(err)
		}
		if id != 0 && next != "" {
			s.listings.put(id, q.Listing)
		}
		return encodeAccounts(rows, next), nil
	}
	return call(ctx, s.Server, leasedv1.Usage_ListAccounts_FullMethodName, req, decide)
}

// viewAndYield reads the state, and then lets other calls run.
func (s *usageServer) viewAndYield(read func(*fsm.State)) {
	s.coordinator.View(read)
	runtime.Gosched()
}

func parseListAccounts(req *leasedv1.ListAccountsRequest) (fsm.AccountQuery, error) {
	q := fsm.AccountQuery{Budget: req.GetBudget(), Key: req.GetKeys().GetKey(),
		Prefix: keyPrefix(req.GetKeys()), Cursor: req.GetCursor(), Top: req.GetTop(),
		Metric: req.GetMetric(), Per: time.Duration(req.GetPerNanos())}
	switch n := req.GetPageSize(); {
	case n > fsm.MaxAccountRows:
		return q, fmt.Errorf("page_size: is %d, must be at most %d", n, fsm.MaxAccountRows)
	case q.Top && q.Cursor != "":
		return q, fmt.Errorf("cursor: is %.40q, must be empty with top", q.Cursor)
	case !q.Top && (q.Metric != "" || q.Per != 0):
		return q, errors.New("metric or per: is set, must be set only with top")
	}
	q.N = int(req.GetPageSize())
	return q, checkKeyFilter(q.Budget, req.GetKeys())
}

func encodeAccounts(rows []fsm.AccountRow, next string) *leasedv1.ListAccountsResponse {
	resp := &leasedv1.ListAccountsResponse{NextCursor: next}
	for _, row := range rows {
		account := &leasedv1.KeyAccount{Key: row.Key, Plan: row.Plan, Blocked: row.Blocked}
		for _, l := range row.Limits {
			account.Limits = append(account.Limits, &leasedv1.KeyAccountLimit{
				Metric: l.Limit.Metric, PerNanos: int64(l.Limit.Per), Kind: string(l.Limit.Kind),
				Align: string(l.Limit.Align), Amount: int64(l.Amount), Spent: int64(l.Spent),
				Leased: int64(l.Leased), Left: int64(l.Left), Debt: int64(l.Debt)})
		}
		resp.Accounts = append(resp.Accounts, account)
	}
	return resp
}

// GetUsage returns one page of a budget's usage history.
func (s *usageServer) GetUsage(
	ctx context.Context, req *leasedv1.GetUsageRequest,
) (*leasedv1.GetUsageResponse, error) {
	query, err := parseGetUsage(req)
	if err != nil {
		return nil, invalid(err)
	}
	decide := func(ctx context.Context) (*leasedv1.GetUsageResponse, error) {
		done, err := s.beginLarge(ctx)
		if err != nil {
			return nil, err
		}
		defer done()
		var info fsm.UsageInfo
		var gaps []backup.Gap
		q := query
		q.Match, err = s.selectKeys(ctx, q.Budget, req.GetKeys(),
			func(st *fsm.State, now budget.Instant) (template string, ok bool) {
				info, ok = st.UsageInfo(query, now)
				gaps = st.UsageGaps(query, now)
				return info.Template, ok
			})
		switch {
		case err != nil:
			return nil, err
		case q.Sum && q.Match != nil:
			return nil, s.deny(ctx, fmt.Sprintf("read all keys of budget %q", q.Budget))
		case !info.ExactFrom.IsZero():
			return nil, invalid(inexactZone(q, info))
		}
		resp := &leasedv1.GetUsageResponse{KeyTemplate: info.Template, Incomplete: info.Incomplete,
			KeptHours: uint32(info.Retention.Hours), KeptDays: uint32(info.Retention.Days),
			Shadow: q.Shadow, Zone: req.GetZone(), Evicted: info.Evicted}
		if info.Zone != nil {
			resp.QuotaZone = info.Zone.Name()
		}
		for _, g := range gaps {
			resp.Gaps = append(resp.Gaps, encodeGap(g))
		}
		if s.readUsage(q, resp); q.Zone != nil { // hours may have expired during the read
			s.coordinator.View(func(st *fsm.State) { info, _ = st.UsageInfo(query, 0) })
			if !info.ExactFrom.IsZero() {
				return nil, invalid(inexactZone(q, info))
			}
		}
		return resp, nil
	}
	return call(ctx, s.Server, leasedv1.Usage_GetUsage_FullMethodName, req, decide)
}

// inexactZone returns the error of a query whose days the history cannot give exactly.
func inexactZone(q fsm.UsageQuery, info fsm.UsageInfo) error {
	return fmt.Errorf("zone: the history of budget %q has exact days in %s only from %s: "+
		"start the report there, or report in UTC. A zone other than the quota's needs whole hours "+
		"from UTC and hourly usage (history.hours is %d)", q.Budget, q.Zone.Name(),
		q.Zone.Time(budget.CalendarOf(info.ExactFrom)).Format(time.DateOnly), info.Retention.Hours)
}

// readUsage fills a response with one page, in steps between which log entries are applied.
func (s *usageServer) readUsage(q fsm.UsageQuery, resp *leasedv1.GetUsageResponse) {
	scan := fsm.ScanUncertain(s.viewAndYield, q)
	for range maxUsageSteps {
		var rows []fsm.UsageRow
		s.viewAndYield(func(st *fsm.State) { rows = scan.Next(st) })
		for _, row := range rows {
			resp.Rows = append(resp.Rows, &leasedv1.UsageRow{StartUnix: row.Start.Unix(), Key: row.Key,
				Metric: row.Metric, Used: int64(row.Used), Other: row.Other, Estimated: int64(row.Estimated),
				Uncertain: int64(row.Uncertain)})
		}
		scan.Query.N -= len(rows)
		if scan.Query.N <= 0 || scan.Query.Cursor == "" {
			break
		}
	}
	resp.NextCursor = scan.Query.Cursor
}

func parseGetUsage(req *leasedv1.GetUsageRequest) (fsm.UsageQuery, error) {
	q := fsm.UsageQuery{Budget: req.GetBudget(), Key: req.GetKeys().GetKey(),
		Prefix: keyPrefix(req.GetKeys()), Sum: req.GetSum(), Metric: req.GetMetric(),
		Cursor: req.GetCursor(), N: fsm.MaxUsageRows, Shadow: req.GetShadow()}
	if req.GetHourly() {
		q.By = fsm.ByHour
	}
	if req.GetFromUnix() != 0 {
		q.From = time.Unix(req.GetFromUnix(), 0).UTC()
	}
	if req.GetToUnix() != 0 {
		q.To = time.Unix(req.GetToUnix(), 0).UTC()
	}
	if name := req.GetZone(); name != "" && name != budget.UTCZone {
		data, err := zones.Find(name)
		if err == nil {
			q.Zone, err = budget.NewZone(name, data)
		}
		if err != nil {
			return q, err
		}
	}
	switch n := req.GetPageSize(); {
	case n > fsm.MaxUsageRows:
		return q, fmt.Errorf("page_size: is %d, must be at most %d", n, fsm.MaxUsageRows)
	case q.Sum && len(req.GetKeys().GetLabels()) > 0:
		return q, errors.New("labels: are set, must be empty with sum")
	case n > 0:
		q.N = int(n)
	}
	if err := checkKeyFilter(q.Budget, req.GetKeys()); err != nil {
		return q, err
	}
	return q, q.Validate()
}

func encodeGap(g backup.Gap) *leasedv1.UsageGap {
	return &leasedv1.UsageGap{FromUnixMillis: int64(g.From), ToUnixMillis: int64(g.To),
		Cause: string(g.Cause)}
}
