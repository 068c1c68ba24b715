package usage

import (
	"cmp"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
)

// A restore or a recovery loses the usage that the old cluster recorded last. The store remembers
// these periods as gaps, so that a report can say that it is incomplete.

// maxGaps bounds the stored gaps. Beyond it, the oldest two are merged.
const maxGaps = 64

// AddGap stores a gap, unless a stored one covers it or the clock is not set. A gap whose To is 0
// stays open until the next SetClock.
func (s *Store) AddGap(g backup.Gap) {
	covers := func(h backup.Gap) bool {
		return h == g || g.To != 0 && h.From <= g.From && g.To <= h.To
	}
	if s.hour == 0 || slices.ContainsFunc(s.gaps, covers) {
		return
	}
	gaps := append(slices.Clone(s.gaps), g) // a snapshot may be reading the old slice
	slices.SortStableFunc(gaps, func(a, b backup.Gap) int { return cmp.Compare(a.From, b.From) })
	if len(gaps) > maxGaps {
		if gaps[1].From = gaps[0].From; gaps[1].To != 0 {
			gaps[1].To = max(gaps[0].To, gaps[1].To)
		}
		gaps = gaps[1:]
	}
	s.gaps = gaps
}

// Gaps returns a copy of the stored gaps, sorted by start, in which the open ones end at now.
func (s *Store) Gaps(now budget.Instant) []backup.Gap {
	gaps := slices.Clone(s.gaps)
	for i, g := range gaps {
		if g.To == 0 {
			gaps[i].To = max(g.From, s.WallTime(now))
		}
	}
	return gaps
}

// FilterGaps filters gaps in place. It keeps those that overlap a period which the query selects
// and which its budget still retains at now.
func (s *Store) FilterGaps(
	gaps []backup.Gap, q Query, now budget.Instant, budgets Lookup,
) []backup.Gap {
	c, _ := s.config(q.Budget, budgets)
	q = q.widened()
	period, retained := hoursPerDay*time.Hour, c.Retention.Days
	if q.By == ByHour {
		period, retained = time.Hour, c.Retention.Hours
	}
	oldest := s.WallTime(now).Time().Truncate(period).Add(-time.Duration(retained-1) * period)
	return slices.DeleteFunc(gaps, func(g backup.Gap) bool {
		first, end := g.From.Time().Truncate(period), g.To.Time().Truncate(period).Add(period)
		return retained == 0 || !end.After(oldest) || !end.After(q.From) ||
			!q.To.IsZero() && !first.Before(q.To)
	})
}

// CorrectGapEnd returns the end of a gap after the wall clock has changed from before to after. The
// gap ends now if a wrong clock has ended it: far in the future, or before its start.
func CorrectGapEnd(g backup.Gap, before, after backup.UnixMillis) backup.UnixMillis {
	wasAhead, wasBehind := int64(g.To-after) > millisPerHour, g.To <= g.From && before < g.From
	if before != 0 && g.From <= after && (wasAhead || wasBehind) {
		return after
	}
	return g.To
}

// correctGaps applies CorrectGapEnd to the stored gaps, which must be closed.
func (s *Store) correctGaps(before, after backup.UnixMillis) {
	if !s.rules.DeferredExpiry {
		return
	}
	s.gaps = slices.Clone(s.gaps) // a snapshot may be reading the old slice
	for i, g := range s.gaps {
		s.gaps[i].To = CorrectGapEnd(g, before, after)
	}
}

// closeGaps ends the open gaps at now.
func (s *Store) closeGaps(now budget.Instant) {
	if slices.ContainsFunc(s.gaps, func(g backup.Gap) bool { return g.To == 0 }) {
		s.gaps = s.Gaps(now)
	}
}
