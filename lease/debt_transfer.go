package lease

import (
	"math"
	"time"

	"github.com/leased-io/leased/budget"
)

// A holder that is closed to save memory hands its debts to the next holder of the same account.

// Debt is what a holder owed of one limit.
type Debt struct {
	Limit  int // index into the holder's Limits
	Amount budget.Credits
	// Reported is the part of Amount that the cluster's usage history has already.
	Reported budget.Credits
}

// TakeDebts removes the holder's debts and returns them, just before the holder is closed. Like
// Close, it reports them to the usage history. wait is the time until the first of their limits has
// credits again, or 0 if that is not known.
func (h *Holder) TakeDebts(now Reading) (debts []Debt, wait time.Duration) {
	now = h.observe(now)
	wait = math.MaxInt64
	for i := range h.states {
		l := &h.states[i]
		if l.debt == 0 {
			continue
		}
		if l.leased && l.life != 0 { // the cluster ignores corrections of a session without a grant
			h.rec.corrections.add(l, l.debt-l.reported)
			l.reported = l.debt
		}
		debts = append(debts, Debt{Limit: i, Amount: l.debt, Reported: l.reported})
		l.debt, l.reported = 0, 0
		if wait = min(wait, l.limit.Per, elapsed(now.Mono, l.denial.until)); !l.denial.stands(now) {
			wait = 0
		}
	}
	if debts == nil {
		return nil, 0
	}
	return debts, wait
}

// RestoreDebts gives a new holder the debts that TakeDebts took from a holder with these limits and
// levels. The debt of a limit that has been replaced since moves as it does in a running holder.
func (h *Holder) RestoreDebts(limits []budget.Limit, levels budget.Levels, debts []Debt) {
	before := Reservation{limits: limits, levels: levels}
	was := make([]limitState, len(limits))
	for i := range was {
		was[i] = before.stateOf(i)
	}
	for _, d := range debts {
		old := &was[d.Limit]
		old.debt, old.reported = d.Amount, d.Reported
		for i := range h.states {
			if l := &h.states[i]; l.same(old) {
				l.debt, l.reported = d.Amount, d.Reported
				l.capDebt(&h.rec)
				h.rec.owes(l)
			}
		}
	}
	h.inheritDebts(was)
}

// takeReported returns how many of n credits that leave the debt are in the usage history already.
func (l *limitState) takeReported(n budget.Credits) budget.Credits {
	n = min(n, l.reported)
	l.reported -= n
	return n
}
