package ledger

import (
	"fmt"
	"iter"

	"github.com/leased-io/leased/budget"
)

// CheckDirect verifies that each account is charged at least its returnable direct charges and
// leases together, so that no refund takes the credits of another grant. Charges yields the key and
// the lease of each stored direct charge. It assumes that Books and TimedBooks hold.
func (ld *Ledger) CheckDirect(
	charges iter.Seq2[string, Lease], leases iter.Seq2[Holder, Lease],
) error {
	returnable := map[chargeKey]budget.Credits{} // until is 0 for the current window
	for key, ls := range charges {
		if ls.ID < 1 || ls.ID > *ld.lastLease || ls.Limit > *ld.lastLimit || ls.Until != 0 {
			return fmt.Errorf("key %q has the direct charge %+v", key, ls)
		}
		if ld.Refundable(key, ls) && ld.limits[ls.Limit].table == nil {
			returnable[ld.limits[ls.Limit].chargeKeyOf(key, ls)] += ls.Amount
		}
	}
	if len(returnable) == 0 {
		return nil
	}
	for c, n := range returnable {
		a := ld.limits[c.limit].accounts.get(c.key)
		if c.until == 0 && (a == nil || len(a.Out) == 0 || a.Out[0].N < n) {
			return fmt.Errorf("limit %d key %q: %d direct credits are not settled: %+v",
				c.limit, c.key, n, a)
		}
	}
	for holder, ls := range leases {
		if l := ld.limits[ls.Limit]; ld.Returnable(ls) && (ls.Timed() || ls.Window == l.window) {
			key, _ := holder.KeyFor(l) // Books reports the error
			if c := l.chargeKeyOf(key, ls); returnable[c] > 0 {
				returnable[c] += ls.Amount + ls.Unreturned
			}
		}
	}
	for c, n := range returnable {
		a, _ := ld.limits[c.limit].findAccount(c.key)
		if a == nil || c.until == 0 && a.Used < n || c.until > 0 && a.Timed.At(c.until) < n {
			return fmt.Errorf("limit %d key %q: %d credits until %d may be refunded, and it is charged %+v",
				c.limit, c.key, n, c.until, a)
		}
	}
	return nil
}
