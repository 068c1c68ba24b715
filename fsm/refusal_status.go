package fsm

import (
	"time"

	"github.com/leased-io/leased/core/budget"
)

// Throttle says whether a limit denies even the smallest request of a key, and why.
type Throttle struct {
	Denies bool
	// Reason and Clears are set if the limit denies. Clears is the time until it grants again; 0
	// means that an operator has to remove a block.
	Reason Reason
	Clears time.Duration
	// Debt is what the key owes for settlements above their reservations. It may postpone Clears.
	Debt budget.Credits
}

// Throttles returns the state of each limit of a budget for a key at now.
func (s *State) Throttles(name, key string, now budget.Instant) (all []Throttle) {
	p := s.budgets[name]
	if p == nil {
		return nil
	}
	now = max(now, s.t)
	for _, l := range p.states {
		all = append(all, l.at(now).throttle(key, now))
	}
	return all
}

func (l *limit) throttle(key string, now budget.Instant) Throttle {
	in, a := l.forKey(key), l.present(key, now)
	t := Throttle{Denies: true, Debt: l.debtAt(key, now)}
	var until budget.Instant
	switch {
	case in.Blocked:
		if t.Reason, until = ReasonBlocked, l.blockedUntil(key); until == never {
			return t
		}
	case l.empty():
		t.Reason, until = ReasonOpening, l.opensAt(&a, key, 1, now)
	case l.left(&a, key, now) <= t.Debt:
		need := min(in.Bound(), t.Debt+1)
		t.Reason, until = ReasonUsedUp, l.opensAt(&a, key, need, now)
		if l.Refills() && len(l.replaced) == 0 { // opensAt looks no further than the bucket's window
			until = max(until, l.refilledAt(a, key, need))
		}
	default:
		return Throttle{Debt: t.Debt}
	}
	t.Clears = max(time.Millisecond, until.Sub(now))
	return t
}

// AccountsOf returns the accounts that a key of a budget draws on: its own, and then one in each
// ancestor. It returns nil if the budget does not exist, has no keys, or cannot have this key.
func (s *State) AccountsOf(name, key string) (accounts []AccountKey) {
	p := s.budgets[name]
	if p == nil || !p.Keyed || budget.ValidateKey(true, key) != nil {
		return nil
	}
	labels, ok := p.template.Match(key)
	if !ok {
		return nil
	}
	ss := &session{}
	ss.setKey("", labels)
	for _, up := range p.hierarchy.policies {
		if key, err := ss.keyIn(up); err == nil {
			accounts = append(accounts, AccountKey{up.Name, key})
		}
	}
	return accounts
}
