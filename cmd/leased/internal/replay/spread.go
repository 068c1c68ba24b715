package replay

import (
	"hash/maphash"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
)

// The bounds of the requests that a spreader holds. Those of a busier tick arrive together.
const (
	maxSpreadRequests = 250_000
	maxSpreadBytes    = 32 << 20
	indexBits         = 18 // enough for maxSpreadRequests
)

// spreader spreads the requests of each key evenly over the tick of their timestamp, such as the
// second of an nginx log. Requests at one instant would be the worst case of every short limit: a
// sliding window is slightly longer than its period, so it would hold those of two ticks.
type spreader struct {
	spreadConfig
	spreadSummary
	emit func(*request)

	pending    batch
	start, end time.Time // of the pending ticks
	overflow   bool      // the rest of these ticks is not held
	seed       maphash.Seed
	byHash     map[uint64]int // indexes of groups
	groups     []spreadGroup
	groupOf    []int   // for each pending request
	order      []int64 // for each pending request, its time after start and its index
}

// spreadGroup counts the requests of one key in one tick.
type spreadGroup struct{ total, placed int64 }

// spreadConfig is what the times of spread requests depend on, apart from the log.
type spreadConfig struct {
	labels []int // the indexes of the labels that identify a key
	// stagger starts the keys of a tick one after another, in the order of the log. Without it, they
	// would all reach a limit that they share at the start of the tick.
	stagger bool
	// bySecond and byMinute are set if spreading over such a tick can change a decision.
	bySecond, byMinute bool
}

// newSpreadConfig returns the configuration for targets that share a clock.
func newSpreadConfig(targets ...*target) (c spreadConfig) {
	for _, t := range targets {
		for _, lv := range t.levels {
			c.labels = append(c.labels, lv.labels...)
		}
		c.bySecond = c.bySecond || t.dependsOnSpread(time.Second)
		c.byMinute = c.byMinute || t.dependsOnSpread(time.Minute)
	}
	slices.Sort(c.labels)
	c.labels = slices.Compact(c.labels)
	c.stagger = slices.ContainsFunc(targets,
		func(t *target) bool { return len(t.levels) > 1 || len(t.levels[0].labels) < len(c.labels) })
	return c
}

func newSpreader(c spreadConfig, emit func(*request)) *spreader {
	return &spreader{spreadConfig: c, emit: emit, seed: maphash.MakeSeed(), byHash: map[uint64]int{}}
}

// dependsOnSpread reports whether the place of a request within a tick can change a decision.
func (t *target) dependsOnSpread(tick time.Duration) bool {
	return slices.ContainsFunc(t.draws, func(d draw) bool {
		if spec := &d.base.spec; spec.Kind == budget.KindWindow && !spec.FirstHit {
			return d.zone == nil && spec.Per%tick != 0
		}
		return d.base.spec.Kind != budget.KindSlots || t.engine.hasDurations
	})
}

// add takes the next request in time order. It may modify r, and keeps no reference to it.
func (s *spreader) add(r *request) {
	if r.tick == time.Second && !s.bySecond || r.tick == time.Minute && !s.byMinute {
		r.tick = 0
	}
	if !r.start.Before(s.end) {
		s.flush()
		s.start, s.overflow = r.start, false
	}
	if end := r.start.Add(r.tick); end.After(s.end) {
		s.end = end
	}
	switch {
	case s.overflow:
		s.unspread++
		s.emit(r)
	case r.tick == 0 && len(s.pending.requests) == 0:
		s.emit(r)
	default:
		s.pending.add(r)
		if len(s.pending.requests) == maxSpreadRequests || len(s.pending.text) >= maxSpreadBytes {
			for i := range s.pending.requests {
				s.emit(&s.pending.requests[i])
			}
			s.unspread, s.overflow = s.unspread+int64(len(s.pending.requests)), true
			s.pending.reset()
		}
	}
}

// flush emits the pending requests at their new times.
func (s *spreader) flush() {
	requests := s.pending.requests
	if len(requests) == 0 {
		return
	}
	s.group(requests)
	s.order = s.order[:0]
	for i := range requests {
		r, g := &requests[i], &s.groups[s.groupOf[i]]
		offset := int64(r.tick) * g.placed
		if s.stagger {
			offset += int64(r.tick) * int64(s.groupOf[i]) / int64(len(s.groups))
		}
		if g.placed++; offset > 0 {
			r.start, s.tick = r.start.Add(time.Duration(offset/g.total)), max(s.tick, r.tick)
		}
		s.order = append(s.order, int64(r.start.Sub(s.start))<<indexBits|int64(i))
	}
	slices.Sort(s.order)
	for _, place := range s.order {
		s.emit(&requests[place&(1<<indexBits-1)])
	}
	s.pending.reset()
}

// group finds the requests that have the same key and tick. A hash collision only joins two groups.
func (s *spreader) group(requests []request) {
	clear(s.byHash)
	s.groups, s.groupOf = s.groups[:0], s.groupOf[:0]
	for i := range requests {
		r := &requests[i]
		hash := maphash.Bytes(s.seed, r.budget) + uint64(r.start.UnixNano()) //nolint:gosec // a hash
		for _, label := range s.labels {
			hash = 31*hash + maphash.Bytes(s.seed, r.labels[label])
		}
		index, ok := s.byHash[hash]
		if !ok {
			index = len(s.groups)
			s.byHash[hash], s.groups = index, append(s.groups, spreadGroup{})
		}
		s.groups[index].total++
		s.groupOf = append(s.groupOf, index)
	}
}

// spreadSummary says what spreaders have done.
type spreadSummary struct {
	tick     time.Duration // the longest one in which a request was moved
	unspread int64         // the requests of ticks that overflowed
}

// notes says how coarse timestamps were replayed. Resolution is that of trafficlog.Summary.
func (s spreadSummary) notes(e *engine, resolution time.Duration) (notes []string) {
	if s.tick > 0 {
		notes = append(notes, "Timestamps have a resolution of "+budget.FormatPer(s.tick)+", so each "+
			"key's requests were spread evenly over that time. Live, bursts within it can be denied more.")
	}
	if resolution == time.Minute && s.tick == time.Second && e.hasShortLimit(resolution) {
		notes = append(notes, "Every timestamp is a whole minute. If they were rounded, remove the "+
			"seconds, so that requests are spread over the minute.")
	}
	return appendCount(notes, s.unspread, "Replayed %s at their timestamps, which too many share to "+
		"be spread. Short limits may deny more than they would live.")
}

// minTicks is how many ticks of a log's clock a limit must span for their length not to matter.
const minTicks = 10

// hasShortLimit reports whether the timestamps of a log are too coarse for a limit.
func (e *engine) hasShortLimit(tick time.Duration) bool {
	return e.anyDraw(func(d draw) bool {
		switch spec := d.base.spec; spec.Kind {
		case budget.KindSlots:
			return e.hasDurations
		case budget.KindBucket:
			return spec.RefillTime(spec.Burst) < minTicks*tick
		case budget.KindWindow:
			return spec.Per < minTicks*tick && spec.Per%tick != 0
		default:
			return spec.Per < minTicks*tick
		}
	})
}
