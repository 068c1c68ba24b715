package fsm

import (
	"fmt"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/trace"
)

// A staged restore takes many commands: TakeOver, then budgets, key settings and usage, and last a
// Load that finishes it. In between every limit stays closed, so that no key is served before its
// block has been restored.

// beginRestore handles a TakeOver command. With Adopt, it first removes everything that has a
// serial number of this cluster, because the old cluster's limiters use the same numbers for other
// objects. It then recreates the budgets, which count the leases of their former limits like those
// of any replaced limit.
func (s *State) beginRestore(c *TakeOver) Result {
	sameCluster := c.Cluster != "" && c.Cluster == s.cluster // the backup was taken from this cluster
	switch {
	case !c.Adopt || sameCluster || s.origin != nil || s.last == Counters{}:
		return s.takeOver(c)
	case !s.canRemove(s.activeLimits()):
		return tableFull("graves", s.bounds.tombstones)
	}
	s.endAllSessions()
	var existing []budget.Budget
	for _, name := range s.BudgetNames() {
		existing = append(existing, s.budgets[name].definition())
	}
	existing = budget.ParentsFirst(existing)
	for _, b := range slices.Backward(existing) {
		s.mustSucceed(s.deleteBudget(&DeleteBudget{Name: b.Name}))
	}
	adopted := *c
	adopted.Last = c.Last.max(s.last)
	s.last = Counters{}
	res := s.takeOver(&adopted)
	for _, b := range existing {
		s.mustSucceed(s.putBudget(&PutBudget{Budget: b}))
	}
	return res
}

// activeLimits returns the limits of all budgets, in any order.
func (s *State) activeLimits() (all []*ledger.Limit) {
	for _, p := range s.budgets {
		all = append(all, p.states...)
	}
	return all
}

// mustSucceed panics unless res is a success. It guards steps that cannot be rejected.
func (s *State) mustSucceed(res Result) {
	if res.Code != CodeDone {
		panic(violationMessage("TakenOver", s.index, s.term, fmt.Sprintf("%s: %s", res.Code, res.Detail)))
	}
}

// Restoring reports whether a staged restore has begun and is not finished.
func (s *State) Restoring() bool { return s.origin != nil && s.origin.Restoring }

// finishRestore ends a staged restore. Each limit opens with its first safe window.
func (s *State) finishRestore() {
	if !s.version.before10() {
		s.convertInlineBudgets() // first, so that its new limits are closed like the others
	}
	o := *s.origin // a snapshot may be reading the old one
	o.Restoring = false
	s.origin = &o
	if !s.version.before10() {
		s.audit.CountMissing() // the backup may be of an older version
		s.convertAccounts()
	}
	if s.sink != nil {
		s.emit(trace.Event{Kind: trace.KindResume, OK: true})
	}
}

// checkStagedRestore checks that a restore in progress is staged, is not resumed, and has no open
// limit.
func checkStagedRestore(s *State) error {
	if !s.Restoring() {
		return nil
	}
	if s.origin.Resumed || !s.origin.Staged {
		return fmt.Errorf("a restore is in progress: %+v", *s.origin)
	}
	for _, l := range s.activeLimits() {
		if !l.Closed() {
			return fmt.Errorf("limit %d is open during a restore", l.Serial())
		}
	}
	return nil
}

// restoresBucketOverride reports whether c restores the amount of a token bucket for all keys.
func (s *State) restoresBucketOverride(l *ledger.Limit, c *SetLimit) bool {
	return s.version.has(featureRestoredSpans) && s.Restoring() &&
		l.Spec().Refills() && c.Key == "" && c.Amount > 0
}

// resizeBucket replaces limit i of p with a token bucket that accepts a restored override, if that
// is necessary and possible. The bucket is closed during the restore, and its usage is loaded
// later.
func (s *State) resizeBucket(p *policy, i int, c ledger.OverrideRequest) Result {
	fitted, ok := p.states[i].FitSpan(c)
	if !ok {
		return Result{Code: CodeDone}
	}
	b := p.definition()
	b.Limits[i] = fitted
	return s.storeBudget(p, b)
}
