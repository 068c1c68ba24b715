package timeline

import (
	"slices"
	"sort"
	"time"

	"github.com/leased-io/leased/trace"
)

// reading is an instant on a recorder's clock. The zero value is an unknown instant.
type reading struct {
	clock string
	at    int64
	wall  int64 // nanoseconds since 1970, or 0 if the file has no date
	known bool
}

func newReading(header *trace.Event, at int64) reading {
	r := reading{clock: header.Clock, at: at, known: true}
	if header.Wall != 0 {
		r.wall = header.Wall + at - header.At
	}
	return r
}

// since returns the time from earlier to r, and whether their clocks can be compared.
func (r reading) since(earlier reading) (time.Duration, bool) {
	switch {
	case r.known && earlier.known && r.clock == earlier.clock:
		return time.Duration(r.at - earlier.at), true
	case r.wall != 0 && earlier.wall != 0:
		return time.Duration(r.wall - earlier.wall), true
	}
	return 0, false
}

// anchor ties a term's cluster time to a clock. One is enough, because cluster time runs with the
// leader's clock throughout a term.
type anchor struct {
	stamp int64
	reading
	exact bool // it is a proposal of the leader
}

// improve takes the reading at which a node applied an entry, for a term whose proposals are not
// in the trace. The entry with the least delay is the best estimate: a restarted node applies old
// entries again, long after their time.
func (a *anchor) improve(stamp int64, applied reading) {
	if a.exact {
		return
	}
	elapsed, ok := applied.since(a.reading)
	if !a.known || ok && int64(elapsed) < stamp-a.stamp {
		a.stamp, a.reading = stamp, applied
	}
}

// clockMap converts cluster time and readings to page time, which is nanoseconds since 1970 if the
// trace has dates, and otherwise has an arbitrary origin.
type clockMap struct {
	segments []segment // in log order
	dated    bool
}

// segment is a term with entries. Its cluster time plus offset is page time.
type segment struct {
	*term
	offset int64
}

// newClockMap places the terms from the last to the first. Cluster time never outruns real time,
// so an earlier term cannot have a larger offset than a later one. That rule keeps the curves in
// order if wall clocks disagree, and places terms whose clocks cannot be compared.
func newClockMap(terms []*term) *clockMap {
	m := &clockMap{}
	for _, t := range terms {
		if t.hasEntries {
			m.segments = append(m.segments, segment{term: t})
		}
	}
	for i := len(m.segments) - 2; i >= 0; i-- {
		s, next := &m.segments[i], &m.segments[i+1]
		elapsed, _ := next.anchor.since(s.anchor.reading)
		stoodStill := max(0, int64(elapsed)-(next.anchor.stamp-s.anchor.stamp))
		s.offset = next.offset - stoodStill
	}
	// The latest date fixes the origin.
	for _, s := range slices.Backward(m.segments) {
		if s.anchor.wall == 0 {
			continue
		}
		for i := range m.segments {
			m.segments[i].offset += s.anchor.wall - s.anchor.stamp - s.offset
		}
		m.dated = true
		break
	}
	return m
}

// clusterTime returns the page time of a cluster time.
func (m *clockMap) clusterTime(t int64) int64 {
	if len(m.segments) == 0 {
		return t
	}
	// A term's first entry still has the cluster time at which the previous term ended.
	i := sort.Search(len(m.segments), func(i int) bool { return m.segments[i].first >= t })
	return t + m.segments[max(0, i-1)].offset
}

// place returns the page time of a reading, and whether it is known. It measures from the nearest
// anchor on the same clock, so that it agrees with the curves.
func (m *clockMap) place(r reading) (int64, bool) {
	at, known := r.wall, m.dated && r.wall != 0
	nearest := time.Duration(1<<63 - 1)
	for _, s := range m.segments {
		d := time.Duration(r.at - s.anchor.at)
		if r.known && r.clock == s.anchor.clock && d.Abs() < nearest {
			at, known, nearest = s.anchor.stamp+s.offset+int64(d), true, d.Abs()
		}
	}
	return at, known
}

// span returns the page times of the first and the last entry.
func (m *clockMap) span() (from, to int64) {
	if len(m.segments) == 0 {
		return 0, 0
	}
	first, last := m.segments[0], m.segments[len(m.segments)-1]
	return first.first + first.offset, last.last + last.offset
}
