package ledger

import "github.com/leased-io/leased/budget"

// A request may carry its own amount for a fixed or sliding window. The account stays the key's, so
// all amounts share one count. ForKey returns the smaller of the request's amount and the key's,
// and so every rule that follows from ForKey applies to it: grants, their sizes, debts and retries.

// SetRequestAmount lowers the amount of all keys until it is called with 0, which the caller must
// do before it releases the write lock. It has no effect on token buckets and concurrency limits.
func (l *Limit) SetRequestAmount(amount budget.Credits) {
	if !l.spec.Lasts() {
		l.requestAmount = amount
	}
}

// WithRequestAmount is like SetRequestAmount, but returns a read-only copy, so it is safe under a
// read lock. With an amount of 0 it returns l.
func (l *Limit) WithRequestAmount(amount budget.Credits) *Limit {
	if amount == 0 {
		return l
	}
	view := *l
	view.SetRequestAmount(amount)
	return &view
}

// lower returns a limit with the request's amount, if that is smaller.
func (l *Limit) lower(spec budget.Limit) budget.Limit {
	if l.requestAmount != 0 {
		spec.Amount = min(spec.Amount, l.requestAmount)
	}
	return spec
}

// With Rules.RecordedAmounts, an account records the amount of the request that has charged it
// last, so that operators can see whether the key is throttled. No decision depends on it.

// AsLastRequested returns a read-only view of the limit under the amount that key's account has
// recorded. It is for reports to operators.
func (l *Limit) AsLastRequested(key string) *Limit {
	if l.table != nil {
		v := l.view(key, l.now())
		defer v.release()
		return l.WithRequestAmount(v.row.RequestAmount)
	}
	if a, _ := l.findAccount(key); a != nil && !l.spec.Lasts() {
		return l.WithRequestAmount(a.RequestAmount())
	}
	return l
}
