package fsm

// HasAccount reports whether a budget stores an account of a key, even one that a reset has
// emptied. It takes one lookup per table.
func (s *State) HasAccount(name, key string) bool {
	p := s.budgets[name]
	return p != nil && len(p.states) > 0 && p.states[0].StoresAccount(key)
}

// HasUsageHistory reports whether the usage history of a budget has a key. It does not scan.
func (s *State) HasUsageHistory(name, key string) bool { return s.usage.HasKey(name, key) }
