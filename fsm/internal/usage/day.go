package usage

import (
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/shadow"
)

// day is one UTC day of a budget's usage, stored by column: each key has a row number for the day,
// and each metric has one series for the day and one for each hour. Recording therefore takes one
// lookup, and a day takes no memory for the keys that it does not have.
type day struct {
	date int32 // days since the Unix epoch
	keys rowKeys
	// full is set once a key was refused a row. The day then accepts no more keys, so that the usage
	// of a key is either all in its row or all in series.other.
	full bool
	// totalsOnly is set if the day is full because its retention allowed no keys.
	totalsOnly bool
	series     []series // in order of creation
	bytes      int      // the cached result of size
	freezes    uint32   // see Store.freezes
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

const (
	// wholeDay is the series.hour of a daily series.
	wholeDay = -1
	// noRow is the row of the keys that a full day has refused.
	noRow = -1
)

// These estimates of memory, in bytes, decide evictions, so they are the same on every platform.
const (
	dayBytes     = 256
	keyBytes     = 40 // a row and an index entry, without the text
	seriesBytes  = 96
	pageBytes    = 256
	pointerBytes = 8

	packedBytes     = 48
	idListBytes     = 128
	idBytes         = 5 // a row's packed ID, and its entry in the index by ID
	dictionaryBytes = 384
	entryBytes      = 28 // a key of a dictionary, without the text
)

// size computes the estimated memory of the day.
func (d *day) size() int {
	n := dayBytes + d.keys.size()
	for _, r := range d.series {
		n += seriesBytes + r.size() + r.estimated.size()
	}
	return n
}

// row returns the row of a key, or noRow.
func (d *day) row(key string) int32 { return d.keys.find(key) }

// dropRows drops the usage of single keys, and keeps the totals of the day.
func (d *day) dropRows() {
	d.keys, d.full = rowKeys{}, true
	for i := range d.series {
		r := &d.series[i]
		if shadow.IsPeak(r.metric) {
			r.total = r.largest()
		}
		r.dropRows()
		r.estimated.dropRows()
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
