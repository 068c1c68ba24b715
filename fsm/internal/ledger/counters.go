package ledger

import (
	"fmt"
	"iter"
	"math/bits"

	"github.com/leased-io/leased/budget"
)

// Tally accounts for the credits of one limit since this replica started, or was restored from a
// snapshot. What was charged at that time counts as granted.
//
// It compares two independent counts: the amounts in grants and returns, and the charges of the
// accounts. So it detects credits that a holder has without a charge, and credits that were
// returned twice. It takes constant time, and is not replicated.
type Tally struct {
	// Granted and Returned are the amounts that holders were granted and have returned.
	Granted, Returned budget.Credits
	// Spent was settled or written off. Expired was neither when its leases ended, and may have been
	// spent. Out may still be spent or returned. All three are computed from the accounts.
	Spent, Expired, Out budget.Credits
}

// Unaccounted returns the difference between the two counts. It is 0 unless there is a bug.
func (t Tally) Unaccounted() budget.Credits {
	return t.Granted - t.Spent - t.Returned - t.Expired - t.Out
}

// counters holds the running totals from which a limit computes its Tally.
type counters struct {
	granted, returned budget.Credits
	// spent was settled or written off, and windowOutstanding is the returnable part of the leases
	// that end with the current window. Both are 0 before version 10.
	spent, windowOutstanding budget.Credits
	// expired sums what was outstanding at the end of each window, and dropped the charges that were
	// removed from the accounts because they no longer count.
	expired, dropped budget.Credits
	leaseSizes       *LeaseSizes // of the metric; nil before the first grant
	// timedOutstanding is the returnable part of timed leases. It counts as expired at the end of the
	// window in which it expires.
	timedOutstanding budget.Charges
}

// Tally returns the limit's Tally at t, for all keys together.
func (l *Limit) Tally(t budget.Instant) Tally { return l.viewAt(t).currentTally() }

// currentTally returns the limit's Tally. Slots are never spent. Those of an expired lease stay Out
// until their account is next used.
func (l *Limit) currentTally() Tally {
	t := Tally{Granted: l.counters.granted, Returned: l.counters.returned}
	if c := &l.counters; l.table != nil {
		t.Spent, t.Expired, t.Out = c.spent, c.expired, c.windowOutstanding+c.timedOutstanding.Sum
		return t
	}
	charged := l.totalCharged()
	if l.spec.Concurrent() {
		t.Expired, t.Out = l.counters.dropped, charged
		return t
	}
	t.Expired, t.Out = l.counters.expired, l.windowOutstanding()+l.counters.timedOutstanding.Sum
	t.Spent = charged + l.counters.dropped - t.Expired - t.Out
	return t
}

// Unaccounted returns the sum of the absolute values of Tally.Unaccounted over all limits,
// including retired ones.
func (ld *Ledger) Unaccounted() (sum budget.Credits) {
	for _, l := range ld.limits { // in any order
		sum += max(l.currentTally().Unaccounted(), -l.currentTally().Unaccounted())
	}
	return sum
}

// countOutstanding adds n to the returnable credits of a lease, or removes -n.
func (l *Limit) countOutstanding(ls Lease, n budget.Credits) {
	c, end := &l.counters, max(ls.Until, ls.Expires)
	if end > 0 {
		end = l.spec.RoundExpiry(end) // so that the list stays short
	}
	switch {
	case end == 0 && ls.Window == l.window:
		c.windowOutstanding += n
	case end == 0 || end <= l.windowStart():
		c.expired += n
	case n > 0:
		c.timedOutstanding.Add(end, n)
	case n < 0:
		c.timedOutstanding.Remove(end, -n)
	}
}

// countSpent counts n returnable credits of a lease as spent. Slots are never spent: they count as
// expired.
func (l *Limit) countSpent(ls Lease, n budget.Credits) {
	l.countOutstanding(ls, -n)
	if ls.Until > 0 {
		l.counters.expired += n
	} else {
		l.counters.spent += n
	}
}

// totalCharged returns the sum of the charges in all tables.
func (l *Limit) totalCharged() budget.Credits {
	sum := l.accounts.windowTotal() + l.accounts.timedTotal()
	for _, tbl := range l.past {
		sum += tbl.windowTotal() + tbl.timedTotal()
	}
	return sum
}

// windowOutstanding returns the returnable part of the leases that end with the current window.
func (l *Limit) windowOutstanding() budget.Credits {
	return l.accounts.windowTotal() - l.writtenOff
}

// sumTimedLeases returns the value of counters.timedOutstanding that the leases imply for each
// limit.
func (ld *Ledger) sumTimedLeases(leases iter.Seq2[Holder, Lease]) map[*Limit]budget.Charges {
	outstanding := map[*Limit]budget.Charges{}
	for _, ls := range leases { // in any order, since charges are sorted
		l := ld.limits[ls.Limit]
		if ls.Timed() && ls.Amount > 0 && l != nil && l.table == nil && l.spec.Timed() &&
			ls.Expires > l.windowStart() {
			charges := outstanding[l]
			charges.Add(ls.Expires, ls.Amount)
			outstanding[l] = charges
		}
	}
	return outstanding
}

// endWindow counts what is outstanding at the end of a window as expired, and calls beginDrop.
func (l *Limit) endWindow() {
	l.counters.expired += l.windowOutstanding() + l.counters.windowOutstanding
	l.counters.windowOutstanding = 0
	l.beginDrop()
}

// beginDrop and endDrop enclose the removal of accounts whose charges no longer count.
func (l *Limit) beginDrop() { l.counters.dropped += l.totalCharged() }

func (l *Limit) endDrop() { l.counters.dropped -= l.totalCharged() }

// LeaseSizes is a histogram of lease sizes. Element i of Leases counts the leases of up to 4^i
// credits, and the last one all larger leases.
type LeaseSizes struct {
	Leases  [12]uint64
	Credits uint64 // the sum of all sizes
}

// maxLeaseSizeMetrics bounds the metrics with their own LeaseSizes. The others share one under the
// empty name.
const maxLeaseSizeMetrics = 50

// recordGrant counts a new lease of amount credits, of which kept come from an earlier lease.
func (l *Limit) recordGrant(amount, kept budget.Credits) {
	l.counters.granted += amount - kept
	if l.counters.leaseSizes == nil {
		l.counters.leaseSizes = l.ledger.leaseSizesFor(l.spec.Metric)
	}
	sizes := l.counters.leaseSizes
	sizes.Leases[min((bits.Len64(uint64(amount-1))+1)/2, len(sizes.Leases)-1)]++
	sizes.Credits += uint64(amount)
}

func (ld *Ledger) leaseSizesFor(metric string) *LeaseSizes {
	if ld.leaseSizes[metric] == nil && len(ld.leaseSizes) >= maxLeaseSizeMetrics {
		metric = ""
	}
	if ld.leaseSizes[metric] == nil {
		ld.leaseSizes[metric] = &LeaseSizes{}
	}
	return ld.leaseSizes[metric]
}

// LeaseSizes returns the sizes of the leases that this replica has granted, by metric.
func (ld *Ledger) LeaseSizes() map[string]LeaseSizes {
	all := make(map[string]LeaseSizes, len(ld.leaseSizes))
	for metric, sizes := range ld.leaseSizes {
		all[metric] = *sizes
	}
	return all
}

// checkCounters verifies that every limit's Tally balances, and that the tables' running sums are
// right.
func (ld *Ledger) checkCounters() error {
	for _, l := range ld.limits {
		t := l.currentTally()
		if t.Unaccounted() != 0 || t.Out < 0 {
			return fmt.Errorf("limit %d: %d credits are not accounted for: %+v",
				l.serial, t.Unaccounted(), t)
		}
		for i, tbl := range l.tables() {
			var sum, timed budget.Credits
			for _, a := range tbl.all() {
				sum, timed = sum+a.Used, timed+a.Timed.Sum
			}
			if sum != tbl.windowTotal() || timed != tbl.timedTotal() {
				return fmt.Errorf("limit %d %d windows ago: accounts are charged %d+%d, and %d+%d in all",
					l.serial, i, sum, timed, tbl.windowTotal(), tbl.timedTotal())
			}
		}
	}
	return nil
}
