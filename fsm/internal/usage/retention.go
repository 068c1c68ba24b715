package usage

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
)

// A wrong wall clock can step cluster time (see --count-downtime), and the log does not tell such a
// step from real downtime. So a series is deleted by its age without steps, which is a lower bound
// of its real age. Until then reports omit it while both clocks put it outside the retention.

const (
	// maxEntryInterval exceeds the time between the entries of a running leader. A longer interval is
	// a step of cluster time.
	maxEntryInterval = time.Minute
	// spareDays is how many expired days a history stores in addition to one whole retention. It
	// leaves room for days that were recorded under wrong dates.
	spareDays = 7
)

// Elapse takes the cluster time between two entries. Call it before SetClock or Advance.
func (s *Store) Elapse(d time.Duration) {
	if !s.rules.DeferredExpiry || d <= maxEntryInterval {
		return
	}
	for _, h := range s.histories { // in any order, since histories are independent
		for i := range h.days {
			all := s.writableDay(h, i).series
			for j := range all {
				all[j].downtime += d
			}
		}
	}
}

// retention returns how long a series is retained, from the start of its period.
func (h *history) retention(r *series) time.Duration {
	if r.hour == wholeDay {
		return time.Duration(h.Retention.Days) * hoursPerDay * time.Hour
	}
	return time.Duration(h.Retention.Hours) * time.Hour
}

// expired reports whether a stored series is outside its retention, so that reports omit it.
func (s *Store) expired(h *history, d *day, r *series) bool {
	retention, wallAge := h.retention(r), time.Duration(s.hour-d.firstHour(r))*time.Hour
	return s.rules.DeferredExpiry && r.downtime > 0 && s.hourStart.Sub(r.start) >= retention &&
		(wallAge < 0 || wallAge >= retention)
}

// Expire deletes the hours and days whose retention has certainly ended at now, and schedules the
// compaction of the finished ones. The history of a deleted budget keeps its last retention.
func (s *Store) Expire(now budget.Instant, budgets Lookup) {
	for name, h := range s.histories { // in any order, since histories are independent
		if c, ok := budgets(name); ok {
			h.Retention = c.Retention
		}
		// A node that rarely runs ages its series slowly, so their number is bounded too. expiredDays
		// counts the later days that have an expired series, by its retention.
		expiredDays := map[time.Duration]int{}
		for i := len(h.days) - 1; i >= 0; i-- {
			d, counted := h.days[i], map[time.Duration]bool{}
			obsolete := func(r series) bool {
				retention, expired := h.retention(&r), s.expired(h, d, &r)
				if expired && !counted[retention] {
					counted[retention] = true
					expiredDays[retention]++
				}
				return now.Sub(r.start)-r.downtime >= retention ||
					expired && expiredDays[retention] > int(retention/time.Hour)/hoursPerDay+spareDays
			}
			if !slices.ContainsFunc(d.series, obsolete) {
				continue
			}
			d = s.writableDay(h, i)
			d.series = slices.DeleteFunc(d.series, obsolete)
			s.grow(h, d, d.size()-d.bytes)
			if len(d.series) == 0 {
				s.dropDay(name, i)
			}
		}
	}
	s.enqueueAll()
}

// Evict frees memory until the store is within its bound. It first does the pending compaction.
// Then, in each step, the largest history loses the keys of its oldest day and keeps that day's
// totals. If it has no keys left, it loses the day.
func (s *Store) Evict() {
	if s.bytes > s.maxBytes {
		s.enqueueAll() // imports and late returns leave unpacked pages in histories that are not queued
	}
	for s.bytes > s.maxBytes {
		if len(s.queue) > 0 {
			s.Compact()
			continue
		}
		var name string
		var largest *history
		for n, h := range s.histories { // in any order, since names break ties
			if largest == nil || h.bytes > largest.bytes || h.bytes == largest.bytes && n < name {
				name, largest = n, h
			}
		}
		d := slices.MinFunc(largest.days, func(a, b *day) int {
			// A day that has keys comes first.
			return cmp.Or(cmp.Compare(min(1, b.keys.len()), min(1, a.keys.len())),
				cmp.Compare(s.recency(a), s.recency(b)))
		})
		i, _ := largest.findDay(d.date)
		if d.keys.len() == 0 {
			s.dropDay(name, i)
			continue
		}
		d = s.writableDay(largest, i)
		s.dropKeys(name, d)
		d.dropRows()
		s.grow(largest, d, d.size()-d.bytes)
		s.generation++
	}
}

// recency orders days for eviction. It follows cluster time, so that a day with a wrong date in the
// future does not outlast the days that were recorded after it.
func (s *Store) recency(d *day) int64 {
	switch {
	case !s.rules.DeferredExpiry:
		return int64(d.date)
	case d.date == s.hour.date():
		return math.MaxInt64
	}
	latest := budget.Instant(math.MinInt64)
	for i := range d.series {
		latest = max(latest, d.series[i].start)
	}
	return int64(latest)
}
