package search

import (
	"cmp"
	"maps"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/keymatch"
)

// accountName returns the name under which an account is shown.
func (s *searcher) accountName(k fsm.AccountKey) string {
	return keymatch.Name(s.templates[k.Budget], k.Key)
}

func isKnownKey(st *fsm.State, k fsm.AccountKey, now budget.Instant) bool {
	_, hasSettings := st.KeySettings(k.Budget, k.Key, now)
	return hasSettings || hasUsage(st, k, now)
}

func hasUsage(st *fsm.State, k fsm.AccountKey, now budget.Instant) bool {
	limits, _ := st.Use(k.Budget, k.Key, now)
	history, _ := st.Usage(fsm.UsageQuery{Budget: k.Budget, Key: k.Key, N: 1})
	return len(history) > 0 ||
		slices.ContainsFunc(limits, func(l fsm.LimitStatus) bool { return l.Used > 0 })
}

// dropIdleDuplicates leaves one key of each name in known and found, unless several have usage. The
// key that stores a caller's settings is often not that of its account.
func (s *searcher) dropIdleDuplicates(
	known []fsm.AccountKey, found map[fsm.AccountKey]bool,
) []fsm.AccountKey {
	byName := map[fsm.AccountKey][]fsm.AccountKey{}
	for _, k := range slices.Concat(known, slices.Collect(maps.Keys(found))) {
		name := fsm.AccountKey{Budget: k.Budget, Key: s.accountName(k)}
		if !slices.Contains(byName[name], k) {
			byName[name] = append(byName[name], k)
		}
	}
	for _, keys := range byName {
		if len(keys) == 1 {
			continue
		}
		idle := slices.Clone(keys)
		s.view(func(st *fsm.State) {
			idle = slices.DeleteFunc(idle, func(k fsm.AccountKey) bool { return hasUsage(st, k, s.now) })
		})
		if len(idle) == len(keys) { // the first has a prefix, and so the name's settings too
			slices.SortFunc(idle, func(a, b fsm.AccountKey) int { return cmp.Compare(a.Key, b.Key) })
			idle = idle[1:]
		}
		for _, k := range idle {
			delete(found, k)
		}
		known = slices.DeleteFunc(known, func(k fsm.AccountKey) bool { return slices.Contains(idle, k) })
	}
	return known
}
