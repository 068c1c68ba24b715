package unreplicated

import (
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
)

// A late report has credits that the leader counted as spent, for example those of a caller that
// timed out. Earlier denials could not recall them, so the leader checks those denials again. The
// holder's return then notifies the denied sessions.

// maxRechecked bounds the denials of each registry that one late report checks. One recall frees
// the credits for all of them.
const maxRechecked = 32

// recordLateReport rechecks the registered denials of an account, and those that are being sent.
func (tx *Tx) recordLateReport(account AccountID, holder lease.SessionID) {
	w := tx.list
	w.lateReports.add(tx.view, account, registration{session: holder, until: tx.now.Add(recallWait)})
	for _, denials := range [...]*registry{&w.denied, &w.directDenials} {
		checked := 0
		for _, r := range denials.byAccount[account] {
			if r.isClosed() || !denials.valid(tx.view, account, r) {
				denials.remove(account, r.session)
				continue
			}
			tx.recheck(account, r)
			if checked++; checked == maxRechecked {
				break
			}
		}
	}
}

// recheckIfOvertaken rechecks a denial that was just sent, if a late report may have arrived since
// the leader decided it.
func (tx *Tx) recheckIfOvertaken(account AccountID, denial registration) {
	for id, r := range tx.list.lateReports.byAccount[account] {
		if tx.now < r.until {
			tx.recheck(account, denial)
			return
		}
		tx.list.lateReports.remove(account, id)
	}
}

// recheck recalls unspent credits if that ends a denial early. A denied prefetch has no need.
func (tx *Tx) recheck(account AccountID, denial registration) {
	if denial.need > 0 {
		tx.recallFor(Shortfall{Session: denial.session, Account: account, Need: denial.need,
			RetryAfter: budget.MaxWait, Standby: denial.forStandby, answered: true})
	}
}
