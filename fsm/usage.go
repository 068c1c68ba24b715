package fsm

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/leased-io/leased/core/backup"
	"github.com/leased-io/leased/core/budget"
)

// The usage history records net usage by budget, key, metric and UTC hour. It affects no result.
// usage_meter.go decides what is recorded, usage_day.go stores it, and usage_query.go reads it.
//
// Hours are named by the leader's wall clock (Entry.Wall), but retention is measured in cluster
// time. So a wrong wall clock files usage under a wrong hour, and never expires any.

const (
	// MaxUsageBytes bounds the estimated memory of all usage histories. Beyond it, the largest history
	// loses the keys of its oldest day and keeps that day's totals.
	MaxUsageBytes = 256 << 20
	// maxHistories bounds the histories, including those of deleted budgets.
	maxHistories = 2 * MaxBudgets

	hoursPerDay  = 24
	millisInHour = int64(time.Hour / time.Millisecond)
)

// usageHour counts hours since the Unix epoch. 0 means none.
type usageHour int32

func (h usageHour) day() int32 { return int32(h) / hoursPerDay }

func (h usageHour) ofDay() int8 { return int8(h % hoursPerDay) }

// usage is the usage history of all budgets.
type usage struct {
	// offset is wall time minus cluster time, in milliseconds.
	offset int64
	// hour is the current hour, and began the instant at which it began. Nothing is recorded while
	// hour is 0, before the first Entry.Wall.
	hour  usageHour
	began budget.Instant

	histories map[string]*history
	bytes     int // the sum of history.bytes
	// gaps is in order of their starts: see usage_gaps.go. A change replaces the slice.
	gaps []backup.Gap
	// generation invalidates every cached meter when it grows.
	generation uint64
	// freezes counts snapshots. Days, series and pages with a lower count are copied before a write.
	freezes uint32
	// maxBytes and maxHistories replace the constants in tests, unless they are 0.
	maxBytes, maxHistories int
}

// history is the usage of one budget name. It outlives the budget until its retention ends.
type history struct {
	// retention and template are those that the budget had when its usage was last recorded.
	retention budget.History
	template  string
	// days are in order, and never empty. A snapshot shares the slice, so a change replaces it.
	days  []*usageDay
	bytes int // the sum of usageDay.bytes
}

// RecordsUsage reports whether the cluster version has a usage history. Until it does, no entry may
// have a wall time, which members of an older release cannot decode.
func (f *FSM) RecordsUsage() bool { return Version(f.version.Load()).has(featureUsageHistory) }

func millis[T ~int64](t T) int64 { return int64(t) / int64(time.Millisecond) }

// advanceUsage sets the usage clock if the entry has a wall time, and starts a new hour if one is
// due.
func (s *State) advanceUsage(wall budget.Calendar) {
	u := &s.usage
	switch {
	case wall != 0 && s.version.has(featureUsageHistory):
		u.offset = millis(min(max(wall, budget.Calendar(time.Hour)), budget.MaxCalendar)) - millis(s.t)
		u.endGaps(s.t)
	case u.hour == 0 || s.t.Sub(u.began) < time.Hour:
		return
	}
	before := u.hour
	if u.setHour(s.t); u.hour != before {
		s.expireUsage()
	}
}

// setHour derives the current hour from cluster time.
func (u *usage) setHour(t budget.Instant) {
	now := millis(t) + u.offset
	u.hour = usageHour(now / millisInHour)
	u.began = budget.Instant((now - now%millisInHour - u.offset) * int64(time.Millisecond))
	u.generation++
}

// expireUsage drops the hours and days whose retention has ended.
func (s *State) expireUsage() {
	if s.Restoring() && s.HasLedger() {
		return // a budget that was created before the restore may not have the backup's retention yet
	}
	u := &s.usage
	for name, h := range u.histories { // in any order, since histories are independent
		if p := s.budgets[name]; p != nil {
			h.retention = p.Retention()
		}
		hours := time.Duration(h.retention.Hours) * time.Hour
		days := time.Duration(h.retention.Days) * hoursPerDay * time.Hour
		expired := func(r usageSeries) bool {
			if r.hour == wholeDay {
				return s.t.Sub(r.began) >= days
			}
			return s.t.Sub(r.began) >= hours
		}
		for i := len(h.days) - 1; i >= 0; i-- {
			if !slices.ContainsFunc(h.days[i].series, expired) {
				continue
			}
			d := u.writableDay(h, i)
			d.series = slices.DeleteFunc(d.series, expired)
			u.grow(h, d, d.size()-d.bytes)
			if len(d.series) == 0 {
				u.dropDay(name, i)
			}
		}
	}
}

// findDay returns the index at which a day is, or would be inserted.
func (h *history) findDay(day int32) (int, bool) {
	return slices.BinarySearchFunc(h.days, day,
		func(d *usageDay, day int32) int { return cmp.Compare(d.day, day) })
}

// writableDay returns day i of a history for writing.
func (u *usage) writableDay(h *history, i int) *usageDay {
	if h.days[i].freezes != u.freezes {
		d := *h.days[i]
		d.series, d.freezes = slices.Clone(d.series), u.freezes
		h.days = slices.Clone(h.days)
		h.days[i] = &d
	}
	return h.days[i]
}

// openDay returns a day of a history for writing, and adds it if necessary.
func (u *usage) openDay(h *history, day int32) *usageDay {
	i, found := h.findDay(day)
	if !found {
		d := &usageDay{day: day, freezes: u.freezes}
		h.days = slices.Concat(h.days[:i], []*usageDay{d}, h.days[i:])
		u.grow(h, d, dayBytes)
	}
	return u.writableDay(h, i)
}

// grow accounts for n more bytes in a writable day.
func (u *usage) grow(h *history, d *usageDay, n int) {
	d.bytes, h.bytes, u.bytes = d.bytes+n, h.bytes+n, u.bytes+n
}

// dropDay removes day i of a history, and the history with its last day.
func (u *usage) dropDay(name string, i int) {
	h := u.histories[name]
	h.bytes, u.bytes = h.bytes-h.days[i].bytes, u.bytes-h.days[i].bytes
	if h.days = slices.Concat(h.days[:i], h.days[i+1:]); len(h.days) == 0 {
		delete(u.histories, name)
	}
	u.generation++
}

// evict frees memory until the histories are within MaxUsageBytes.
func (u *usage) evict() {
	for u.bytes > cmp.Or(u.maxBytes, MaxUsageBytes) {
		var name string
		var largest *history
		for n, h := range u.histories { // in any order, since names break ties
			if largest == nil || h.bytes > largest.bytes || h.bytes == largest.bytes && n < name {
				name, largest = n, h
			}
		}
		i := slices.IndexFunc(largest.days, func(d *usageDay) bool { return len(d.keys) > 0 })
		if i < 0 {
			u.dropDay(name, 0)
			continue
		}
		d := u.writableDay(largest, i)
		d.dropKeys()
		u.grow(largest, d, d.size()-d.bytes)
		u.generation++
	}
}

// addHistory creates a history. If there are too many, it drops that of the deleted budget whose
// last usage is the oldest.
func (s *State) addHistory(name string) *history {
	u := &s.usage
	if u.histories == nil {
		u.histories = map[string]*history{}
	}
	if len(u.histories) >= cmp.Or(u.maxHistories, maxHistories) {
		deleted := slices.DeleteFunc(slices.Collect(maps.Keys(u.histories)),
			func(n string) bool { return s.budgets[n] != nil })
		last := func(n string) int32 { return u.histories[n].days[len(u.histories[n].days)-1].day }
		oldest := slices.MinFunc(deleted, func(a, b string) int {
			return cmp.Or(cmp.Compare(last(a), last(b)), cmp.Compare(a, b))
		})
		u.bytes -= u.histories[oldest].bytes
		delete(u.histories, oldest)
	}
	u.histories[name] = &history{}
	return u.histories[name]
}
