package lease

import "github.com/leased-io/leased/budget"

// resize follows a change of the limit's bound, after inherit. old is the limit before.
//
// The balance keeps the usage so far, so it is negative if that exceeds the new bound. Credits that
// were leased under a higher bound are given back, since the account may have used up the new one.
// So are all credits if returnAll is set. Slots stay until they are released.
func (l *limitState) resize(old *limitState, returnAll bool, rec *recorder) {
	l.balance = old.balance
	growth := l.bound() - old.bound()
	if (growth < 0 || returnAll) && !l.concurrent {
		l.returnAll(rec)
	}
	l.balance.left = min(max(-budget.MaxAmount, l.balance.left+growth), budget.MaxAmount)
}

// returnAll gives up what the leases have left, for the next request to return.
func (l *limitState) returnAll(rec *recorder) {
	for i := range l.leases {
		l.returnLate(&l.leases[i], rec)
	}
	l.endSpent(rec)
	l.refunded = min(l.refunded, l.live)
}
