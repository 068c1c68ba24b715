package unreplicated

import (
	"cmp"
	"slices"

	"github.com/leased-io/leased/core/budget"
)

// A late report has credits that the leader counted as spent: refunds, or the grant of a caller
// that timed out. Earlier denials could not recall them, so the leader checks those denials again.
// The holder's return then notifies the denied sessions.

// recheckDenials follows a late report for an account. Each check scans all holders, so only two
// needs of each kind of ask are checked: the smallest is the likeliest to fit a window, and the
// largest gains the most time on a token bucket.
func (tx *Tx) recheckDenials(account AccountID) {
	byNeed := func(a, b registration) int {
		return cmp.Or(cmp.Compare(a.need, b.need), cmp.Compare(a.session, b.session))
	}
	for _, forStandby := range [...]bool{false, true} {
		if denials := tx.currentDenials(account, forStandby); len(denials) > 0 {
			tx.recheck(account, slices.MinFunc(denials, byNeed))
			tx.recheck(account, slices.MaxFunc(denials, byNeed))
		}
	}
}

// currentDenials returns the denials of standby asks, or all others, whose retry time is still
// running and whose need the account lacks.
func (tx *Tx) currentDenials(account AccountID, forStandby bool) (current []registration) {
	left := max(0, tx.view.Left(account, tx.now))
	for _, denials := range [...]*registry{&tx.list.denied, &tx.list.directDenials} {
		for _, r := range denials.byAccount[account] {
			if r.forStandby == forStandby && r.need > left && tx.now < r.until && !r.isClosed() {
				current = append(current, r)
			}
		}
	}
	return current
}

// recheckIfOvertaken rechecks a denial that was just sent, if a late report may have arrived since
// the leader decided it.
func (tx *Tx) recheckIfOvertaken(account AccountID, denial registration) {
	if !tx.list.leading || denial.need == 0 {
		return
	}
	for id, r := range tx.list.lateReports.byAccount[account] {
		if tx.now < r.until {
			tx.recheck(account, denial)
			return
		}
		tx.list.lateReports.remove(account, id)
	}
}

// recheck recalls unspent credits if that ends a denial early.
func (tx *Tx) recheck(account AccountID, denial registration) {
	tx.recallFor(Shortfall{Session: denial.session, Account: account, Need: denial.need,
		RetryAfter: budget.MaxWait, Standby: denial.forStandby, answered: true})
}
