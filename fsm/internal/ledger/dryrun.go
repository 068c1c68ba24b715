package ledger

import (
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/accounttable"
)

// DryRun changes accounts tentatively, so that Grantable shows what a return would make available.
// It emits no events. The zero value is ready to use, and the caller must call Rollback.
type DryRun struct {
	rows  []savedRow
	saved []savedAccount // before version 10
}

type savedRow struct {
	limit *Limit
	key   string
	prev  accounttable.Row
}

type savedAccount struct {
	// writable looks the account up again. A table's sums are right only if it sees every write.
	writable func() *budget.Account
	prev     budget.Account
}

// Return refunds all of a returnable lease to key's account.
func (d *DryRun) Return(l *Limit, key string, holder Holder, ls Lease) {
	switch {
	case l.table != nil:
		d.saveRow(l, key)
		l.refundLease(key, holder, "", ls, ls.Amount)
		return
	case l.mayBeCancelled(key, ls.ID):
		return
	case l.retirement == nil && (ls.Timed() || l.spec.Refills()):
		// Advance the account before it is saved, because advancing it updates the counters.
		d.save(func() *budget.Account { return l.timedAccount(key, l.now()) })
	case l.retirement == nil:
		d.save(func() *budget.Account { return l.accountInWindow(ls.Window, key) })
	default:
		d.save(func() *budget.Account { return l.latestAccount(key) })
		d.save(func() *budget.Account { return l.retirement.total })
		for _, succ := range l.advanceSuccessors(key) {
			d.save(func() *budget.Account { return succ.limit.accounts.writable(key) })
		}
	}
	// The refund may expire timed charges of a saved account. The rollback restores them, so the
	// counters must not record them as dropped.
	dropped := l.counters.dropped
	l.refund(key, holder, ls, ls.Amount)
	l.counters.dropped = dropped
}

// RepayDebt charges the debt of key's account, up to the available credits. CountHolder has created
// the account. Rollback also reverts a later Divide on it.
func (d *DryRun) RepayDebt(l *Limit, key string) {
	if l.table != nil { // a return has repaid it
		d.saveRow(l, key)
		return
	}
	d.save(func() *budget.Account { return l.accounts.writable(key) })
	account := l.accounts.writable(key)
	account.Charge(l.ForKey(key), l.externalCharges(account, key, l.now()), // does nothing with 0
		min(l.debts[key].N+l.overspendOf(l.debts[key]), l.remaining(account, key, l.now())))
}

// Rollback restores every account to its state before the dry run.
func (d *DryRun) Rollback() {
	for i := len(d.rows) - 1; i >= 0; i-- {
		d.rows[i].prev.CopyTo(d.rows[i].limit.existing(d.rows[i].key))
	}
	for _, saved := range slices.Backward(d.saved) {
		*saved.writable() = saved.prev
	}
}

// save copies the account that writable returns, if there is one.
func (d *DryRun) save(writable func() *budget.Account) {
	if a := writable(); a != nil {
		prev := *a
		prev.Out, prev.Timed, prev.Tenants = slices.Clone(a.Out), a.Timed.Clone(), a.Tenants.Clone()
		d.saved = append(d.saved, savedAccount{writable, prev})
	}
}

// saveRow copies key's account, if it has one.
func (d *DryRun) saveRow(l *Limit, key string) {
	if r := l.existing(key); r != nil {
		d.rows = append(d.rows, savedRow{limit: l, key: key})
		r.CopyTo(&d.rows[len(d.rows)-1].prev)
	}
}
