package fsm

import (
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/holds"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/lease"
)

// This file corrects the accounts when requests cost less or more than their hold.

// sessionOfHold returns the session that a hold is to the accounts. The caller may change it.
func sessionOfHold(h *holds.Hold) *session {
	r := reservation{Session: h.Session, Asked: Reserve{Whom: *openSessionOf(&h.Account, h.Client)}}
	for _, l := range h.Leases {
		if l.Lease.Amount > 0 {
			r.Leases = append(r.Leases, l.Lease)
		}
	}
	return r.session()
}

// refund returns n microdollars of a hold to the windows that were charged, if they still count.
func (s spendLedger) refund(h *holds.Hold, n budget.Credits) {
	ss := sessionOfHold(h)
	var returns []lease.Return
	h.Leases = slices.Clone(h.Leases)
	for i := range h.Leases {
		if held, credits := &h.Leases[i].Lease, n*h.Leases[i].Weight; s.ledger.Returnable(*held) {
			held.Amount -= credits
			returns = append(returns,
				lease.Return{Lease: held.ID, Window: held.Window, Amount: credits, Keep: held.Amount})
		}
	}
	s.returnBuf = s.applyReturns(s.returnBuf[:0], ss, returns)
}

// endLeases settles the leases of a hold that has ended. What they still have is spent.
func (s spendLedger) endLeases(h *holds.Hold) {
	if h.Session == 0 {
		return
	}
	ss := sessionOfHold(h)
	for _, held := range h.Leases {
		if l := s.ledger.Limit(held.Lease.Limit); l != nil {
			s.settle(ss, l, true)
		}
	}
	s.emitSessionEnd(ss, true)
}

// accountToCharge returns the account for a hold's further charges. If the hold's labels no longer
// fit its budget, that is the lowest account of its hierarchy whose key name is still valid.
func (s spendLedger) accountToCharge(h *holds.Hold) spend.Account {
	exists := func(a spend.Account) bool {
		a.Amount = 0
		_, _, refused := s.newSession(openSessionOf(&a, 0))
		return refused.Code == 0
	}
	// The key name of an unreserved hold with several labels may be a guess: see unreservedHold.
	isGuess := h.Session == 0 && len(h.Account.Labels) > 1
	if !s.version.has(featureNamedAccounts) || isGuess || exists(h.Account) {
		return h.Account
	}
	for _, t := range h.Targets {
		if p := s.budgets[t.Account.Budget]; p != nil {
			labels, ok := p.template.Match(t.Account.Key)
			a := spend.Account{Budget: p.Name, Labels: labels, Priority: h.Account.Priority}
			if (ok || t.Account.Key == "") && exists(a) {
				return a
			}
		}
	}
	return h.Account
}

// chargeOverrun charges n microdollars that no lease covers to the limits in whose current period
// the hold's requests were admitted.
func (s spendLedger) chargeOverrun(h *holds.Hold, n budget.Credits) {
	account := s.accountToCharge(h)
	s.forceCharge(account, n, func(l *ledger.Limit) bool {
		spec, age := l.Spec(), s.t.Sub(h.At)
		i := slices.IndexFunc(h.Leases, func(o holds.Lease) bool { return o.Lease.Limit == l.Serial() })
		switch {
		case spec.FirstHit: // the window of the requests may still be open
			return age < spec.Per
		case !spec.Independent():
			return i >= 0 || age < spec.Memory()
		case i >= 0:
			return h.Leases[i].Lease.Window == l.Window()
		case spec.Align == "": // cluster time may not have counted all of age
			return age < spec.Per
		}
		start, end := l.CalendarBounds()
		if h.Wall >= end {
			s.holds.Postpone(holds.Charge{Account: account, Limit: l.Serial(), Wall: h.Wall, Amount: n})
		}
		// Either clock suffices, so that a wrong wall clock makes nothing free.
		return h.Wall >= start || s.calendar.TimeAt(s.t).Add(-age-time.Second) >= start
	})
}

// chargePostponed applies a postponed charge if its window has begun.
func (s spendLedger) chargePostponed(c holds.Charge) (done bool) {
	l := s.ledger.Limit(c.Limit)
	if l == nil || l.Retired() {
		return true
	}
	start, end := l.CalendarBounds()
	if start <= c.Wall && c.Wall < end {
		s.forceCharge(c.Account, c.Amount, func(o *ledger.Limit) bool { return o == l })
	}
	return c.Wall < end
}

// forceCharge charges n microdollars to the selected limits of an account, whatever they have left.
func (s spendLedger) forceCharge(
	a spend.Account, n budget.Credits, selects func(*ledger.Limit) bool,
) {
	a.Amount = 0
	ss, sc, refused := s.newSession(openSessionOf(&a, 0))
	if refused.Code != 0 { // the account no longer exists
		return
	}
	limits := slices.DeleteFunc(moneyLimits(&sc), func(l moneyLimit) bool { return !selects(l.Limit) })
	if len(limits) == 0 || s.ledger.Counts().Debts+len(limits) > s.debtCapacity() {
		return
	}
	s.last.Session++
	ss.ID, ss.reserves = s.last.Session, true
	s.emitSession(ss, &sc, holdDeadline)
	for _, l := range limits {
		l.RepayDebt(l.account.Key)
		s.emitOverrun(l.Limit, l.account.Key, weigh(n, l.weight))
		l.AddOverspend(l.account.Key, weigh(n, l.weight),
			func() lease.SessionID { return s.newDebtSession(l.Limit, l.account.Key, nil) })
	}
	s.emitSessionEnd(ss, true)
}
