package fsm

import "github.com/leased-io/leased/budget"

// BudgetsVersion returns a positive number that grows whenever a budget is created, changed or
// deleted. A deletion assigns no revision, so it subtracts the budgets; a creation adds 2 - 1.
func (s *State) BudgetsVersion() uint64 { return 1 + 2*s.last.Revision - uint64(len(s.budgets)) }

// ownerAfter returns the owner of a budget whose definition changes from old to merged, by a
// command that has the owner put. An edit without an owner is not an agent's, so agents must not
// take its result for an outdated version of their files.
func ownerAfter(old, merged budget.Budget, put budget.Owner) budget.Owner {
	owner := merged.Owner
	if put.IsZero() && !merged.Equal(old) {
		owner.Digest = ""
	}
	return owner
}
