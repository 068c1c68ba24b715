package shadow

import (
	"fmt"
	"hash/fnv"
	"strings"

	"github.com/leased-io/leased/budget"
)

// The usage history stores shadow data as metrics. No real metric has a colon in its name.
// Snapshots and backups contain these names.
const (
	prefix     = "shadow:"
	peakPrefix = prefix + "peak:"
	// SplitPrefix is reserved for the usage history's own series, which no report lists.
	SplitPrefix = prefix + "split:"
)

// The series of the counters of an Entry.
const (
	Requests  = prefix + "requests"
	Denied    = prefix + "denied"
	Blocked   = prefix + "blocked"
	Undecided = prefix + "undecided"
	Dropped   = prefix + "dropped"
	// Untracked counts the requests of entries that some peak lacks.
	Untracked = prefix + "untracked"
)

// IsSeries reports whether a metric of the usage history is shadow data.
func IsSeries(metric string) bool { return strings.HasPrefix(metric, prefix) }

// IsPeak reports whether the values of a series combine by maximum instead of by sum.
func IsPeak(metric string) bool { return strings.HasPrefix(metric, peakPrefix) }

// LimitID identifies a limit. It survives a restore, and a change of the amount or burst.
type LimitID uint64

// IDOf returns the ID of a canonical limit of a budget.
func IDOf(owner string, l *budget.Limit) LimitID {
	h := fnv.New64a()
	_, _ = fmt.Fprintln(h, owner, l.Metric, string(l.Kind), int64(l.Per), l.Slots, string(l.Align),
		l.Zone)
	return LimitID(h.Sum64())
}

// LimitSeries names the series of one limit: its denials, and the smallest amount and burst that
// deny nothing.
type LimitSeries struct{ Denied, Amount, Burst string }

// Series returns the names of the limit's series.
func (id LimitID) Series() LimitSeries {
	hex := fmt.Sprintf("%016x", uint64(id))
	return LimitSeries{Denied + ":" + hex, peakPrefix + "amount:" + hex, peakPrefix + "burst:" + hex}
}
