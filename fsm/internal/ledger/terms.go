package ledger

import (
	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/account"
)

// Terms are what a trace states about an account at each grant.
type Terms struct {
	// Cap is the key's amount or, for a token bucket, the burst of the whole fleet.
	Cap budget.Credits
	// Rate is a token bucket's refill per period, and 0 for the other kinds.
	Rate budget.Credits
	// Gift is the extra credit by which Used may exceed Cap.
	Gift budget.Credits
	// Used is all that counts against the account, including open leases, less what credits have
	// cancelled. For a token bucket it is Cap less the tokens.
	Used budget.Credits
	// WindowEnd is the end of the key's window in a first-hit limit, and 0 for the other kinds.
	WindowEnd budget.Instant
}

// Terms returns the terms of key's account, which was just charged. It changes nothing, and is
// called only if a trace is recorded. The limit must not have retired.
func (l *Limit) Terms(key string) Terms {
	if l.table == nil {
		return l.termsV9(key)
	}
	row, ok := l.table.Find(key)
	if !ok { // a limit that leases no parts needs no account to say so
		return Terms{Cap: l.spec.Capacity()}
	}
	r := l.table.Writable(row) // it is open already
	t := Terms{Cap: r.Limit.Capacity()}
	switch r.Limit.Kind {
	case account.Bucket:
		t.Rate = r.Limit.Amount
	case account.FirstHit:
		t.WindowEnd = r.Window.End
	case account.Slots:
		return Terms{Cap: t.Cap, Used: r.Open.Sum}
	default:
	}
	t.Gift = r.Extra.Sum
	t.Used = max(0, t.Cap+t.Gift-r.Left()-r.Debt)
	return t
}
