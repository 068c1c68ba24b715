package fsm

import (
	"fmt"
	"iter"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/fsm/internal/usage"
)

// This file connects the usage history (package usage) to the state's clock, budgets and version,
// and exports its queries. usage_meter.go decides what is recorded.

type (
	// UsageQuery selects rows of a budget's usage history.
	UsageQuery = usage.Query
	// UsageRow is the net usage of one key and metric in one period.
	UsageRow = usage.Row
	// UsagePeriod is the resolution of a usage report.
	UsagePeriod = usage.Period
)

// Hours are in UTC, and days in UsageQuery.Zone.
const (
	ByDay  UsagePeriod = usage.ByDay
	ByHour UsagePeriod = usage.ByHour
)

const (
	// MaxUsageRows is the default and the maximum of UsageQuery.N.
	MaxUsageRows = usage.MaxRows
	// maxHistories bounds the usage histories, including those of deleted budgets.
	maxHistories = 2 * MaxBudgets
)

// UsageInfo describes the usage history of a budget.
type UsageInfo struct {
	Template  string // of the keys; empty if the budget has none
	Retention budget.History
	// Now is the current time by the history's clock. It is zero if the cluster records no history
	// yet.
	Now time.Time
	// Incomplete reports that usage which the query selects may be in rows marked Other.
	Incomplete bool
	// Evicted reports that usage.MaxBytes is a cause of Incomplete. Otherwise it is Retention.Keys.
	Evicted bool
	// Zone is the time zone of the budget's quota or UTC, and nil if the budget was deleted.
	Zone *budget.Zone
	// ExactFrom is the end of the last selected day of UsageQuery.Zone that the history cannot give
	// exactly, or the zero time if there is none. State.Usage omits such days.
	ExactFrom time.Time
}

// WallTime returns what the leader's wall clock showed at T, or the zero time if the log does not
// say.
func (s *State) WallTime() time.Time {
	if !s.usage.ClockSet() {
		return time.Time{}
	}
	return time.UnixMilli(int64(s.usage.WallTime(s.t)))
}

// Usage returns one page of a valid query, in order of time. Within a period, keys are in the order
// of their first use that day. next is the cursor of the next page, and empty after the last one. A
// call reads a bounded number of keys, so a page before the last one may be short or empty. The
// unconfirmed credits of open sessions count as UsageRow.Used, unless a UsageScan reads the page.
func (s *State) Usage(q UsageQuery) (rows []UsageRow, next string) {
	return s.usage.Rows(q, stepFor(q.Match))
}

// UsageInfo describes the history that a query reads. It reports false if there is neither a budget
// nor a history of that name.
func (s *State) UsageInfo(q UsageQuery, now budget.Instant) (info UsageInfo, ok bool) {
	i, ok := s.usage.Info(q, max(now, s.t), s.usageConfig)
	info = UsageInfo{Template: i.Template, Retention: i.Retention, Now: i.Now,
		Incomplete: i.Incomplete, Evicted: i.Evicted, Zone: i.Zone, ExactFrom: i.ExactFrom}
	return info, ok
}

// UsageBytes returns the estimated memory of all usage histories, and its bound. It takes constant
// time.
func (s *State) UsageBytes() (used, capacity int) { return s.usage.Bytes(), s.usage.Capacity() }

// UsageBytesByBudget yields each budget that has a usage history, including deleted ones, with its
// part of UsageBytes. The order is not defined. The caller must iterate under the state's lock.
func (s *State) UsageBytesByBudget() iter.Seq2[string, int] { return s.usage.Sizes() }

// UsageGaps returns the gaps that overlap a period which a query selects, and which the budget
// still keeps at now.
func (s *State) UsageGaps(q UsageQuery, now budget.Instant) []backup.Gap {
	now = max(now, s.t)
	return s.usage.FilterGaps(s.usageGaps(now), q, now, s.usageConfig)
}

// MarkRecoveryGap records that the usage after the last entry may be lost. The next entry with a
// wall time ends the gap. It changes nothing before cluster version 8. Call it only on the state
// from which all members of a recovered cluster start.
func (s *State) MarkRecoveryGap() {
	if s.version.has(featureBackupLedger) {
		s.usage.AddGap(backup.Gap{From: s.usage.WallTime(s.t), Cause: backup.CauseRecovery})
	}
}

// usageGaps returns the stored gaps, followed by that of this cluster's own restore: the period
// from the end of the backup's history to the restore.
func (s *State) usageGaps(now budget.Instant) []backup.Gap {
	gaps := s.usage.Gaps(now)
	if gap, ok := s.restoreGap(); ok {
		gaps = append(gaps, gap)
	}
	return gaps
}

// advanceUsage moves the usage clock to the current entry, and expires old usage in each new hour.
func (s *State) advanceUsage(wall budget.Calendar) {
	var newHour bool
	if wall != 0 && s.version.has(featureUsageHistory) {
		oldWall := s.usage.WallTime(s.t)
		newHour = s.usage.SetClock(s.t, wall)
		s.correctRestoreGap(oldWall)
	} else {
		newHour = s.usage.Advance(s.t)
	}
	// During a restore, a budget that already existed may not have the backup's retention yet.
	if newHour && (!s.Restoring() || !s.version.has(featureBackupLedger)) {
		s.usage.Expire(s.t, s.usageConfig)
		s.expireDemand()
	}
}

// correctRestoreGap moves the end of the restore's gap if a wrong wall clock has set it.
func (s *State) correctRestoreGap(oldWall backup.UnixMillis) {
	if s.origin != nil && s.origin.Wall != 0 && s.version.has(featureDeferredExpiry) {
		o := *s.origin // a snapshot may be reading the old origin
		o.Wall = usage.CorrectGapEnd(backup.Gap{From: o.HistoryUntil, To: o.Wall}, oldWall,
			s.usage.WallTime(s.t))
		s.origin = &o
	}
}

// usageConfig is the usage.Lookup of the state's budgets.
func (s *State) usageConfig(name string) (usage.Config, bool) {
	if p := s.budgets[name]; p != nil {
		return s.usageConfigOf(p), true
	}
	return usage.Config{}, false
}

func (s *State) usageConfigOf(p *policy) usage.Config {
	return usage.Config{Retention: p.Retention(), Template: p.template.String(), Zone: s.quotaZone(p)}
}

// quotaZone returns the first time zone other than UTC in which a limit of a budget, or else of its
// ancestors, is aligned to a day, week or month. It returns UTC if there is none.
func (s *State) quotaZone(p *policy) *budget.Zone {
	for i := range p.hierarchy.limits {
		switch l := &p.hierarchy.limits[i]; l.Align {
		case "", budget.AlignMinute, budget.AlignHour:
		default:
			if zone := s.calendar.Zone(l.Zone); zone != nil && zone != budget.UTC {
				return zone
			}
		}
	}
	return budget.UTC
}

// checkUsage checks the usage history, and the references of reservations to their metered leases.
func checkUsage(s *State) error {
	if err := s.usage.Check(); err != nil {
		return err
	}
	if s.usage.ClockSet() && !s.version.has(featureUsageHistory) {
		return fmt.Errorf("there is a usage history at version %d", s.version)
	}
	for r := range s.reservations.list.All() {
		for _, m := range r.Metered {
			if m.Lease < 0 || m.Lease >= len(r.Leases) {
				return fmt.Errorf("reservation %d has metered lease %d", r.Session, m.Lease)
			}
		}
	}
	return nil
}
