package fsm

import (
	"github.com/leased-io/leased/budget"
)

// InShadowMode reports whether a budget is in shadow mode.
func (s *State) InShadowMode(name string) bool {
	p := s.budgets[name]
	return p != nil && p.hierarchy.isShadow()
}

// Throttles returns the state of each limit of a budget for a key at now.
func (s *State) Throttles(name, key string, now budget.Instant) (all []Throttle) {
	p := s.budgets[name]
	if p == nil {
		return nil
	}
	now = max(now, s.t)
	for _, l := range p.states {
		all = append(all, l.Throttle(key, now))
	}
	return all
}

// AccountsOf returns the accounts that a key of a budget is charged to: its own, and then one in
// each ancestor. It returns nil if the budget does not exist, has no keys, or cannot have this key.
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
	for _, ancestor := range p.hierarchy.policies {
		if key, err := ss.keyIn(ancestor); err == nil {
			accounts = append(accounts, AccountKey{ancestor.Name, key})
		}
	}
	return accounts
}
