package search

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/keymatch"
	"github.com/leased-io/leased/internal/overview"
)

// maxSpendPages bounds the pages of usage history that one spend report reads, and so its time and
// memory. That is a month of 16,000 keys a day.
const maxSpendPages = 100

// spend returns this month's spend in the budgets that count money, the largest first, and the
// number of such budgets.
func (s *searcher) spend() ([]overview.Spend, int) {
	var budgets [][]fsm.UsageQuery
	for chunk := range slices.Chunk(slices.Collect(maps.Keys(s.names)), batchSize) {
		s.view(func(st *fsm.State) {
			for _, name := range chunk {
				if queries := s.monthQueries(st, name); queries != nil {
					budgets = append(budgets, queries)
				}
			}
		})
	}
	top := overview.NewTop(overview.MaxSpendReports, func(a, b overview.Spend) int {
		return cmp.Or(cmp.Compare(b.Microdollars, a.Microdollars), cmp.Compare(a.Budget, b.Budget))
	})
	for _, queries := range budgets {
		report := s.spendOf(queries[0])
		if len(queries) > 1 {
			report.Quota = new(s.spendOf(queries[1]))
		}
		if hasSpend(&report) || hasSpend(report.Quota) {
			top.Add(report)
		}
	}
	return top.Items()
}

func hasSpend(r *overview.Spend) bool { return r != nil && r.Microdollars+r.Uncertain > 0 }

// monthQueries returns the query of a budget's spend in the current UTC month, followed by that in
// its quota's zone if the history has it exactly. It returns nil if neither month has spend.
func (s *searcher) monthQueries(st *fsm.State, name string) (queries []fsm.UsageQuery) {
	q := fsm.UsageQuery{Budget: name, Metric: overview.MoneyMetric, Sum: true, N: 1}
	info, _ := st.UsageInfo(q, s.now)
	if rows, _ := st.Usage(q); len(rows) == 0 {
		return nil
	}
	now, hasRows := budget.CalendarOf(info.Now), false
	for _, zone := range slices.Compact([]*budget.Zone{budget.UTC, cmp.Or(info.Zone, budget.UTC)}) {
		q.Zone, q.Sum, q.N = zone, true, 1
		q.From, q.To = zone.Start(budget.AlignMonth, now).UTC(), zone.End(budget.AlignMonth, now).UTC()
		if info, _ := st.UsageInfo(q, s.now); info.ExactFrom.IsZero() {
			rows, _ := st.Usage(q)
			hasRows, q.Sum, q.N = hasRows || len(rows) > 0, false, fsm.MaxUsageRows
			queries = append(queries, q)
		}
	}
	if !hasRows {
		return nil
	}
	return queries
}

// spendOf adds up the rows of a query that the viewer may read and the search matches.
func (s *searcher) spendOf(q fsm.UsageQuery) overview.Spend {
	var info fsm.UsageInfo
	s.view(func(st *fsm.State) { info, _ = st.UsageInfo(q, s.now) })
	oldest := info.Now.Truncate(24*time.Hour).AddDate(0, 0, 1-info.Retention.Days)
	report := overview.Spend{Budget: q.Budget,
		Month:      q.Zone.Time(budget.CalendarOf(q.From)).Format("2006-01"),
		Incomplete: info.Incomplete || q.From.Before(oldest)}
	if q.Zone != budget.UTC {
		report.Zone = q.Zone.Name()
	}
	readsAll := s.all || s.grants.MayRead(q.Budget, nil)
	var total overview.SpendSum
	byKey := map[string]overview.SpendSum{}
	scan := fsm.ScanUncertain(s.view, q)
	for range maxSpendPages {
		var rows []fsm.UsageRow
		s.view(func(st *fsm.State) { rows = scan.Next(st) })
		for _, row := range rows {
			readable := readsAll || row.Key != "" && s.mayRead(q.Budget, row.Key)
			if !readable || !s.matches(fsm.AccountKey{Budget: q.Budget, Key: row.Key}) {
				continue
			}
			report.Uncertain += min(int64(row.Uncertain), int64(budget.MaxAmount)-report.Uncertain)
			sum := overview.SpendSum{Used: row.Used, Estimated: row.Estimated}
			if total = overview.AddSpend(total, sum); row.Key != "" {
				name := keymatch.Name(s.templates[q.Budget], row.Key)
				byKey[name] = overview.AddSpend(byKey[name], sum)
			}
		}
		if scan.Query.Cursor == "" {
			break
		}
	}
	report.Microdollars, report.Estimated = int64(total.Used), int64(total.Estimated)
	report.Incomplete = report.Incomplete || scan.Query.Cursor != ""
	report.Breakdowns = overview.BreakDown(s.templates[q.Budget], byKey)
	return report
}
