package ledger

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/cow"
	"github.com/leased-io/leased/lease"
)

// A debt is charged only when its account is used. With Rules.DebtExpiry, the debt of an idle
// account expires once the credits that the account left unused would have paid it.

// debtExpiry returns when a debt that is incurred now no longer affects an idle account. A debt is
// at most the limit's amount, so a fixed window repays it in the next window. A sliding limit or a
// bucket pays within one Memory, and takes another to recover from the payment.
func (l *Limit) debtExpiry() budget.Instant {
	if l.spec.Align != "" {
		return l.cal.InstantOf(l.zone.End(l.spec.Align, l.calendarEnd))
	}
	return max(l.windowEnd(), l.timedUntil).Add(l.spec.Span() + 2*l.retention())
}

// debtExpired reports whether a debt has expired at t, which is in the limit's window.
func (l *Limit) debtExpired(d debt, t budget.Instant) bool {
	return d.Expires > 0 && d.Expires <= t && l.overspendOf(d) == 0
}

// startDebtExpiry gives the debts from before version 7 the expiry of a new one. It runs once, and
// there are at most MaxLegacyDebts of them.
func (ld *Ledger) startDebtExpiry() {
	for _, l := range ld.limits { // in any order, since the timers are totally ordered
		for key, d := range l.debts {
			d.Expires = l.debtExpiry()
			l.setDebt(key, d)
			ld.debtTimers.set(l, key, d)
		}
	}
}

// expireDebts removes at most batch expired debts. RepayDebt does not charge those that remain.
// Debts with overspend are left to RepayOverspend.
func (ld *Ledger) expireDebts(batch int) {
	for range batch {
		due := ld.debtTimers.byExpiry
		if len(due) == 0 || due[0].expires > ld.now {
			return
		}
		l, key := due[0].limit, due[0].key
		if d := l.debts[key]; l.debtExpired(d, ld.now) {
			l.endDebt(key)
		} else {
			l.storeOverspend(key, d, d.Overspend)
			ld.dueOverspend = append(ld.dueOverspend, accountID{l.serial, key})
		}
	}
}

// debtTimers orders the debts by their expiry. It is derived from the debts, and is not part of
// snapshots.
type debtTimers struct {
	byExpiry  cow.Heap[*debtTimer]
	bySession map[lease.SessionID]*debtTimer
	// list is for backups, which read it in pages. Only a removal moves a timer, the last one.
	list []*debtTimer
}

type debtTimer struct {
	limit     *Limit
	key       string
	session   lease.SessionID
	expires   budget.Instant
	heapIndex int
	listIndex int
}

// Before orders timers by expiry, and then by age.
func (t *debtTimer) Before(u *debtTimer) bool {
	return cmp.Or(cmp.Compare(t.expires, u.expires), cmp.Compare(t.session, u.session)) < 0
}

// SetHeapIndex implements cow.HeapItem.
func (t *debtTimer) SetHeapIndex(i int) { t.heapIndex = i }

// set starts or moves the timer of a debt. A debt from before version 7 gets none.
func (dt *debtTimers) set(l *Limit, key string, d debt) {
	if d.Expires == 0 {
		dt.stop(d.Session)
		return
	}
	if t := dt.bySession[d.Session]; t != nil {
		t.limit, t.key, t.expires = l, key, d.Expires
		dt.byExpiry.Fix(t.heapIndex)
		return
	}
	if dt.bySession == nil {
		dt.bySession = map[lease.SessionID]*debtTimer{}
	}
	t := &debtTimer{limit: l, key: key, session: d.Session, expires: d.Expires,
		listIndex: len(dt.list)}
	dt.bySession[d.Session], dt.list = t, append(dt.list, t)
	dt.byExpiry.Push(t)
}

// stop removes the timer of a debt, if it has one.
func (dt *debtTimers) stop(session lease.SessionID) {
	if t := dt.bySession[session]; t != nil {
		dt.byExpiry.Remove(t.heapIndex)
		delete(dt.bySession, session)
		last := dt.list[len(dt.list)-1]
		dt.list[t.listIndex], last.listIndex = last, t.listIndex
		dt.list = slices.Delete(dt.list, len(dt.list)-1, len(dt.list))
	}
}

// checkDebts verifies that every debt is in range and counted.
func (ld *Ledger) checkDebts(lastSession lease.SessionID) error {
	n := 0
	for _, l := range ld.limits {
		n += len(l.debts)
		for key, d := range l.debts {
			if d.isZero() || min(d.N, d.Overspend) < 0 || max(d.N, d.Overspend) > budget.MaxAmount ||
				d.Window > l.window || d.Session > lastSession || l.retirement != nil {
				return fmt.Errorf("limit %d key %q owes %+v", l.serial, key, d)
			}
		}
	}
	if n != ld.debtCount {
		return fmt.Errorf("%d accounts have a debt, and %d are counted", n, ld.debtCount)
	}
	return nil
}

// checkDebtTimers verifies that every debt has an expiry and a timer with Rules.DebtExpiry, and
// that no debt has either without that rule.
func (ld *Ledger) checkDebtTimers() error {
	timed := 0
	for _, l := range ld.limits {
		for key, d := range l.debts {
			if !ld.rules.DebtExpiry && d.Expires == 0 {
				continue
			}
			t := ld.debtTimers.bySession[d.Session]
			if !ld.rules.DebtExpiry || d.Expires <= 0 || d.Expires.Sub(ld.now) > MaxMemory ||
				t == nil || t.limit != l || t.key != key || t.expires != d.Expires {
				return fmt.Errorf("limit %d key %q owes %+v, with timer %+v", l.serial, key, d, t)
			}
			timed++
		}
	}
	if n := len(ld.debtTimers.byExpiry); n != timed || len(ld.debtTimers.bySession) != timed ||
		len(ld.debtTimers.list) != timed {
		return fmt.Errorf("%d debts expire, and there are %d timers", timed, n)
	}
	return nil
}
