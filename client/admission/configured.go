package admission

import (
	"maps"
	"slices"
	"sync"

	"github.com/leased-io/leased/budget"
)

// Configured are the definitions of one source of configuration, such as an agent's budget files.
type Configured struct {
	Budgets []budget.Budget
	// Keys has the settings of single keys, such as blocks and plans, by the name of their budget.
	Keys map[string][]budget.KeySettings
	// Keeper, unless it is nil, creates missing budgets, and keeps callers from declaring them.
	Keeper Keeper
}

// configuration has the definitions of all sources.
type configuration struct {
	mu      sync.Mutex
	sources map[string]Configured
}

// SetConfigured replaces the definitions of a source. While the cluster cannot be reached, requests
// for these budgets are decided from them. It writes nothing to the cluster, does not block, and
// retains c, which must be valid.
func (s *Service) SetConfigured(source string, c Configured) {
	t := &s.configured
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.sources == nil {
		t.sources = map[string]Configured{}
	}
	t.sources[source] = c
	var budgets []budget.Budget
	keys := map[string][]budget.KeySettings{}
	for _, name := range slices.Sorted(maps.Keys(t.sources)) {
		budgets = append(budgets, t.sources[name].Budgets...)
		maps.Copy(keys, t.sources[name].Keys)
	}
	_ = s.client.Assume(budgets, keys) // it fails only if a budget is invalid
	s.limiters.forgetOutage()
	if s.offline != nil && !s.authorizer.HasResponse() {
		_ = s.offline.client.Assume(budgets, keys)
		s.offline.forgetOutage()
	}
}
