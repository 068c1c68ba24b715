package trafficlog

import (
	"cmp"
	"math"
	"slices"
	"time"
)

const (
	// valueBytesPerLine bounds the sorter's memory: it holds fewer records if their selected values
	// are longer than this on average.
	valueBytesPerLine = 256
	// outlierGap is the longest period of a limit. Records that are further from all others cannot
	// affect them, and would only stretch the report's time range.
	outlierGap = int64(400 * 24 * time.Hour)
	// maxOutliers bounds the records that are left out at each end of the log.
	maxOutliers = 100
)

// entry is a record in the sorter. It has no pointers for the garbage collector to scan.
type entry struct {
	time      int64 // in Unix nanoseconds
	line      int64
	offset    int // of the values, which are stored in the order of reading
	size      uint32
	source    uint16
	usageOnly bool
	reversed  bool // the file lists the newest record first
}

// sorter is a stable sort in bounded memory. It collects twice its window of records, sorts them
// and releases the older half, so a record may follow up to a window of newer ones.
type sorter struct {
	window   int
	entries  []entry
	released int     // entries[:released] are dropped by compact
	ready    []entry // released, and not yet returned by pop
	values   []byte
	spare    []byte // swapped with values by compact
	floor    int64  // the time of the last released entry
	added    int64
}

func newSorter(window int) sorter { return sorter{window: window, floor: math.MinInt64} }

func (s *sorter) full() bool {
	return len(s.entries) >= 2*s.window || len(s.values)/valueBytesPerLine >= 2*s.window
}

// add copies a record into the sorter. It reports false if a newer one has been released.
func (s *sorter) add(e entry, values []byte) bool {
	if e.time < s.floor {
		return false
	}
	e.offset, e.size = len(s.values), uint32(len(values)) //nolint:gosec // maxLineBytes
	s.entries, s.values = append(s.entries, e), append(s.values, values...)
	s.added++
	return true
}

// release makes the older half of the entries ready, or all at the end of the input. It returns
// the outliers that it left out. The sorter must not be empty.
func (s *sorter) release(atEnd bool) (outliers []entry) {
	slices.SortFunc(s.entries, compareEntries)
	n := len(s.entries)
	if s.released = (n + 1) / 2; atEnd {
		s.released = n
	}
	from, to := 0, s.released
	gapBefore := func(i int) bool { return s.entries[i].time-outlierGap > s.entries[i-1].time }
	// Outliers are a small minority: one of at least three records, or a tenth.
	for i := 1; n > 2 && i <= min(max(n/10, 1), maxOutliers); i++ {
		if s.floor == math.MinInt64 && gapBefore(i) {
			from = i
		}
		if atEnd && gapBefore(n-i) {
			to = n - i
		}
	}
	s.ready, s.floor = s.entries[from:to], s.entries[to-1].time
	return slices.Concat(s.entries[:from], s.entries[to:s.released])
}

func compareEntries(a, b entry) int {
	switch {
	case a.time != b.time:
		return cmp.Compare(a.time, b.time)
	case a.source != b.source:
		return cmp.Compare(a.source, b.source)
	case a.reversed:
		a, b = b, a
	}
	return cmp.Or(cmp.Compare(a.line, b.line), cmp.Compare(a.offset, b.offset))
}

func (s *sorter) pop() entry {
	e := s.ready[0]
	s.ready = s.ready[1:]
	return e
}

func (s *sorter) valuesOf(e entry) []byte { return s.values[e.offset:][:e.size] }

// compact drops the released entries and their values.
func (s *sorter) compact() {
	s.entries, s.released = slices.Delete(s.entries, 0, s.released), 0
	kept := s.spare[:0]
	for i, e := range s.entries {
		s.entries[i].offset = len(kept)
		kept = append(kept, s.valuesOf(e)...)
	}
	s.values, s.spare = kept, s.values
}
