package ledger

import (
	"fmt"
	"sort"
	"strings"

	"github.com/leased-io/leased/budget"
)

// With Rules.CompactCharges, the size of an account does not grow with its traffic. An active limit
// compacts an account before it adds or moves a timed charge: see budget.Charges.Pack and Coarsen.
// A retired limit adds no charges, and leaves its accounts as they are.

// coarsenMargin: coarsening frees 1/coarsenMargin of the packed size, so that it is not repeated
// for every charge.
const coarsenMargin = 24

// compact packs and coarsens the timed charges of key's account as far as they exceed their bounds.
// What the account can grant now does not change. A token bucket must be advanced to the present.
func (l *Limit) compact(key string, a *budget.Account) {
	listed, size := l.ledger.compaction.Listed, l.ledger.compaction.PackedSize
	if len(a.Timed.List) < listed && len(a.Timed.Packed) <= size || !l.ledger.rules.CompactCharges {
		return
	}
	// Rounding must not revive a charge that no longer counts.
	l.counters.dropped += a.Timed.Expire(l.now().Add(-l.spec.CountsAfterExpiry()))
	if keep := l.keptUnpacked(a); len(a.Timed.List) >= keep+(listed+1)/2 {
		a.Timed.Pack(l.spec.RoundExpiry(1), keep)
	}
	if len(a.Timed.Packed) <= size {
		return
	}
	exact := a.Timed
	a.Timed = exact.Coarsen(size-size/coarsenMargin, l.ledger.compaction.GridSteps)
	if l.offsetOf(key) != nil {
		l.roundOffset(strings.Clone(key), exact, a.Timed.Rounding()) // key may be part of a batch
	}
}

// CompactBeforeSpent does the compaction that ApplySpent would do before it moves a charge of ls to
// until. A new rounding applies to the moved charge, so the trace must have it before the report.
func (l *Limit) CompactBeforeSpent(key string, ls Lease, until budget.Instant) {
	if l.table != nil || !ls.Timed() || until >= ls.Expires {
		return
	}
	if a := l.timedAccount(key, l.now()); a != nil {
		l.compact(key, a)
	}
}

// keptUnpacked returns how many of its latest charges an account does not pack. A change of a
// packed charge takes about as long as a whole request. So the few busiest accounts of a limit keep
// the charges of outstanding leases, and as many earlier ones, to which reports move them.
func (l *Limit) keptUnpacked(a *budget.Account) int {
	list, now, bounds := a.Timed.List, l.now(), l.ledger.compaction
	outstanding := len(list) - sort.Search(len(list), func(i int) bool { return list[i].Until > now })
	if outstanding > bounds.Listed/2 && bounds.BusiestShare > 0 &&
		a.Timed.Sum >= l.totalCharged()/budget.Credits(bounds.BusiestShare) {
		return 2 * outstanding
	}
	return bounds.Listed / 2
}

// roundOffset makes key's offset follow the charges that r has postponed. The parts of the offset
// that cancel other charges, such as those of window leases, stay.
func (l *Limit) roundOffset(key string, exact budget.Charges, r budget.Rounding) {
	o, memory := l.cloneOffset(key), l.spec.CountsAfterExpiry()
	for _, c := range exact.Unpacked() {
		from, to := c.Until.Add(memory), r.Round(c.Until).Add(memory)
		if from == to {
			continue
		}
		cancelled := min(c.N, o.Cancelled.At(from))
		moveCharge(&o.Cancelled, from, to, cancelled)
		moveCharge(&o.Uncancelled, from, to, min(c.N-cancelled, o.Uncancelled.At(from)))
	}
	l.storeOffset(o)
}

// HasRoundedCharges reports whether the charges of an account are rounded. It visits all accounts.
func (ld *Ledger) HasRoundedCharges() bool {
	for _, l := range ld.limits { // in any order
		for _, tbl := range l.tables() {
			for _, a := range tbl.all() {
				if a.Timed.Rounding().Until > 0 && l.retirement == nil {
					return true
				}
			}
		}
	}
	return false
}

// checkCompacted verifies the form of an account's packed charges, which end by until.
func (l *Limit) checkCompacted(c budget.Charges, until budget.Instant) error {
	switch {
	case c.Packed == "" && c.Base == 0:
		return nil
	case !l.ledger.rules.CompactCharges || !l.spec.Timed() || l.spec.Span() < budget.MinPer/2 ||
		c.Rounding().Until > until:
		return fmt.Errorf("charges are packed, and rounded by %+v; none may be after %d",
			c.Rounding(), until)
	}
	return c.Check(l.spec.RoundExpiry(1))
}
