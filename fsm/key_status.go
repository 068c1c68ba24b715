package fsm

import "github.com/leased-io/leased/core/budget"

// KeyCounts are the numbers of a budget's keys with settings.
type KeyCounts struct {
	Keys    int // keys with any setting
	Blocked int // keys that are blocked as a whole
	// Overrides has the number of keys with an override, for each of Budget.Limits.
	Overrides []int
	// Plans has the number of assigned keys, for each plan of the budget.
	Plans map[string]int
	// Room is the number of further keys that can have settings, in all budgets together. BlockRoom
	// is that number for keys that are only blocked.
	Room, BlockRoom int
}

// KeySettings returns the settings of a key at now, in canonical form, and whether it has any.
func (s *State) KeySettings(name, key string, now budget.Instant) (budget.KeySettings, bool) {
	return budget.KeySettings{Key: key}, false
}

// ListKeySettings returns the settings of at most n keys after cursor, in the byte order of keys.
// The empty cursor is the beginning. Next is the cursor of the next page, or empty after the last.
func (s *State) ListKeySettings(
	name, cursor string, n int, now budget.Instant,
) (page []budget.KeySettings, next string) {
	return nil, ""
}

// KeyCounts returns the numbers of a budget's keys with settings.
func (s *State) KeyCounts(name string) KeyCounts { return KeyCounts{} }
