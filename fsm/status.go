package fsm

import (
	"maps"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
)

// BudgetStatus is a budget and the usage of one key's accounts at an instant.
type BudgetStatus struct {
	Budget   budget.Budget // the definition, without overrides
	Revision uint64
	Limits   []LimitStatus // of Budget.Limits, in the same order
	// Overrides are the active overrides, sorted by limit and key: those for all keys, those of the
	// requested key, and at most MaxOverrides others. OverrideCount includes those that are not
	// listed.
	Overrides     []OverrideStatus
	OverrideCount int
	// Key has the settings of the requested key.
	Key budget.KeySettings
	// Idle is true if there is no override, and no key has settings or an account that still counts.
	Idle bool
}

// OverrideStatus describes an active override.
type OverrideStatus struct {
	Limit  int            // the index in Budget.Limits
	Key    string         // empty if it applies to all keys
	Amount budget.Credits // 0 blocks
	Burst  budget.Credits // 0 unless the limit is a bucket
	Until  budget.Instant // 0 if it lasts until it is cleared
}

// Budget is BudgetAt at time T.
func (s *State) Budget(name, key string) (BudgetStatus, bool) { return s.BudgetAt(name, key, s.t) }

// BudgetAt returns the named budget and the usage of key's accounts, as a command would see them at
// now, or at T if that is later. The key is empty if the budget has no keys. A key that has made no
// request has unused accounts.
func (s *State) BudgetAt(name, key string, now budget.Instant) (BudgetStatus, bool) {
	return s.budgetStatus(name, key, MaxOverrides, now)
}

// budgetStatus is like BudgetAt, with others as the bound on the listed overrides of other keys.
func (s *State) budgetStatus(
	name, key string, others int, now budget.Instant,
) (BudgetStatus, bool) {
	now = max(now, s.t)
	p, ok := s.budgets[name]
	if !ok {
		return BudgetStatus{}, false
	}
	st := BudgetStatus{Budget: p.definition(), Revision: p.revision, Idle: p.settings.Len() == 0,
		Overrides: p.listOverrides(key, others, now), OverrideCount: p.countOverrides(),
		Key: p.describeKey(key, p.settings.Effective(key), now)}
	if st.OverrideCount <= others { // all are listed, except those that have expired by now
		st.OverrideCount = len(st.Overrides)
	}
	for _, l := range p.states {
		use, idle := l.Summary(key, now)
		st.Limits, st.Idle = append(st.Limits, use), st.Idle && idle
	}
	return st, true
}

// WaitsFor returns how long key's account in each limit of a budget takes from now until it has at
// least one, or else more, credits beyond what it has left. That is 0 if it cannot have that many.
func (s *State) WaitsFor(
	name, key string, more budget.Credits, now budget.Instant,
) (waits []time.Duration) {
	p := s.budgets[name]
	if p == nil {
		return nil
	}
	now, more = max(now, s.t), min(max(1, more), budget.MaxAmount)
	for _, l := range p.states {
		wait := l.ReadyAt(key, l.Available(key, now)+more, now).Sub(now)
		if wait > budget.MaxWait {
			wait = 0
		}
		waits = append(waits, wait)
	}
	return waits
}

// Use returns a budget's limits with the usage of key's accounts, as BudgetAt does, and whether the
// budget has keys. It returns no limits if the budget does not exist.
func (s *State) Use(name, key string, now budget.Instant) (limits []LimitStatus, keyed bool) {
	p := s.budgets[name]
	if p == nil {
		return nil, false
	}
	now = max(now, s.t)
	for _, l := range p.states {
		limits = append(limits, l.AsLastRequested(key).Status(key, now))
	}
	return limits, p.Keyed
}

// BudgetNames returns the names of all budgets, in order.
func (s *State) BudgetNames() []string { return slices.Sorted(maps.Keys(s.budgets)) }

// Budgets returns all budgets by name, as BudgetsNamed does.
func (s *State) Budgets(now budget.Instant) []BudgetStatus {
	return s.BudgetsNamed(s.BudgetNames(), now)
}

// BudgetsNamed returns the named budgets that exist, each with the usage of the empty key's
// accounts at now. It omits per-key overrides, which can be numerous.
func (s *State) BudgetsNamed(names []string, now budget.Instant) []BudgetStatus {
	all := make([]BudgetStatus, 0, len(names))
	for _, name := range names {
		st, ok := s.budgetStatus(name, "", 0, now)
		if !ok {
			continue
		}
		all = append(all, st)
	}
	return all
}

// Tallies returns the tallies of a budget's limits at now, for all keys together, in the order of
// Use. There are none if there is no such budget.
func (s *State) Tallies(name string, now budget.Instant) (all []Tally) {
	if p := s.budgets[name]; p != nil {
		for _, l := range p.states {
			all = append(all, l.Tally(max(now, s.t)))
		}
	}
	return all
}

// Unaccounted returns the sum of the absolute values of Tally.Unaccounted over all limits,
// including retired ones. It is 0 unless there is a bug.
func (s *State) Unaccounted() (sum budget.Credits) { return s.ledger.Unaccounted() }

// LeaseSizes returns the sizes of the leases that this replica has granted, by metric.
func (s *State) LeaseSizes() map[string]LeaseSizes { return s.ledger.LeaseSizes() }
