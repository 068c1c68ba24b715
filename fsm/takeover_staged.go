package fsm

import (
	"fmt"
	"maps"
	"slices"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/trace"
)

// A staged restore takes many commands: TakeOver, then budgets, key settings and usage, and last a
// Load that finishes it. In between every limit stays closed, so that no key is served before its
// block has been restored.

// beginRestore decides a TakeOver. With Adopt, it first removes all that has a serial number of
// this cluster, because limiters of the old cluster know other things by the same numbers. The
// budgets are then put again, and count the leases of their former limits like any replaced limit.
func (s *State) beginRestore(c *TakeOver) Result {
	own := c.Cluster != "" && c.Cluster == s.cluster // the backup was taken from this cluster
	switch {
	case !c.Adopt || own || s.origin != nil || s.last == Counters{}:
		return s.takeOver(c)
	case !s.canRemove(slices.DeleteFunc(slices.Collect(maps.Values(s.limits)), isRetired)):
		return full("graves", s.bounds.tombstones)
	}
	s.endAllSessions()
	var early []budget.Budget
	for _, name := range s.BudgetNames() {
		early = append(early, s.budgets[name].asPut())
	}
	early = budget.ParentsFirst(early)
	for _, b := range slices.Backward(early) {
		s.mustDo(s.deleteBudget(&DeleteBudget{Name: b.Name}))
	}
	adopted := *c
	adopted.Last = Counters{Session: max(c.Last.Session, s.last.Session),
		Lease: max(c.Last.Lease, s.last.Lease), Limit: max(c.Last.Limit, s.last.Limit),
		Revision: max(c.Last.Revision, s.last.Revision)}
	s.last = Counters{}
	res := s.takeOver(&adopted)
	for _, b := range early {
		s.mustDo(s.putBudget(&PutBudget{Budget: b}))
	}
	return res
}

func isRetired(l *limit) bool { return l.gone != nil }

// mustDo panics unless a step that cannot be refused has succeeded.
func (s *State) mustDo(res Result) {
	if res.Code != CodeDone {
		panic(broken("TakenOver", s.index, s.term, fmt.Sprintf("%s: %s", res.Code, res.Detail)))
	}
}

// Restoring reports whether a staged restore has begun and is not finished.
func (s *State) Restoring() bool { return s.origin != nil && s.origin.Restoring }

// holdClosed keeps a limit closed in the window that it is about to enter, during a restore.
func (s *State) holdClosed(l *limit) {
	if s.Restoring() {
		l.emptyUntil = max(l.emptyUntil, s.t+1)
	}
}

// afterRestore returns emptyUntil of a new limit that would otherwise be closed until an instant.
func (s *State) afterRestore(name string, l budget.Limit, until budget.Instant) budget.Instant {
	switch {
	case s.origin.resumes(l):
		return 0
	case s.Restoring():
		until = max(until, s.t+1)
	}
	return max(until, s.origin.countsUntil(name, l))
}

// finishRestore lets each limit open with its first window that is safe.
func (s *State) finishRestore() {
	o := *s.origin // a snapshot may be reading the old one
	o.Restoring = false
	s.origin = &o
	if s.sink != nil {
		s.emit(trace.Event{Kind: trace.KindResume, OK: true})
	}
}

// restoreHolds: no limit is open during a staged restore, and such a restore is not resumed.
func restoreHolds(s *State) error {
	if !s.Restoring() {
		return nil
	}
	if s.origin.Resumed || !s.origin.Staged {
		return fmt.Errorf("a restore is in progress: %+v", *s.origin)
	}
	for _, l := range s.limits {
		if l.gone == nil && !l.empty() {
			return fmt.Errorf("limit %d is open during a restore", l.serial)
		}
	}
	return nil
}
