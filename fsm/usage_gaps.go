package fsm

import (
	"cmp"
	"slices"
	"time"

	"github.com/leased-io/leased/core/backup"
	"github.com/leased-io/leased/core/budget"
)

// A restore or a recovery loses the usage that the old cluster recorded last. The usage history
// remembers these periods, so that a report can say that it is incomplete.

// maxUsageGaps bounds the stored gaps. Beyond it, the oldest two become one.
const maxUsageGaps = 64

// wallAt returns the time of the usage history's clock at an instant, or 0 if it is not set.
func (u *usage) wallAt(t budget.Instant) backup.UnixMillis {
	if u.hour == 0 {
		return 0
	}
	return backup.UnixMillis(max(1, millis(t)+u.offset))
}

// MarkRecoveryGap records that the usage after the last entry may be lost. The next entry with a
// wall time ends the gap. It changes nothing before cluster version 8. Call it only on the state
// from which all members of a recovered cluster start.
func (s *State) MarkRecoveryGap() {
	s.addUsageGap(backup.Gap{From: s.usage.wallAt(s.t), Cause: backup.CauseRecovery})
}

// addUsageGap stores a gap, unless a stored one covers it.
func (s *State) addUsageGap(g backup.Gap) {
	u := &s.usage
	covers := func(h backup.Gap) bool {
		return h == g || g.To != 0 && h.From <= g.From && g.To <= h.To
	}
	if !s.version.has(featureBackupLedger) || u.hour == 0 || slices.ContainsFunc(u.gaps, covers) {
		return
	}
	gaps := append(slices.Clone(u.gaps), g) // a snapshot may be reading the old ones
	slices.SortStableFunc(gaps, func(a, b backup.Gap) int { return cmp.Compare(a.From, b.From) })
	if len(gaps) > maxUsageGaps {
		if gaps[1].From = gaps[0].From; gaps[1].To != 0 {
			gaps[1].To = max(gaps[0].To, gaps[1].To)
		}
		gaps = gaps[1:]
	}
	u.gaps = gaps
}

// endGaps ends the open gaps at an instant.
func (u *usage) endGaps(t budget.Instant) {
	if slices.ContainsFunc(u.gaps, func(g backup.Gap) bool { return g.To == 0 }) {
		u.gaps = u.gapsAt(t)
	}
}

// gapsAt returns a copy of the stored gaps, in which the open ones end at an instant.
func (u *usage) gapsAt(t budget.Instant) []backup.Gap {
	gaps := slices.Clone(u.gaps)
	for i, g := range gaps {
		if g.To == 0 {
			gaps[i].To = max(g.From, u.wallAt(t))
		}
	}
	return gaps
}

// usageGaps returns all gaps of the history. That of this cluster's own restore is the last one.
func (s *State) usageGaps(now budget.Instant) []backup.Gap {
	gaps := s.usage.gapsAt(now)
	if g, found := s.restoreGap(); found {
		gaps = append(gaps, g)
	}
	return gaps
}

// restoreGap returns the period from the end of the backup's history to the restore. A restore
// before version 8 has not recorded its wall time, which is estimated then.
func (s *State) restoreGap() (g backup.Gap, found bool) {
	o := s.origin
	if o == nil || s.usage.hour == 0 {
		return g, false
	}
	to := cmp.Or(o.Wall, s.usage.wallAt(o.At))
	return backup.Gap{From: min(o.HistoryUntil, to), To: to, Cause: backup.CauseRestore}, true
}

// UsageGaps returns the gaps that overlap a period which a query selects, and which the budget
// still keeps at now.
func (s *State) UsageGaps(q UsageQuery, now budget.Instant) []backup.Gap {
	var keep budget.History
	if p := s.budgets[q.Budget]; p != nil {
		keep = p.Retention()
	} else if h := s.usage.histories[q.Budget]; h != nil {
		keep = h.retention
	}
	period, kept := hoursPerDay*time.Hour, keep.Days
	if q.By == ByHour {
		period, kept = time.Hour, keep.Hours
	}
	now = max(now, s.t)
	oldest := s.usage.wallAt(now).Time().Truncate(period).Add(-time.Duration(kept-1) * period)
	return slices.DeleteFunc(s.usageGaps(now), func(g backup.Gap) bool {
		first, end := g.From.Time().Truncate(period), g.To.Time().Truncate(period).Add(period)
		return kept == 0 || !end.After(oldest) || !end.After(q.From) ||
			!q.To.IsZero() && !first.Before(q.To)
	})
}
