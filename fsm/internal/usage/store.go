package usage

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
)

// MaxBytes bounds the estimated memory of all histories. Beyond it, the largest history loses the
// keys of its oldest day and keeps that day's totals.
const MaxBytes = 256 << 20

// Store holds the usage histories of all budgets. It is not safe for concurrent use.
type Store struct {
	// offset is wall time minus cluster time, in milliseconds.
	offset int64
	// hour is the current hour, and hourStart the instant at which it began. Nothing is recorded
	// while hour is 0, before the first SetClock.
	hour      Hour
	hourStart budget.Instant
	quarter   Hour // the current quarter of the hour: 0..3
	rules     Rules

	histories map[string]*history // by budget name
	bytes     int                 // the sum of history.bytes
	// queue has the sorted names of the histories that wait for compaction.
	queue []string
	// gaps is sorted by start. Snapshots share the slice, so a change replaces it.
	gaps []backup.Gap
	// generation is incremented to invalidate every Meter.
	generation uint64
	// freezes counts frozen snapshots. A day, series or page with a lower count is shared with one,
	// and is copied before a write.
	freezes uint32

	maxBytes, maxHistories int
	stepCost               int    // the work of one call of Compact
	base                   *Store // nil unless this is an overlay
	key, prefix            string // an overlay ignores the keys that these do not select
	// unlisted sums an overlay's marks of the keys that have no row in base. It is nil without any.
	unlisted *Store
}

// Rules selects the behavior that depends on the cluster version.
type Rules struct {
	// DeferredExpiry keeps a wrong wall clock from deleting usage: see retention.go.
	DeferredExpiry bool
	// AlwaysMark stores uncertain usage whatever the retention is, because the usage that it marks
	// outlasts a shorter retention until the next hour.
	AlwaysMark bool
	// SplitDays records the usage before local midnight: see split.go.
	SplitDays bool
	// Compaction shrinks finished hours and days: see compact.go.
	Compaction bool
}

// SetRules sets the rules for all later calls. Snapshots do not record them.
func (s *Store) SetRules(r Rules) {
	enabled := r.Compaction && !s.rules.Compaction
	if s.rules = r; enabled {
		s.enqueueAll()
	}
	s.generation++
}

// history is the usage of one budget name. It outlives the budget until its retention ends.
type history struct {
	// Config is that of the budget when its usage was last recorded. Expire updates the retention.
	Config
	// days is sorted, and never empty. Snapshots share the slice, so a change replaces it.
	days []*day
	// dict has the interned keys of all days, and is nil if there are none.
	dict *dictionary
	// dropped has the references to dict that dropped days have left, and compaction releases.
	dropped []idList
	queued  bool // whether Store.queue has the history
	bytes   int  // the sum of day.bytes and sharedSize
}

// sharedSize computes the estimated memory that belongs to no single day.
func (h *history) sharedSize() int {
	n := h.dict.size()
	for i := range h.dropped {
		n += h.dropped[i].size()
	}
	return n
}

// Config is the part of a budget's definition that its history depends on.
type Config struct {
	Retention budget.History
	Template  string // the key template; empty if the budget has none
	// Zone is the time zone of the budget's quota. It is nil if the budget was deleted.
	Zone *budget.Zone
}

// Lookup returns the Config of a budget, or false if the budget does not exist.
type Lookup func(name string) (Config, bool)

// NewStore returns an empty store for at most maxHistories histories. That bound must exceed the
// number of budgets, because only the history of a deleted budget is dropped to make room.
func NewStore(maxHistories int) Store {
	return Store{histories: map[string]*history{}, maxBytes: MaxBytes, maxHistories: maxHistories,
		stepCost: defaultStepCost}
}

// Names returns the sorted names of the budgets that have a history.
func (s *Store) Names() []string { return slices.Sorted(maps.Keys(s.histories)) }

// Days returns the number of different days that have usage.
func (s *Store) Days() int {
	dates := map[int32]bool{}
	for _, h := range s.histories {
		for _, d := range h.days {
			dates[d.date] = true
		}
	}
	return len(dates)
}

// Bytes returns the estimated memory of all histories.
func (s *Store) Bytes() int { return s.bytes }

// Capacity returns the bound of Bytes.
func (s *Store) Capacity() int { return s.maxBytes }

// Sizes yields the budget name and the estimated memory of each history, in any order.
func (s *Store) Sizes() iter.Seq2[string, int] {
	return func(yield func(string, int) bool) {
		for name, h := range s.histories {
			if !yield(name, h.bytes) {
				return
			}
		}
	}
}

// SetMaxBytes lowers the memory bound from MaxBytes, so that tests can reach it. Snapshots do not
// record the bound.
func (s *Store) SetMaxBytes(n int) { s.maxBytes = n }

// addHistory creates a history. If the store is full, it first drops the history of the deleted
// budget whose last usage is the oldest.
func (s *Store) addHistory(name string, c Config, budgets Lookup) *history {
	if len(s.histories) >= s.maxHistories {
		deleted := slices.DeleteFunc(s.Names(), func(n string) bool {
			_, exists := budgets(n)
			return exists
		})
		lastUse := func(n string) int64 {
			return s.recency(slices.MaxFunc(s.histories[n].days,
				func(a, b *day) int { return cmp.Compare(s.recency(a), s.recency(b)) }))
		}
		oldest := slices.MinFunc(deleted, func(a, b string) int {
			return cmp.Or(cmp.Compare(lastUse(a), lastUse(b)), cmp.Compare(a, b))
		})
		s.dropHistory(oldest)
	}
	h := &history{Config: c}
	s.histories[name] = h
	return h
}

func (s *Store) dropHistory(name string) {
	s.bytes -= s.histories[name].bytes
	delete(s.histories, name)
	if i, queued := slices.BinarySearch(s.queue, name); queued {
		s.queue = slices.Delete(s.queue, i, i+1)
	}
}

// findDay returns the index at which the day of a date is, or would be inserted.
func (h *history) findDay(date int32) (int, bool) {
	return slices.BinarySearchFunc(h.days, date,
		func(d *day, date int32) int { return cmp.Compare(d.date, date) })
}

// writableDay returns day i of a history, after copying it if a snapshot shares it.
func (s *Store) writableDay(h *history, i int) *day {
	if h.days[i].freezes != s.freezes {
		d := *h.days[i]
		d.keys.recent, d.series, d.freezes = d.keys.recent.Fork(), slices.Clone(d.series), s.freezes
		h.days = slices.Clone(h.days)
		h.days[i] = &d
	}
	return h.days[i]
}

// openDay returns the writable day of a date, and adds it if necessary.
func (s *Store) openDay(h *history, date int32) *day {
	i, found := h.findDay(date)
	if !found {
		d := &day{date: date, freezes: s.freezes}
		h.days = slices.Concat(h.days[:i], []*day{d}, h.days[i:])
		s.grow(h, d, dayBytes)
	}
	return s.writableDay(h, i)
}

// dropDay removes day i of a history, and the history with its last day.
func (s *Store) dropDay(name string, i int) {
	h := s.histories[name]
	s.dropKeys(name, h.days[i])
	s.growShared(h, -h.days[i].bytes)
	if h.days = slices.Concat(h.days[:i], h.days[i+1:]); len(h.days) == 0 {
		s.dropHistory(name)
	}
	s.generation++
}

// grow accounts for n more bytes in a writable day.
func (s *Store) grow(h *history, d *day, n int) {
	d.bytes, h.bytes, s.bytes = d.bytes+n, h.bytes+n, s.bytes+n
}

// growShared accounts for n more bytes of a history that belong to none of its days.
func (s *Store) growShared(h *history, n int) { h.bytes, s.bytes = h.bytes+n, s.bytes+n }
