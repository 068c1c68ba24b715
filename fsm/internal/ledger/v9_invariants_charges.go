package ledger

import (
	"fmt"
	"iter"
	"math"
	"slices"

	"github.com/leased-io/leased/budget"
)

// checkNoOverGrant verifies that no account was charged more than the largest amount that applied
// to it, summed over all windows of a sliding limit (TLA+: Safe, InBudget), and that no token
// bucket holds more than its burst (Whole).
func (ld *Ledger) checkNoOverGrant() error {
	for _, l := range ld.limits {
		burst := slowestSpec(l.spec, l.rateHistory).Burst
		for i, tbl := range l.tables() {
			for key, a := range tbl.all() {
				sum, peak := a.Used, a.Peak
				for j := i + 1; j < len(l.past)+1 && j <= i+l.spec.TrailingWindows(); j++ {
					if older := l.past[j-1].get(key); older != nil {
						used := older.Used
						if j == i+l.spec.TrailingWindows() {
							used = older.UsedSince(budget.Ticks - 1)
						}
						sum, peak = sum+used, max(peak, older.Peak)
					}
				}
				cur := budget.Account{}
				if l.spec.Refills() && l.retirement == nil {
					cur = l.accountAt(key, ld.now)
				}
				if cur.Size != nil && a.At == ld.now { // tokens are capped once time has passed
					cur.Tokens -= cur.Size.Excess
				}
				if a.Used < 0 || sum > peak || a.Peak > budget.MaxAmount || a.Tokens < 0 ||
					!l.spec.Refills() && a.Tokens > 0 ||
					cur.Tokens > 0 &&
						cur.Tokens+cur.Charged() > max(burst, l.keyBurst(key, cur))+l.offsetAmount(key, ld.now) {
					return fmt.Errorf("limit %d key %q %d windows ago: %+v, %d in all of %d",
						l.serial, key, i, *a, sum, peak)
				}
			}
		}
	}
	return nil
}

// keyBurst returns the largest burst that key's plan or override allows for its account a. An
// account is limited to a lowered burst only once time has passed.
func (l *Limit) keyBurst(key string, a budget.Account) budget.Credits {
	if l.rates.Fill == 0 {
		return 0
	}
	return max(a.Peak, slowestSpec(l.ForKey(key), l.keyRateHistory(key)).Burst)
}

// chargeKey identifies the credits or slots of an account that are leased until an instant.
type chargeKey struct {
	accountID
	until budget.Instant
}

// chargeKeyOf returns where key's account keeps the charge of a lease. The instant is 0 unless the
// lease is timed.
func (l *Limit) chargeKeyOf(key string, ls Lease) chargeKey {
	c := chargeKey{accountID{l.serial, key}, ls.Expires}
	if a, _ := l.findAccount(key); a != nil {
		c.until = a.Timed.Round(ls.Expires)
	}
	return c
}

// checkCharges verifies that every charge of a limit's window is either returnable or written off,
// and that no account is charged less than what is returnable or known to be spent.
func (ld *Ledger) checkCharges(leases iter.Seq2[Holder, Lease]) error {
	returnable := map[accountID]budget.Credits{}
	slots := map[chargeKey]budget.Credits{}
	for holder, ls := range leases {
		if ls.Timed() {
			continue // see checkTimedLeases
		}
		id := holder.SessionID()
		if ls.Amount < 1 || ls.Amount > budget.MaxAmount {
			return fmt.Errorf("session %d holds %+v", id, ls)
		}
		if !ld.Returnable(ls) || ld.limits[ls.Limit].table != nil {
			continue
		}
		l := ld.limits[ls.Limit]
		key, err := holder.KeyFor(l)
		if err != nil {
			return fmt.Errorf("session %d holds %+v: %w", id, ls, err)
		}
		if !ld.Spendable(ls) {
			a := l.past[l.window-ls.Window-1].get(key)
			if a == nil || a.UsedSince(budget.Ticks-1) < ls.Amount {
				return fmt.Errorf("session %d holds %+v, which key %q is not charged: %+v", id, ls, key, a)
			}
			continue
		}
		if found, _ := l.findAccount(key); found == nil {
			return fmt.Errorf("session %d holds %+v, and key %q has no account", id, ls, key)
		}
		returnable[accountID{ls.Limit, key}] += ls.Amount
		if ls.Until > 0 {
			slots[chargeKey{accountID{ls.Limit, key}, ls.Until}] += ls.Amount
		}
	}
	for _, l := range ld.limits {
		var err error
		if l.spec.Concurrent() {
			err = checkSlots(l, slots)
		} else if l.retirement == nil || l.retirement.leaseExpiry > ld.now {
			// Once its last lease has expired, the holders of a retired limit discard their leases.
			err = checkWindow(l, returnable)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkWindow verifies the charges of a limit's current window against the returnable leases.
func checkWindow(l *Limit, returnable map[accountID]budget.Credits) error {
	diff := l.writtenOff
	for key, a := range l.accounts.all() {
		held := returnable[accountID{l.serial, key}]
		spent, known := a.Used-held, a.Used-a.UsedSince(budget.Ticks-1)
		if spent < known {
			return fmt.Errorf("limit %d key %q: used %d, of which %d may be returned and %d are spent",
				l.serial, key, a.Used, held, known)
		}
		diff -= spent
	}
	if diff != 0 || l.writtenOff < 0 {
		return fmt.Errorf("limit %d: %d credits are written off, a difference of %d", l.serial,
			l.writtenOff, diff)
	}
	return nil
}

// checkSlots verifies that the used slots of each account are its leased slots, listed by the end
// of their leases. Holders may have fewer: the slots of a closed session, and those omitted from a
// return, stay in use until their leases end.
func checkSlots(l *Limit, held map[chargeKey]budget.Credits) error {
	for _, tbl := range l.tables() {
		for key, a := range tbl.all() {
			sum, prev := budget.Credits(0), budget.Instant(-1)
			for _, out := range a.Out {
				if out.Until <= prev || out.N < 1 || out.Until > l.leaseExpiry(a.At) ||
					held[chargeKey{accountID{l.serial, key}, out.Until}] > out.N {
					return fmt.Errorf("limit %d key %q: %+v of %v", l.serial, key, out, a.Out)
				}
				prev, sum = out.Until, sum+out.N
			}
			if sum != a.Used || l.writtenOff != 0 {
				return fmt.Errorf("limit %d key %q: %d are used, and %d out", l.serial, key, a.Used, sum)
			}
		}
	}
	return nil
}

// checkTenants verifies that the tenants of each account are bounded, and were granted no more than
// the account is charged.
func (ld *Ledger) checkTenants() error {
	for _, l := range ld.limits {
		if l.retirement != nil {
			continue
		}
		for _, tbl := range l.tables() {
			for key, a := range tbl.all() {
				if a.Tenants == nil {
					continue
				}
				granted := a.Used
				if l.timedUntil > 0 { // their timed leases may have expired or moved
					granted = math.MaxInt64
				}
				if err := a.Tenants.Check(granted); err != nil {
					return fmt.Errorf("limit %d key %q: %w", l.serial, key, err)
				}
			}
		}
	}
	return nil
}

// checkTimedCharges verifies that timed charges are well formed and in the latest account of their
// key, that their table and limit cover their expiry, and that all charges together are within the
// largest amount that ever applied (TLA+: InBudget).
func (ld *Ledger) checkTimedCharges() error {
	for _, l := range ld.limits {
		inherited := l.spec.Concurrent() && l.timedUntil <= l.inheritedUntil // see Grant
		if l.timedUntil != 0 && !inherited && (!l.spec.Timed() || !ld.rules.TimedLeases ||
			l.timedUntil < 0 || l.windowAt(l.timedUntil-1)-l.window > budget.MaxTimedWindows) {
			return fmt.Errorf("limit %d in window %d has timed leases until %d",
				l.serial, l.window, l.timedUntil)
		}
		for i, tbl := range l.tables() {
			if tbl.len() > 0 && (tbl.timedUntil < 0 || tbl.timedUntil > l.timedUntil ||
				tbl.timedUntil > 0 &&
					l.windowAt(tbl.timedUntil-1)-l.window+budget.Window(i) > budget.MaxTimedWindows) {
				return fmt.Errorf("limit %d has timed leases until %d, and %d windows ago until %d",
					l.serial, l.timedUntil, i, tbl.timedUntil)
			}
			for key, a := range tbl.all() {
				if err := l.checkTimedAccount(key, a, i, tbl.timedUntil); err != nil {
					return fmt.Errorf("limit %d key %q %d windows ago: %w", l.serial, key, i, err)
				}
			}
		}
	}
	return nil
}

// checkTimedAccount checks the timed charges of an account of some age, which end by until.
func (l *Limit) checkTimedAccount(
	key string, a *budget.Account, age int, until budget.Instant,
) error {
	sum, prev := budget.Credits(0), max(0, a.At)
	if err := l.checkCompacted(a.Timed, until); err != nil {
		return err
	}
	if l.spec.FirstHit {
		if prev = 0; a.Used != 0 || a.At < 0 || a.At > until {
			return fmt.Errorf("%d credits are not timed, or the window ends at %d, after %d",
				a.Used, a.At, until)
		}
	}
	for _, out := range a.Timed.Unpacked() {
		if out.Until <= prev || out.Until > until || out.N < 1 || out.N > budget.MaxAmount-sum {
			return fmt.Errorf("%+v is charged after %d, and none may be after %d", out, prev, until)
		}
		sum, prev = sum+out.N, out.Until
	}
	if sum != a.Timed.Sum {
		return fmt.Errorf("timed charges add up to %d, and their sum is %d", sum, a.Timed.Sum)
	}
	if sum == 0 {
		return nil
	}
	if found, foundAge := l.findAccount(key); found == nil || foundAge != age {
		return fmt.Errorf("a later account hides the timed charges %+v", a.Timed)
	}
	if l.spec.Refills() || l.retirement != nil {
		return nil // checkNoOverGrant checks buckets
	}
	cur, peak := l.accountAt(key, l.now()), budget.Credits(0)
	for _, tbl := range l.tables() {
		if older := tbl.get(key); older != nil {
			peak = max(peak, older.Peak)
		}
	}
	if total := cur.Charged() + l.trailingCharges(key, l.now()); total > peak {
		return fmt.Errorf("%d credits count, of at most %d", total, peak)
	}
	return nil
}

// checkTimedLeases verifies that what holders may return or settle of timed leases is charged until
// their expiry, and that the limits' counters agree.
func (ld *Ledger) checkTimedLeases(leases iter.Seq2[Holder, Lease]) error {
	held := map[chargeKey]budget.Credits{}
	for holder, ls := range leases {
		if ls.Expires == 0 && ls.Granted == 0 && ls.Unreturned == 0 {
			continue
		}
		id, l := holder.SessionID(), ld.limits[ls.Limit]
		if ls.Granted < 0 || ls.Granted >= ls.Expires || ls.Until != 0 || ls.Amount+ls.Unreturned < 1 ||
			min(ls.Amount, ls.Unreturned) < 0 || max(ls.Amount, ls.Unreturned) > budget.MaxAmount ||
			l != nil && ls.Expires > l.timedUntil {
			return fmt.Errorf("session %d holds %+v", id, ls)
		}
		if !ld.Returnable(ls) || l.table != nil {
			continue
		}
		key, err := holder.KeyFor(l)
		if err != nil {
			return fmt.Errorf("session %d holds %+v: %w", id, ls, err)
		}
		charge := l.chargeKeyOf(key, ls)
		held[charge] += ls.Amount + ls.Unreturned
		if a, _ := l.findAccount(key); a == nil || a.Timed.At(charge.until) < held[charge] {
			return fmt.Errorf("session %d holds %+v, which key %q is not charged: %+v", id, ls, key, a)
		}
	}
	outstanding := ld.sumTimedLeases(leases)
	for _, l := range ld.limits {
		if l.table == nil && !slices.Equal(l.counters.timedOutstanding.List, outstanding[l].List) {
			return fmt.Errorf("limit %d counts %+v as out, and sessions hold %+v",
				l.serial, l.counters.timedOutstanding, outstanding[l])
		}
	}
	return nil
}
