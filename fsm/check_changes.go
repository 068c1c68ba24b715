package fsm

import "github.com/leased-io/leased/budget"

// FreeCapacity is how much the state can still store.
type FreeCapacity struct {
	Budgets, RemovedLimits, KeySettings int
}

// FreeCapacity returns how much the state can still store.
func (s *State) FreeCapacity() FreeCapacity {
	return FreeCapacity{
		Budgets:       s.bounds.budgets - len(s.budgets),
		RemovedLimits: s.bounds.tombstones - s.Counts().Graves,
		KeySettings:   s.KeyCounts("").Room,
	}
}

// CheckChange returns the code and detail with which a valid PutBudget or DeleteBudget would be
// rejected now, or CodeDone. It does not check capacity, which several commands share, the keys of
// removed plans, or the calendar, which the leader updates on demand. A dependent command follows
// changes of its hierarchy, which is therefore not checked.
func (s *State) CheckChange(c Command, dependent bool) Result {
	if c.PutBudget != nil {
		return s.checkPut(c.PutBudget.Budget.Canonical(), c.PutBudget.Expect, dependent)
	}
	name := c.DeleteBudget.Name
	switch p := s.budgets[name]; {
	case p == nil:
		return Result{Code: CodeUnknownBudget}
	case !p.matchesRevision(c.DeleteBudget.Expect):
		return p.conflictResult()
	case !dependent && len(s.children[name]) > 0:
		return Result{Code: CodeIncompatible, Detail: hasChildrenMessage(name, s.children[name])}
	}
	return Result{Code: CodeDone}
}

func (s *State) checkPut(b budget.Budget, expect uint64, dependent bool) Result {
	old := s.budgets[b.Name]
	b, err := s.mergeDefinition(old, b)
	switch {
	case err != nil:
		return Result{Code: CodeInvalid, Detail: oneLine(err)}
	case old.isStored(b):
		return Result{Code: CodeDone}
	case !old.matchesRevision(expect):
		return old.conflictResult()
	case dependent:
		return Result{Code: CodeDone}
	}
	if why := s.hierarchyConflict(b); why != "" {
		return Result{Code: CodeIncompatible, Detail: why}
	}
	return Result{Code: CodeDone}
}
