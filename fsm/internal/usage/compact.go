package usage

import (
	"math"
	"slices"
)

// Compaction packs the columns of finished periods, interns the keys of finished days, and releases
// the keys of dropped days. Each log entry does a bounded part of it. Its progress changes the
// estimates that decide evictions, so it is replicated state, and snapshots record it.

// defaultStepCost is the work of one call of Compact. The unit is the time to intern or release one
// key, which is also about that to pack one page.
const defaultStepCost = 64 * pageLen

// SetStepCost lowers the work of one call of Compact, so that tests can interrupt a compaction.
// Snapshots do not record it.
func (s *Store) SetStepCost(n int) { s.stepCost = n }

// Compact does one step of the pending compaction. Call it once for each log entry.
func (s *Store) Compact() {
	for left := s.stepCost; left > 0 && len(s.queue) > 0; {
		h := s.histories[s.queue[0]]
		if left = s.compactHistory(h, left); left > 0 {
			left -= len(h.days)
			h.queued, s.queue = false, s.queue[1:]
		}
	}
}

// enqueue schedules the compaction of a history.
func (s *Store) enqueue(name string) {
	if h := s.histories[name]; s.rules.Compaction && !h.queued {
		i, _ := slices.BinarySearch(s.queue, name)
		h.queued, s.queue = true, slices.Insert(s.queue, i, name)
	}
}

// enqueueAll schedules the compaction of every history.
func (s *Store) enqueueAll() {
	if s.rules.Compaction {
		s.queue = s.Names()
		for _, h := range s.histories {
			h.queued = true
		}
	}
}

// compactNow does all compaction of one history at once.
func (s *Store) compactNow(h *history) {
	if s.rules.Compaction {
		s.compactHistory(h, math.MaxInt)
	}
}

// compactHistory does about an amount of work, and returns the rest of that amount. If the rest is
// positive, nothing is left to do.
func (s *Store) compactHistory(h *history, left int) int {
	for left > 0 && len(h.dropped) > 0 {
		left -= s.releaseKeys(h, left)
	}
	for i := 0; left > 0 && i < len(h.days); i++ {
		if left = s.packSeries(h, i, left); left > 0 && h.days[i].date != s.hour.date() {
			left -= s.internKeys(h, i, left)
		}
	}
	return left
}

// packSeries packs the finished series of day i, and returns what is left of an amount of work.
func (s *Store) packSeries(h *history, i, left int) int {
	for j := 0; left > 0 && j < len(h.days[i].series); j++ {
		d := h.days[i]
		r := &d.series[j]
		current := d.date == s.hour.date() && (r.hour == wholeDay || r.hour == s.hour.ofDay())
		if current || len(r.pages)+len(r.estimated.pages) == 0 {
			continue
		}
		d = s.writableDay(h, i)
		for _, c := range []*column{&d.series[j].column, &d.series[j].estimated} {
			if before := c.size(); len(c.pages) > 0 {
				c.pack()
				s.grow(h, d, c.size()-before)
				left -= c.blocks()
			}
		}
	}
	return left
}

// internKeys interns at most n keys of day i, and returns their number.
func (s *Store) internKeys(h *history, i, n int) int {
	if n = min(n, h.days[i].keys.len()-h.days[i].keys.internedLen()); n == 0 {
		return 0
	}
	d := s.writableDay(h, i)
	dayBefore, sharedBefore := d.keys.size(), h.dict.size()
	if h.dict == nil {
		h.dict = &dictionary{}
	}
	d.keys.intern(h.dict, n)
	s.grow(h, d, d.keys.size()-dayBefore)
	s.growShared(h, h.dict.size()-sharedBefore)
	return n
}

// dropKeys schedules the release of a day's references to the dictionary. The caller must then drop
// the day, or clear its keys.
func (s *Store) dropKeys(name string, d *day) {
	if in := d.keys.interned; in != nil {
		h := s.histories[name]
		h.dropped = append(h.dropped, in.idList)
		s.growShared(h, in.size())
		s.enqueue(name)
	}
}

// releaseKeys releases at most n references of the last dropped day, and returns their number.
func (s *Store) releaseKeys(h *history, n int) int {
	last := &h.dropped[len(h.dropped)-1]
	before := h.dict.size() + last.size()
	n = min(n, last.n)
	for range n {
		last.n--
		h.dict.release(last.id(int32(last.n)))
	}
	if h.dict.flush(); h.dict.keys == 0 {
		h.dict = nil
	}
	after := h.dict.size()
	if last.n > 0 {
		after += last.size()
	} else {
		h.dropped = slices.Delete(h.dropped, len(h.dropped)-1, len(h.dropped))
	}
	s.growShared(h, after-before)
	return n
}
