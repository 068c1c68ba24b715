package unreplicated

import (
	"cmp"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// A late report has credits that the leader counted as spent: refunds, or the grant of a caller
// that timed out. Earlier denials could not recall them, so the leader checks those denials again.
// The holder's return then notifies the denied sessions.

// recheckDenials follows the late reports for an account. Each check scans all holders, so
// only two needs of each kind of ask are checked: the smallest is the likeliest to fit, and the
// largest is the likeliest to be worth a recall.
func (tx *Tx) recheckDenials(account AccountID, holders []lease.SessionID) {
	var blocking, standby needRange
	left := max(0, tx.view.Left(account, tx.now))
	for _, denials := range [...]*registry{&tx.list.denied, &tx.list.directDenials} {
		for id, r := range denials.byAccount[account] {
			switch {
			case r.isClosed() || !denials.valid(tx.view, account, r):
				denials.remove(account, id)
			case len(holders) == 1 && id == holders[0]: // a session does not recall its own credits
			case r.need <= left || tx.now >= r.until: // the denial has ended, or has another cause
			case r.forStandby:
				standby.add(r)
			default:
				blocking.add(r)
			}
		}
	}
	for _, needs := range [...]*needRange{&blocking, &standby} {
		if needs.largest.need > 0 {
			tx.recheck(account, needs.smallest)
			tx.recheck(account, needs.largest)
		}
	}
}

// needRange has the denials with the smallest and the largest need. Session IDs break ties.
type needRange struct{ smallest, largest registration }

func (n *needRange) add(r registration) {
	compareTo := func(o registration) int {
		return cmp.Or(cmp.Compare(r.need, o.need), cmp.Compare(r.session, o.session))
	}
	if n.smallest.need == 0 || compareTo(n.smallest) < 0 {
		n.smallest = r
	}
	if compareTo(n.largest) > 0 {
		n.largest = r
	}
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
