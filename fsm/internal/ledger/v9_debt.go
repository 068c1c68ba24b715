package ledger

import (
	"maps"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// Usage that exceeds a reservation becomes a debt of the reserved accounts, capped at the limit's
// amount. A debt is repaid as soon as credits are available, before any grant. A limit that is
// replaced or removed forgives its debts, unless only its key template changes (passesDebtsTo).
// The debts of idle accounts expire. Money has other rules: see v9_overspend.go.

// debt is what one account owes.
type debt struct {
	N budget.Credits `cbor:"1,keyasint"`
	// Session identifies the debt, and Seq counts its repayments.
	Session lease.SessionID `cbor:"2,keyasint"`
	Seq     uint64          `cbor:"3,keyasint,omitempty"`
	// Expires is when the debt is dropped if it is still there. It is 0 before version 7. While
	// the debt has overspend, it is the time of the next repayment instead.
	Expires budget.Instant `cbor:"4,keyasint,omitempty"`
	// Overspend is owed in addition to N. For a fixed window it counts only in Window.
	Overspend budget.Credits `cbor:"5,keyasint,omitempty"`
	Window    budget.Window  `cbor:"6,keyasint,omitempty"`
	// Imported means that the overspend includes that of a backup.
	Imported bool `cbor:"7,keyasint,omitempty"`
}

func (d debt) isZero() bool { return d.N == 0 && d.Overspend == 0 }

// MaxLegacyDebts bounds the accounts with a debt without Rules.DebtExpiry. Further debts are
// forgiven.
const MaxLegacyDebts = 100_000

func (l *Limit) addDebtV9(key string, n budget.Credits, openSession func() lease.SessionID) {
	if l.retirement != nil {
		return
	}
	ld := l.ledger
	d, hasDebt := l.debts[key]
	if !hasDebt {
		if !ld.rules.DebtExpiry && ld.debtCount >= MaxLegacyDebts {
			return
		}
		ld.debtCount++
		d.Session = openSession()
	}
	before := d.N
	d.N = min(d.N+n, budget.MaxAmount)
	if ld.rules.DebtExpiry { // a request's amount caps what it adds, but forgives nothing
		d.N = min(d.N, max(before, l.ForKey(key).Capacity()), l.ownLimit(key).Capacity())
		d.Expires = l.debtExpiry()
		ld.debtTimers.set(l, key, d)
	}
	l.setDebt(key, d)
	l.RepayDebt(key)
}

// passesDebtsTo reports whether a successor with the given definition inherits the limit's debts.
// It does if the two differ at most in amount and burst, as after an edit of the key template.
func (l *Limit) passesDebtsTo(next budget.Limit) bool {
	return l.ledger.rules.NamedAccounts && l.keyspec.keyed && l.spec.Same(next)
}

func (l *Limit) debtHolderV9(key string) *Limit {
	if l.retirement == nil {
		return l
	}
	for _, next := range l.ledger.byBudget[l.budget] {
		if _, ok := next.keyspec.template.Match(key); ok && l.passesDebtsTo(next.Definition()) {
			return next
		}
	}
	return l
}

// RepayDebt charges the debt of key's account, if it has one, up to the available credits.
func (l *Limit) RepayDebt(key string) {
	d, hasDebt := l.debts[key]
	if !hasDebt {
		return
	}
	if l.debtExpired(d, l.now()) {
		l.endDebt(key)
		return
	}
	if l.NeedsAccount(key) {
		if l.ledger.accounts >= l.ledger.maxAccounts() {
			return
		}
		l.ledger.accounts++
	}
	account := l.writableAccount(key, l.now())
	d.N = min(d.N, l.ownLimit(key).Capacity())
	n := min(d.N+l.overspendOf(d), l.remaining(account, key, l.now()))
	d = l.reduceDebt(key, d, n)
	if n > 0 {
		expires := budget.Instant(0)
		if l.spec.FirstHit {
			expires = l.enterFirstHitWindow(account)
		} else {
			l.writtenOff += n
		}
		l.charge(key, account, n, expires)
		*l.ledger.lastLease++
		d.Seq++
		l.recordGrant(n, 0)
	}
	if d.isZero() {
		l.endDebt(key)
		return
	}
	l.setDebt(key, d)
}

// Debts returns the number of the limit's accounts that have a debt, and whether key's has one.
func (l *Limit) Debts(key string) (n int, hasDebt bool) {
	_, hasDebt = l.debts[key]
	return len(l.debts), hasDebt
}

// debtAt returns the debt of key's account at t, including overspend. The window contains t.
func (l *Limit) debtAt(key string, t budget.Instant) budget.Credits {
	if d := l.debts[key]; !l.debtExpired(d, t) {
		return min(d.N+l.overspendOf(d), budget.MaxAmount)
	}
	return 0
}

// repaymentExpiry returns the earliest time at which credits that are repaid at now stop counting,
// or a token bucket starts to refill them. For a fixed window it is now.
func (l *Limit) repaymentExpiry(now budget.Instant) budget.Instant {
	switch {
	case l.spec.Refills():
		return l.windowEnd()
	case l.spec.FirstHit:
		return now.Add(l.spec.Per)
	case l.spec.TrailingWindows() > 0:
		return now.Add(l.spec.Memory())
	}
	return now
}

// cancelDebt cancels up to maxCredits of key's debt, and returns how many.
func (l *Limit) cancelDebt(key string, maxCredits budget.Credits) budget.Credits {
	n := min(maxCredits, l.debtAt(key, l.now()))
	if n == 0 {
		return 0
	}
	l.emitCredit(key, creditEffect{debt: n})
	if d := l.reduceDebt(key, l.debts[key], n); !d.isZero() {
		l.setDebt(key, d)
	} else {
		l.endDebt(key)
	}
	return n
}

// endDebt removes the debt of an account.
func (l *Limit) endDebt(key string) {
	id := l.debts[key].Session
	l.setDebt(key, debt{})
	l.ledger.debtCount--
	l.ledger.debtTimers.stop(id)
}

// setDebt stores the debt of an account, or deletes it if its amount is 0.
func (l *Limit) setDebt(key string, d debt) {
	if l.debtsShared {
		l.debts, l.debtsShared = maps.Clone(l.debts), false
	}
	if l.debts == nil {
		l.debts = map[string]debt{}
	}
	l.debts[key] = d
	if d.isZero() {
		delete(l.debts, key)
	}
}

// forgiveDebts removes all debts of the limit.
func (l *Limit) forgiveDebts() {
	for _, key := range slices.Sorted(maps.Keys(l.debts)) {
		l.endDebt(key)
	}
	l.debts = nil
}
