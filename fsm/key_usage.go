package fsm

import (
	"slices"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
)

// HasUsage reports whether a key has usage or debt that counts at now. For a key without an
// account, it takes one lookup per table.
func (s *State) HasUsage(name, key string, now budget.Instant) bool {
	p := s.budgets[name]
	if p == nil || len(p.states) == 0 || !p.states[0].StoresAccount(key) {
		return false
	}
	return slices.ContainsFunc(p.states, func(l *ledger.Limit) bool {
		status := l.Status(key, max(now, s.t))
		return status.Used > 0 || status.Debt > 0
	})
}

// HasUsageHistory reports whether the usage history of a budget has a key. It does not scan.
func (s *State) HasUsageHistory(name, key string) bool { return s.usage.HasKey(name, key) }
