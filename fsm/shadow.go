package fsm

import (
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/core/backup"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/fsm/internal/demand"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/fsm/internal/usage"
	"github.com/leased-io/leased/internal/cluster/shadow"
)

// shadowImport adds one shadow report to the usage history (ADR 0049). It changes no account. It
// ignores the budget's current mode, because a report may follow the switch to enforcement.
type shadowImport struct {
	*State
	// wall is the current wall time, and origin that at the zero of the reporter's clock.
	wall, origin budget.Instant
	// limits caches the names of limits for the entries of the report.
	limits map[*ledger.Limit]shadowLimit
}

type shadowLimit struct {
	id     shadow.LimitID
	series shadow.LimitSeries
}

func (s *State) reportShadow(r *shadow.Report) Result {
	// A caller without permissions sends no entries, and must not fill the table of reporters.
	if s.expireDemand(); len(r.Entries) == 0 || s.demand.IsRetry(r) || !s.usage.ClockSet() {
		return Result{Code: CodeDone}
	}
	wall := budget.Instant(time.Duration(s.usage.WallTime(s.t)) * time.Millisecond)
	origin, ok := s.demand.Accept(r, s.t, wall)
	if !ok {
		return Result{Code: CodeFull,
			Detail: fmt.Sprintf("%d clients already send shadow reports", demand.MaxReporters)}
	}
	in := shadowImport{s, wall, origin, map[*ledger.Limit]shadowLimit{}}
	for i := range r.Entries {
		in.addEntry(&r.Entries[i])
	}
	return Result{Code: CodeDone, Changed: true}
}

func (s *State) expireDemand() {
	s.demand.Expire(s.t, func(name string) bool { return s.budgets[name] != nil })
}

// addEntry records an entry, unless its account is not valid now.
func (in shadowImport) addEntry(e *shadow.Entry) {
	open := Command{OpenSession: &OpenSession{
		Budget: e.Account.Budget, Key: e.Account.Key, Labels: e.Account.Labels}}
	if open.invalidReason() != "" {
		return
	}
	_, sc, refused := in.newSession(open.OpenSession)
	if refused.Code != 0 {
		return
	}
	cell := usage.Cell{Budget: e.Account.Budget, Key: sc.keys[0],
		Hour: usageHour(in.origin.Add(e.At.Duration()))}
	in.count(cell, shadow.Requests, e.Requests)
	in.count(cell, shadow.Denied, e.Denied)
	in.count(cell, shadow.Blocked, e.Blocked)
	in.count(cell, shadow.Undecided, e.Undecided)
	in.count(cell, shadow.Dropped, e.Dropped)
	complete := true
	for i := range sc.states {
		l, key := sc.limit(i)
		named := in.limit(l)
		j := slices.IndexFunc(e.Draws, func(d shadow.Draw) bool { return d.Limit == named.id })
		if j < 0 {
			continue
		}
		d, metric := &e.Draws[j], l.Spec().Metric
		in.count(cell, named.series.Denied, d.Denied)
		if sc.policies[sc.policyIndex[i]].meteredLimit(metric) == l {
			in.count(usage.Cell{Budget: l.Budget(), Key: key, Hour: cell.Hour}, metric, int64(d.Unmetered))
		}
		if !l.Spec().Concurrent() && !in.addDemand(cell, l, key, d.Samples) {
			complete = false
		}
	}
	if !complete {
		in.count(cell, shadow.Untracked, max(1, e.Requests))
	}
}

func (in shadowImport) limit(l *ledger.Limit) shadowLimit {
	named, ok := in.limits[l]
	if !ok {
		named.id = shadow.IDOf(l.Budget(), new(l.ForKey("")))
		named.series = named.id.Series()
		in.limits[l] = named
	}
	return named
}

func (in shadowImport) count(cell usage.Cell, metric string, n int64) {
	if cell.Metric = metric; n > 0 {
		in.usage.Record(cell, budget.Credits(n), 0, in.usageConfig)
	}
}

// addDemand adds samples to an account of l, which may belong to an ancestor, and records the peaks
// under the cell's budget and key. It reports whether they include all samples.
func (in shadowImport) addDemand(
	cell usage.Cell, l *ledger.Limit, key string, samples []shadow.Sample,
) bool {
	named, limit := in.limit(l), demand.Limit{Limit: l.ForKey(key)}
	if limit.Align != "" {
		start, end := l.CalendarBounds()
		limit.Start, limit.End = budget.Instant(start), budget.Instant(end)
	} else {
		start, end := l.WindowBounds()
		offset := in.wall.Sub(in.t - in.t%budget.Instant(time.Millisecond)) // wall is truncated too
		limit.Start, limit.End = start.Add(offset), end.Add(offset)
	}
	account := demand.Key{Budget: l.Budget(), Limit: named.id, Key: key}
	dropped := in.version.has(featureDeferredExpiry) && in.demand.DropFuture(account, in.wall)
	peaks, complete := in.demand.Add(account, &limit, samples, in.origin, in.t)
	for _, p := range peaks {
		cell.Hour, cell.Metric = usageHour(p.At), named.series.Amount
		in.usage.Raise(cell, p.Amount, in.usageConfig)
		if cell.Metric = named.series.Burst; limit.Refills() {
			in.usage.Raise(cell, limit.ScaledBurst(p.Amount), in.usageConfig)
		}
	}
	return complete && !dropped
}

func usageHour(wall budget.Instant) usage.Hour {
	return usage.HourOf(backup.UnixMillis(time.Duration(wall).Milliseconds()))
}
