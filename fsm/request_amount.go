package fsm

import (
	"fmt"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
)

// A session or reservation may carry an amount (OpenSession.Amount), which lowers the fixed and
// sliding windows of its own budget. Code that writes to the ledger runs between lowerLimits and
// restoreLimits. Code that only reads it, perhaps under a read lock, uses scope.view.

// amountOf returns the session's amount for limit i, or 0 if it has none.
func (sc *scope) amountOf(i int) budget.Credits {
	if sc.amount == 0 || sc.policyIndex[i] != 0 || sc.limits[i].Lasts() {
		return 0
	}
	return sc.amount
}

// view is like limit, but the result is read-only and has the session's amount.
func (sc *scope) view(i int) (l *ledger.Limit, key string) {
	l, key = sc.limit(i)
	return l.WithRequestAmount(sc.amountOf(i)), key
}

// lowerLimits applies the session's amount to the ledger, until restoreLimits.
func (sc *scope) lowerLimits() {
	for i := 0; sc.amount != 0 && i < len(sc.states); i++ {
		sc.states[i].SetRequestAmount(sc.amountOf(i))
	}
}

func (sc *scope) restoreLimits() {
	for i := 0; sc.amount != 0 && i < len(sc.states); i++ {
		sc.states[i].SetRequestAmount(0)
	}
}

// withheld returns by how much an amount, which may be 0, lowers limit i for the session's key.
func (sc *scope) withheld(i int, amount budget.Credits) budget.Credits {
	if amount == 0 {
		return 0
	}
	l, key := sc.limit(i)
	return max(0, l.ForKey(key).Amount-amount)
}

// lowerReserved is lowerLimits for the settlement of a reservation, whose limits may have left the
// budget. It applies an amount of 0 to restore them.
func (s *State) lowerReserved(r *reservation, amount budget.Credits) {
	if r.Asked.Whom.Amount == 0 {
		return
	}
	for _, held := range r.Leases {
		if l := s.ledger.Limit(held.Limit); l != nil && l.Budget() == r.Asked.Whom.Budget {
			l.SetRequestAmount(amount)
		}
	}
}

// amountProblem says why the amount of c is malformed, or returns "".
func (c OpenSession) amountProblem() string {
	switch {
	case c.Amount < 0 || c.Amount > budget.MaxAmount:
		return fmt.Sprintf("amount: is %d, must be in 0..%d", c.Amount, budget.MaxAmount)
	case c.Amount != 0 && c.Parent:
		return fmt.Sprintf("amount: is %d, must be 0 for a parent session", c.Amount)
	}
	return ""
}

// takesAmounts reports whether a budget has a limit that a session's amount lowers.
func (p *policy) takesAmounts() bool {
	return slices.ContainsFunc(p.Limits, func(l budget.Limit) bool { return !l.Lasts() })
}
