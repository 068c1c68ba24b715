package fsm

import (
	"fmt"
	"math"

	"github.com/leased-io/leased/core/budget"
)

// The invariants in this file are about credits: what was granted, leased and returned.

// maxMemory bounds for how long anything counts. Buckets are remembered for longest, and their
// windows are at most a quarter of MaxPer.
const maxMemory = (maxPast/4 + 1) * budget.MaxPer

// noOverGrant: no account was charged more than the largest limit that was in force, over all the
// windows that a sliding limit adds up at the end of one of them (TLA+: Safe, InBudget), and no
// bucket holds more than its burst (Whole).
func noOverGrant(s *State) error {
	for _, l := range s.limits {
		burst := slowest(l.Limit, l.paces).Burst
		for i, window := range l.tables() {
			for key, a := range window.all() {
				sum, peak := a.Used, a.Peak
				for j := i + 1; j < len(l.past)+1 && j <= i+l.TrailingWindows(); j++ {
					if older := l.past[j-1].get(key); older != nil {
						used := older.Used
						if j == i+l.TrailingWindows() {
							used = older.UsedSince(budget.Ticks - 1)
						}
						sum, peak = sum+used, max(peak, older.Peak)
					}
				}
				now := budget.Account{}
				if l.Refills() && l.gone == nil {
					now = l.present(key, s.t)
				}
				if a.Used < 0 || sum > peak || a.Peak > budget.MaxAmount || a.Tokens < 0 ||
					!l.Refills() && a.Tokens > 0 ||
					now.Tokens > 0 &&
						now.Tokens+now.Charged() > max(burst, l.keyBurst(key, now))+l.credited(key, s.t) {
					return fmt.Errorf("limit %d key %q %d windows ago: %+v, %d in all of %d",
						l.serial, key, i, *a, sum, peak)
				}
			}
		}
	}
	return nil
}

// accountOf names an account of a current window.
type accountOf struct {
	limit uint64
	key   string
}

// leasedUntil names the slots of an account that are leased until an instant.
type leasedUntil struct {
	accountOf
	until budget.Instant
}

// books: what is charged to a limit's window is either returnable by a session or written off. No
// account is charged less than what may be returned to it, or is known to be spent.
func books(s *State) error {
	returnable := map[accountOf]budget.Credits{}
	slots := map[leasedUntil]budget.Credits{}
	for ss := range s.holders() {
		for _, h := range ss.Leases {
			if h.timed() {
				continue // see timedBooks
			}
			if h.Amount < 1 || h.Amount > budget.MaxAmount {
				return fmt.Errorf("session %d holds %+v", ss.ID, h)
			}
			if !s.returnable(h) {
				continue
			}
			key, err := ss.keyIn(s.keysOf(s.limits[h.Limit]))
			if err != nil {
				return fmt.Errorf("session %d holds %+v: %w", ss.ID, h, err)
			}
			if l := s.limits[h.Limit]; !s.spendable(h) {
				a := l.past[l.window-h.Window-1].get(key)
				if a == nil || a.UsedSince(budget.Ticks-1) < h.Amount {
					return fmt.Errorf("session %d holds %+v, which key %q is not charged: %+v",
						ss.ID, h, key, a)
				}
				continue
			}
			if found, _ := s.limits[h.Limit].find(key); found == nil {
				return fmt.Errorf("session %d holds %+v, and key %q has no account", ss.ID, h, key)
			}
			returnable[accountOf{h.Limit, key}] += h.Amount
			if h.Until > 0 {
				slots[leasedUntil{accountOf{h.Limit, key}, h.Until}] += h.Amount
			}
		}
	}
	for _, l := range s.limits {
		if l.Concurrent() {
			if err := slotBooks(l, slots); err != nil {
				return err
			}
			continue
		}
		if l.gone != nil && l.gone.until <= s.t {
			continue // what sessions held of it then is forgotten
		}
		rest := l.writtenOff
		for key, a := range l.accounts.all() {
			spent, known := a.Used-returnable[accountOf{l.serial, key}], a.Used-a.UsedSince(budget.Ticks-1)
			if spent < known {
				return fmt.Errorf("limit %d key %q: used %d, of which %d may be returned and %d are spent",
					l.serial, key, a.Used, returnable[accountOf{l.serial, key}], known)
			}
			rest -= spent
		}
		if rest != 0 || l.writtenOff < 0 {
			return fmt.Errorf("limit %d: forgotten is %d, off by %d", l.serial, l.writtenOff, rest)
		}
	}
	return nil
}

// slotBooks: the used slots of an account are those that are leased, and they are listed by the end
// of their leases. Sessions hold some of them. Nobody holds the slots of a session that was closed,
// or the part of a lease that a return left out, but they are in use until their leases end.
func slotBooks(l *limit, held map[leasedUntil]budget.Credits) error {
	for _, window := range l.tables() {
		for key, a := range window.all() {
			sum, before := budget.Credits(0), budget.Instant(-1)
			for _, o := range a.Out {
				if o.Until <= before || o.N < 1 || o.Until > l.Until(a.At) ||
					held[leasedUntil{accountOf{l.serial, key}, o.Until}] > o.N {
					return fmt.Errorf("limit %d key %q: %+v of %v", l.serial, key, o, a.Out)
				}
				before, sum = o.Until, sum+o.N
			}
			if sum != a.Used || l.writtenOff != 0 {
				return fmt.Errorf("limit %d key %q: %d are used, and %d out", l.serial, key, a.Used, sum)
			}
		}
	}
	return nil
}

// tenantsWhole: the tenants of an account have no more than what is used of it, and there are not
// too many.
func tenantsWhole(s *State) error {
	for _, p := range s.budgets {
		for _, l := range p.states {
			if l.sharing != p.Sharing {
				return fmt.Errorf("limit %d is shared by %+v, and budget %q by %+v",
					l.serial, l.sharing, p.Name, p.Sharing)
			}
			for _, window := range l.tables() {
				for key, a := range window.all() {
					if a.Tenants == nil {
						continue
					}
					granted := a.Used
					if l.timedUntil > 0 { // their timed leases may have expired, or moved on
						granted = math.MaxInt64
					}
					if err := a.Tenants.Check(granted); err != nil {
						return fmt.Errorf("limit %d key %q: %w", l.serial, key, err)
					}
				}
			}
		}
	}
	return nil
}

// startsEmpty: a limit that is empty has granted nothing, and will not be empty for too long.
func startsEmpty(s *State) error {
	for _, l := range s.limits {
		if l.emptyUntil == 0 {
			continue
		}
		if l.emptyUntil < 0 || !l.empty() || l.emptyUntil.Sub(s.t) > maxMemory {
			return fmt.Errorf("limit %d is empty until %d at T %d", l.serial, l.emptyUntil, s.t)
		}
		for key, a := range l.accounts.all() {
			if a.Charged() != 0 && (s.origin == nil || !s.origin.Staged) { // or it has a backup's usage
				return fmt.Errorf("limit %d key %q is used, and empty: %+v", l.serial, key, *a)
			}
		}
	}
	return nil
}
