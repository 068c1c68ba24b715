package search

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/overview"
)

// report returns the limits, usage history and changes of a key that the viewer may read. That
// includes the accounts in ancestor budgets that the key draws on. It returns false if the budget
// changed during the query.
func (s *searcher) report(k fsm.AccountKey) (overview.Key, bool) {
	report := overview.Key{Budget: k.Budget, Key: s.accountName(k)}
	var accounts []fsm.AccountKey
	s.view(func(st *fsm.State) {
		accounts = st.AccountsOf(k.Budget, k.Key)
		settings, _ := st.EffectiveSettings(k.Budget, k.Key, s.now)
		report.Plan, report.Blocked = settings.Plan, settings.Blocked
		report.Shadow = st.InShadowMode(k.Budget)
	})
	for _, by := range []fsm.UsagePeriod{fsm.ByHour, fsm.ByDay} {
		scan := fsm.ScanUncertain(s.view, fsm.UsageQuery{Budget: k.Budget, Key: k.Key, By: by})
		s.view(func(st *fsm.State) {
			report.Usage = append(report.Usage, usageSeries(st, scan, s.now)...)
		})
	}
	for _, a := range accounts {
		limits, ok := s.keyLimits(a)
		if !ok {
			return report, false
		}
		report.Limits = append(report.Limits, limits...)
	}
	report.Changes = s.changes(accounts)
	return report, len(accounts) > 0
}

// keyLimits returns the limits of one budget for a key.
func (s *searcher) keyLimits(a fsm.AccountKey) (limits []overview.KeyLimit, ok bool) {
	rows, _, err := fsm.ScanAccounts(s.view,
		fsm.AccountQuery{Budget: a.Budget, Key: a.Key}, s.now)
	var (
		status    fsm.BudgetStatus
		settings  budget.KeySettings
		throttles []fsm.Throttle
	)
	s.view(func(st *fsm.State) {
		status, _ = st.BudgetAt(a.Budget, a.Key, s.now)
		settings, _ = st.EffectiveSettings(a.Budget, a.Key, s.now)
		throttles = st.Throttles(a.Budget, a.Key, s.now)
	})
	if err != nil || len(rows) != 1 || len(rows[0].Limits) != len(throttles) {
		return nil, false
	}
	for i, use := range rows[0].Limits {
		use.Spent = money.WithDebt(use.Spent, use.Debt, use.Limit.Metric)
		name := overview.Name(a.Budget, use.Limit, status.Budget.Limits...)
		l := overview.KeyLimit{LimitName: name, Key: s.accountName(a),
			Shadow: status.Budget.Mode == budget.ModeShadow && !settings.Blocked,
			Amount: int64(use.Amount), Spent: int64(use.Spent), Leased: int64(use.Leased),
			Left: int64(use.Left), Debt: int64(throttles[i].Debt), Slots: use.Limit.Concurrent(),
			Shared: status.Budget.Sharing != nil, Setting: settingOf(status, settings, i, s.now)}
		if t := throttles[i]; t.Denies {
			l.Reason, l.ClearsInMS = t.Reason.String(), t.Clears.Milliseconds()
		}
		limits = append(limits, l)
	}
	return limits, true
}

// settingOf names the setting that determines the amount of limit i for a key, in the order of
// precedence. It returns "" if the budget's amount applies.
func settingOf(status fsm.BudgetStatus, key budget.KeySettings, i int, now budget.Instant) string {
	timed := func(what string, left time.Duration) string {
		if left <= 0 {
			return what
		}
		return what + " for another " + overview.FormatMillis(left.Milliseconds())
	}
	names := func(a budget.LimitAmount) bool {
		at, err := a.Find(status.Budget.Limits)
		return err == nil && at == i
	}
	if key.Blocked {
		return timed("key blocked", key.BlockedFor)
	}
	own := slices.IndexFunc(key.Overrides,
		func(o budget.KeyOverride) bool { return names(o.LimitAmount) })
	plan, _ := status.Budget.Plan(key.Plan)
	inPlan := slices.ContainsFunc(plan.Limits, names)
	for _, o := range status.Overrides {
		if o.Limit == i && o.Key == "" && (o.Amount == 0 || own < 0 && !inPlan) {
			return timed("budget-wide override", o.Until.Sub(now))
		}
	}
	if own >= 0 {
		return timed("override", key.Overrides[own].For)
	}
	if inPlan {
		return "plan " + plan.Name
	}
	return ""
}

// usageSeries returns one series for each metric that a key has used, within the retention.
func usageSeries(st *fsm.State, scan *fsm.UsageScan, now budget.Instant) (all []overview.Series) {
	q := &scan.Query
	info, _ := st.UsageInfo(*q, now)
	name, step, n := "hour", time.Hour, min(info.Retention.Hours, overview.MaxHours)
	if q.By == fsm.ByDay {
		name, step, n = "day", 24*time.Hour, min(info.Retention.Days, overview.MaxDays)
	}
	if n == 0 || info.Now.IsZero() {
		return nil
	}
	q.From = info.Now.Truncate(step).Add(-time.Duration(n-1) * step)
	info, _ = st.UsageInfo(*q, now)
	rows := scan.Next(st) // one page has room for every metric and period
	for _, r := range rows {
		i := slices.IndexFunc(all, func(s overview.Series) bool { return s.Metric == r.Metric })
		if i < 0 {
			i = len(all)
			all = append(all, overview.Series{Metric: r.Metric, By: name, StartMS: q.From.UnixMilli(),
				Used: make([]int64, n), Incomplete: info.Incomplete})
		}
		if at := int(r.Start.Sub(q.From) / step); at >= 0 && at < n {
			all[i].Used[at] = int64(r.Used)
			all[i].Uncertain += int64(r.Uncertain)
		}
	}
	slices.SortFunc(all, func(a, b overview.Series) int { return cmp.Compare(a.Metric, b.Metric) })
	return all
}

// changes returns the latest audit records of some accounts and their budgets that the viewer may
// read.
func (s *searcher) changes(accounts []fsm.AccountKey) (changes []overview.Change) {
	var records, edits []fsm.AuditRecord
	visible := fsm.AuditViewOf(s.grants)
	var history fsm.AuditHistory
	s.view(func(st *fsm.State) { history = st.AuditHistory() }) // searched without the state's lock
	for _, a := range accounts {
		name := s.accountName(a)
		records = append(records, history.Find(fsm.AuditQuery{Budget: a.Budget, Key: name,
			BudgetWide: true, Limit: overview.MaxChanges, View: visible})...)
		edits = append(edits,
			history.Find(fsm.AuditQuery{Budget: a.Budget, Action: "budget", View: visible})...)
	}
	slices.SortFunc(records, func(a, b fsm.AuditRecord) int { return cmp.Compare(b.ID, a.ID) })
	for _, r := range records[:min(len(records), overview.MaxChanges)] {
		changes = append(changes, overview.Change{Client: r.Actor.Name(),
			Text:   describeRecord(r, edits),
			WallMS: time.Duration(r.Actor.Wall).Milliseconds()})
	}
	return changes
}

// describeRecord formats an audit record as one line.
func describeRecord(r fsm.AuditRecord, edits []fsm.AuditRecord) string {
	const shown = 3
	parts := r.Describe(edits)[:min(len(r.Changes), shown)]
	if more := len(r.Changes) - len(parts) + r.Omitted; more > 0 {
		parts = append(parts, fmt.Sprintf("%d more", more))
	}
	text := r.Action + " " + r.Budget
	if len(parts) > 0 {
		text += " (" + strings.Join(parts, "; ") + ")"
	}
	return text
}
