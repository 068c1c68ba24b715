package ledger

import (
	"slices"

	"github.com/leased-io/leased/budget"
)

// maxPastWindows bounds the past windows that a limit keeps. A token bucket that would need more
// after a change is replaced with a new one.
const maxPastWindows = 256

// MaxMemory bounds how long any charge counts (budget.Limit.Memory). Token buckets count longest,
// and their windows are at most a quarter of MaxPer.
const MaxMemory = (maxPastWindows/4 + 1) * budget.MaxPer

// Window returns the limit's current window.
func (l *Limit) Window() budget.Window { return l.window }

// WindowBounds returns the first instant of the current window, and the first instant after it.
func (l *Limit) WindowBounds() (start, end budget.Instant) { return l.windowStart(), l.windowEnd() }

// windowStart returns the first instant of the limit's window. For an aligned limit it is a lower
// bound.
func (l *Limit) windowStart() budget.Instant {
	if l.spec.Align != "" {
		return l.alignedWindowStart()
	}
	return l.endOf(l.window - 1)
}

// windowEnd returns the first instant after the limit's window, unless a calendar leap ends it
// earlier.
func (l *Limit) windowEnd() budget.Instant {
	if l.spec.Align != "" {
		return l.cal.InstantOf(l.calendarEnd)
	}
	return l.endOf(l.window)
}

// nextWindowFrom returns when the first later window begins whose start is not before t. It ignores
// an announced leap.
func (l *Limit) nextWindowFrom(t budget.Instant) budget.Instant {
	if l.spec.Align == "" {
		return l.endOf(max(l.window, l.windowAt(t-1)))
	}
	from := l.cal.TimeAt(t - 1).Add(l.cal.Slowed()) // see alignedWindowStart
	return l.cal.InstantOf(l.zone.End(l.spec.Align, max(from, l.calendarEnd-1)))
}

// chargesExpireAt returns when the last of the limit's grants stops counting.
func (l *Limit) chargesExpireAt() budget.Instant {
	return max(l.windowEnd(), l.timedUntil).Add(l.retention())
}

// retainedWindows returns for how many windows the limit keeps a table after its last lease ends.
func (l *Limit) retainedWindows() int {
	if past := slowestSpec(l.spec, l.rateHistory).Past(); past >= 0 {
		return max(past, l.keyPastWindows(), l.rates.MinPast)
	}
	return maxPastWindows // it overflowed, after a change before version 7: see canChangeTo
}

// roll moves the limit into the window that contains t (R4). It returns the tables that are no
// longer active.
func (l *Limit) roll(t budget.Instant) (released []*table) {
	wasActive := l.activeTables()
	l.endWindow()
	w := l.windowAt(t)
	// The windows between the old one and w had no requests, and get nil tables.
	keep := l.retainedWindowsAt(w)
	carried := l.unfilledBuckets(w, keep)
	skipped := min(int64(w-l.window-1), int64(keep))
	l.past = append(make([]*table, skipped), l.tables()...)
	if len(l.past) > keep {
		clear(l.past[keep:]) // releases their memory
		l.past = l.past[:keep]
	}
	for len(l.past) > 0 && l.past[len(l.past)-1].len() == 0 {
		l.past = l.past[:len(l.past)-1]
	}
	l.accounts, l.writtenOff, l.window = carried, 0, w
	l.counters.expired += l.counters.timedOutstanding.Expire(l.endOf(w - 1))
	l.endDrop()
	if !l.Closed() {
		l.rates, l.closedUntil = l.ratesAfterOpening(), 0
	}
	cutoff := l.rateCutoff(keep)
	l.rateHistory = ratesAfter(l.rateHistory, cutoff)
	if l.networks != nil && l.networks.lastChange() <= cutoff {
		l.networks = nil
	}
	return l.deactivatedTables(wasActive)
}

// rateCutoff returns the instant up to which a limit that keeps some past windows needs no rates.
// Every remaining account was used after it, and a bucket without an account is full.
func (l *Limit) rateCutoff(keep int) budget.Instant {
	return l.cutoffWithParts(l.endOf(l.window - budget.Window(keep) - 1))
}

// deactivatedTables returns the tables in wasActive that are no longer active.
func (l *Limit) deactivatedTables(wasActive []*table) []*table {
	active := l.activeTables()
	return slices.DeleteFunc(wasActive, func(t *table) bool { return slices.Contains(active, t) })
}

// tables returns the table of the current window, followed by those of past windows.
func (l *Limit) tables() []*table {
	return append([]*table{l.accounts}, l.past...)
}

// activeTables returns the tables whose accounts affect decisions. If windows are independent, past
// tables do not: they only record how many holders there were.
func (l *Limit) activeTables() []*table {
	all := l.tables()
	if l.spec.Independent() {
		all = all[:1]
	}
	return slices.DeleteFunc(all, func(t *table) bool { return t == nil })
}

// activeAccounts returns the number of accounts in active tables.
func (l *Limit) activeAccounts() (n int) {
	if l.ownsTable() {
		return l.table.Len()
	}
	for _, t := range l.activeTables() {
		n += t.len()
	}
	return n
}
