package fsm

import (
	"fmt"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/lease"
)

// settlementCharges returns the amount to charge for each lease of a settled reservation. From
// version 7 on, overruns on limits that other tenants use are capped: see budget.CapOverruns.
func (s *State) settlementCharges(r *reservation, ss *session, used []Cost) []budget.Credits {
	amounts, overrun := make([]budget.Credits, len(r.Leases)), false
	for i, held := range r.Leases {
		amounts[i] = held.Amount
		if l := s.ledger.Limit(held.Limit); l != nil {
			amounts[i] = drawn(used, r.draws(i, l))
		}
		overrun = overrun || amounts[i] > held.Amount
	}
	if !overrun || !s.version.has(featureOverrunCap) {
		return amounts
	}
	var usage []budget.Usage
	var leases []int // the index in r.Leases of each element of usage
	level, owner := 0, ss.Budget
	for i, held := range r.Leases { // in the order of the hierarchy in which they were charged
		l := s.ledger.Limit(held.Limit)
		if l == nil {
			continue
		}
		if l.Budget() != owner {
			level, owner = level+1, l.Budget()
		}
		key := s.accountKey(ss, l)
		l = l.DebtHolder(key)
		l.RepayDebt(key) // debt that can be repaid must not reduce the headroom
		weights := slices.DeleteFunc(slices.Clone(r.draws(i, l)),
			func(w budget.Weight) bool { return costOf(used, w.Cost) == nil })
		leases = append(leases, i)
		p := s.budgets[owner]
		isShadow := p != nil && p.hierarchy.mixed && p.hierarchy.isShadow()
		usage = append(usage, budget.Usage{Level: level, Shared: l.Sharing() != nil, Weights: weights,
			Bound: l.ForKey(key).Capacity(), Reserved: held.Amount, Used: amounts[i],
			Headroom: l.Headroom(key, held.Amount), Shadow: isShadow})
	}
	budget.CapOverruns(usage)
	for j, i := range leases {
		amounts[i] = usage[j].Used
	}
	return amounts
}

// maxDebts is the number of debts that keyed limits share by the rule of HasRoom. Open reservations
// and limits without keys may exceed it: see debtCapacity.
const maxDebts = 1_000_000

// debtCapacity returns the hard bound of the number of debts.
func (s *State) debtCapacity() int {
	if !s.version.has(featureDebtExpiry) {
		return ledger.MaxLegacyDebts
	}
	return maxDebts + (MaxReservations+MaxBudgets)*budget.MaxLimits
}

// checkDebtCapacity rejects a reservation on a keyed limit that has more debts than the table has
// free entries, so that no debt is dropped for lack of space. A limit without keys has at most one
// debt, and is never rejected.
func (s *State) checkDebtCapacity(sc *scope, limitReqs []lease.Ask) (res Result, rejected bool) {
	if !s.version.has(featureDebtExpiry) {
		return Result{}, false
	}
	for _, lr := range limitReqs {
		l, key := sc.limit(lr.Limit)
		if n, _ := l.Debts(key); key != "" && !HasRoom(n, 1, s.ledger.Counts().Debts, s.bounds.debts) {
			return Result{Code: CodeFull, Detail: fmt.Sprintf("debts: %d keys of budget %q owe %s, and "+
				"a limit may have no more debts than are free of %d; retry when they are repaid or expire",
				n, l.Budget(), l.Spec().Metric, s.bounds.debts)}, true
		}
	}
	return Result{}, false
}

// recordDebt records overrun.Amount, the usage beyond a reservation's lease, as a debt.
func (s *State) recordDebt(ss *session, overrun ledger.Lease) {
	if l := s.ledger.Limit(overrun.Limit); l != nil {
		key := s.accountKey(ss, l)
		s.emitOverrun(l, key, overrun.Amount)
		if next := l.DebtHolder(key); next != l {
			next.InheritDebt(l.Serial(), key, overrun.Amount, s.newDebtSession)
			return
		}
		l.AddDebt(key, overrun.Amount,
			func() lease.SessionID { return s.newDebtSession(l, key, nil) })
	}
}

// newDebtSession returns a new session id for the debt of an account.
func (s *State) newDebtSession(*ledger.Limit, string, budget.Labels) lease.SessionID {
	s.last.Session++
	return s.last.Session
}
