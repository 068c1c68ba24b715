package fsm

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/fsm/internal/demand"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/fsm/internal/usage"
	"github.com/leased-io/leased/internal/shadow"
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
	in := s.newShadowImport()
	origin, ok := s.demand.Accept(r, s.t, in.wall)
	if !ok {
		return Result{Code: CodeFull,
			Detail: fmt.Sprintf("%d clients already send shadow reports", demand.MaxReporters)}
	}
	in.origin = origin
	for i := range r.Entries {
		in.addEntry(&r.Entries[i])
	}
	return Result{Code: CodeDone, Changed: true}
}

// newShadowImport returns an import whose origin is the current time.
func (s *State) newShadowImport() shadowImport {
	wall := budget.Instant(time.Duration(s.usage.WallTime(s.t)) * time.Millisecond)
	return shadowImport{s, wall, wall, map[*ledger.Limit]shadowLimit{}}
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
	ss, sc, refused := in.newSession(open.OpenSession)
	if refused.Code != 0 {
		return
	}
	cells := in.reportCells(e, &sc, ss.Completed || e.Account.HasPlaceholder())
	denied, complete := e.Denied, true
	for level, cell := range cells {
		if cell.Budget != "" {
			in.count(cell, shadow.Requests, e.Requests)
			in.count(cell, shadow.Denied, denied)
			in.count(cell, shadow.Blocked, min(e.Blocked, denied))
			in.count(cell, shadow.Undecided, min(e.Undecided, denied))
			in.count(cell, shadow.Dropped, e.Dropped)
		}
		for i := range sc.states {
			l, key := sc.limit(i)
			id := in.limit(l).id
			j := slices.IndexFunc(e.Draws, func(d shadow.Draw) bool { return d.Limit == id })
			if sc.policyIndex[i] != level || j < 0 {
				continue
			}
			d, metric := &e.Draws[j], l.Spec().Metric
			denied = max(0, denied-d.Denied) // an ancestor's report omits the denials below it
			for _, below := range cells[:level+1] {
				in.count(below, in.limit(l).series.Denied, d.Denied)
			}
			if sc.policies[level].meteredLimit(metric) == l {
				in.count(usage.Cell{Budget: l.Budget(), Key: key, Hour: cell.Hour}, metric, int64(d.Unmetered))
			}
			if !l.Spec().Concurrent() && !in.addDemand(cells[:level+1], l, key, d.Samples) {
				complete = false
			}
		}
	}
	for _, cell := range cells {
		if !complete {
			in.count(cell, shadow.Untracked, max(1, e.Requests))
		}
	}
}

// reportCells returns where an entry is recorded for each level. A level without a report has no
// Budget. The requested budget has a report unless only its ancestors are in shadow mode. A key
// with a placeholder is in no report, because it adds up the requests of many callers.
func (in shadowImport) reportCells(e *shadow.Entry, sc *scope, completed bool) []usage.Cell {
	cells := make([]usage.Cell, len(sc.policies))
	for i, p := range sc.policies {
		cells[i].Hour = usageHour(in.origin.Add(e.At.Duration()))
		hasReport := i == 0 && !sc.mixed || sc.levelModes && p.Mode == budget.ModeShadow
		pooled := completed && sc.levelModes && strings.Contains(sc.keys[i], shadow.Placeholder)
		if hasReport && !pooled {
			cells[i].Budget, cells[i].Key = p.Name, sc.keys[i]
		}
	}
	return cells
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
	if cell.Metric = metric; n > 0 && cell.Budget != "" {
		in.usage.Record(cell, budget.Credits(n), 0, in.usageConfig)
	}
}

// addDemand adds samples to an account of l, which may belong to an ancestor, and records the peaks
// under each cell's budget and key. It reports whether they include all samples.
func (in shadowImport) addDemand(
	cells []usage.Cell, l *ledger.Limit, key string, samples []shadow.Sample,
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
	for _, cell := range cells {
		for i := 0; cell.Budget != "" && i < len(peaks); i++ {
			p := peaks[i]
			cell.Hour, cell.Metric = usageHour(p.At), named.series.Amount
			in.usage.Raise(cell, p.Amount, in.usageConfig)
			cell.Metric = named.series.Burst
			if limit.Refills() {
				in.usage.Raise(cell, limit.ScaledBurst(p.Amount), in.usageConfig)
			}
		}
	}
	return complete && !dropped
}

func usageHour(wall budget.Instant) usage.Hour {
	return usage.HourOf(backup.UnixMillis(time.Duration(wall).Milliseconds()))
}
