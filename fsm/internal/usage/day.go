package usage

import (
	"math"
	"slices"
	"time"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/fsm/internal/cow"
	"github.com/leased-io/leased/internal/cluster/shadow"
)

// day is one UTC day of a budget's usage, stored by column: each key has a row number for the day,
// and each metric has one series for the day and one for each hour. Recording therefore takes one
// lookup, and dropping an hour or a day takes no time per key.
type day struct {
	date int32 // days since the Unix epoch
	// keys is indexed by row, and append-only. Snapshots do not read its index.
	keys    cow.Keys
	lastRow int32 // the row that was written last, which is tried before the index
	// textBytes is the total length of the keys.
	textBytes int
	// full is set once a key was refused a row. The day then accepts no more keys, so that the usage
	// of a key is either all in its row or all in series.other.
	full    bool
	series  []series // in order of creation
	bytes   int      // the cached result of size
	freezes uint32   // see Store.freezes
}

// series is the usage of one metric in one hour or day.
type series struct {
	metric string
	hour   int8           // the hour of the day, or wholeDay
	start  budget.Instant // the start of the period, from which retention counts
	// downtime is the part of the cluster time since start that may be wall-clock downtime.
	downtime time.Duration
	column
	// estimated is the part of the usage that is an estimate. Adjust does not lower it, so readers
	// cap it at the usage.
	estimated column
}

// column holds one amount for each row of a day.
type column struct {
	// total is the usage of all keys, and other that of the keys without a row.
	total, other budget.Credits
	pages        []*page // indexed by row / pageLen; nil where nothing was recorded
	freezes      uint32  // see Store.freezes
}

// page holds the usage of pageLen consecutive rows. It is the unit of copy-on-write.
type page struct {
	used    [pageLen]budget.Credits
	freezes uint32 // see Store.freezes
}

const (
	// wholeDay is the series.hour of a daily series.
	wholeDay = -1
	// noRow is the row of the keys that a full day has refused.
	noRow = -1
	// pageLen makes a page 256 bytes.
	pageLen = 31
)

// These estimates of memory, in bytes, decide evictions, so they are the same on every platform.
const (
	dayBytes     = 256
	keyBytes     = 40 // a row and an index entry, without the text
	seriesBytes  = 96
	pageBytes    = 256
	pointerBytes = 8
)

// size computes the estimated memory of the day.
func (d *day) size() int {
	n := dayBytes + d.keys.Len()*keyBytes + d.textBytes
	for _, r := range d.series {
		n += seriesBytes + r.size() + r.estimated.size()
	}
	return n
}

// size computes the estimated memory of the column's pages.
func (r *column) size() int {
	n := len(r.pages) * pointerBytes
	for _, p := range r.pages {
		if p != nil {
			n += pageBytes
		}
	}
	return n
}

// row returns the row of a key, or noRow.
func (d *day) row(key string) int32 {
	if i := d.lastRow; int(i) < d.keys.Len() && d.keys.Get(int(i)) == key {
		return i
	}
	if i, ok := d.keys.Find(key, cow.HashOf(key)); ok {
		return i
	}
	return noRow
}

// addKey adds a key that has no row, and returns its row.
func (d *day) addKey(key string) int32 {
	d.textBytes += len(key)
	return d.keys.Add(key, cow.HashOf(key))
}

// keyRange returns the keys in at most n rows, starting at a row.
func (d *day) keyRange(row, n int) []string {
	keys := make([]string, min(n, d.keys.Len()-row))
	for i := range keys {
		keys[i] = d.keys.Get(row + i)
	}
	return keys
}

// dropKeys drops the usage of single keys, and keeps the totals of the day.
func (d *day) dropKeys() {
	d.keys, d.textBytes, d.full = cow.Keys{}, 0, true
	for i := range d.series {
		r := &d.series[i]
		if shadow.IsPeak(r.metric) {
			r.total = r.largest()
		}
		r.other, r.pages = r.total, nil
		r.estimated.other, r.estimated.pages = r.estimated.total, nil
	}
}

// findSeries returns the index of a series, or -1.
func (d *day) findSeries(metric string, hour int8) int {
	for i := range d.series {
		if r := &d.series[i]; r.hour == hour && r.metric == metric {
			return i
		}
	}
	return -1
}

// firstHour returns the first hour of the period of one of the day's series.
func (d *day) firstHour(r *series) Hour {
	return Hour(d.date*hoursPerDay + int32(max(0, r.hour)))
}

// estimatedAt returns the estimated part of the usage in a row.
func (r *series) estimatedAt(row int32) budget.Credits {
	return min(r.estimated.at(row), r.at(row))
}

// at returns the usage in a row.
func (r *column) at(row int32) budget.Credits {
	if row == noRow {
		return r.other
	}
	if i := int(row / pageLen); i < len(r.pages) && r.pages[i] != nil {
		return r.pages[i].used[row%pageLen]
	}
	return 0
}

// largest returns the largest value of the column.
func (r *column) largest() budget.Credits {
	n := r.other
	for row := range int32(len(r.pages) * pageLen) {
		n = max(n, r.at(row))
	}
	return n
}

// add adds n to a row, and returns by how many bytes the column grew. Usage saturates at 0 and at
// the largest integer.
func (r *column) add(row int32, n budget.Credits, freezes uint32) (grown int) {
	cell := &r.other
	if row != noRow {
		i := uint(row) / pageLen
		if i >= uint(len(r.pages)) || r.pages[i] == nil || r.pages[i].freezes != freezes {
			grown = r.preparePage(int(i), freezes)
		}
		cell = &r.pages[i].used[uint(row)%pageLen]
	}
	n = min(max(n, -*cell), math.MaxInt64-r.total)
	*cell += n
	r.total += n
	return grown
}

// preparePage creates page i, or copies it if a snapshot shares it.
func (r *column) preparePage(i int, freezes uint32) (grown int) {
	if r.freezes != freezes {
		r.pages, r.freezes = slices.Clone(r.pages), freezes
	}
	if more := i + 1 - len(r.pages); more > 0 {
		r.pages, grown = append(r.pages, make([]*page, more)...), more*pointerBytes
	}
	p := &page{freezes: freezes}
	if old := r.pages[i]; old != nil {
		p.used = old.used
	} else {
		grown += pageBytes
	}
	r.pages[i] = p
	return grown
}
