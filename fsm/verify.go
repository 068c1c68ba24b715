package fsm

import (
	"fmt"
	"io"

	"github.com/leased-io/leased/core/budget"
)

// VerifySnapshot reads a snapshot into a scratch state, without trace events, and returns the
// state's Hash. Violation is the first invariant that the state breaks, or nil; a node can start
// from such a snapshot. Err is the error of Restore, and means that no node can start from it.
func VerifySnapshot(r io.Reader) (hash string, violation, err error) {
	s, hash, err := restore(r, nil)
	if err != nil {
		return "", nil, err
	}
	return hash, checkRestored(s), nil
}

// checkRestored is Check for a running node, which must not crash because of a diagnostic. An
// invariant may panic on a state that breaks an assumption which no earlier invariant covers.
func checkRestored(s *State) (violation error) {
	defer func() {
		if p := recover(); p != nil {
			violation = fmt.Errorf("the invariants cannot be evaluated: %v", p)
		}
	}()
	return Check(s)
}

// checkLoadable refuses a key template or limits that a state cannot be built from: a field is out
// of its range, or a divisor is 0. Constraints between fields are left to Check.
func checkLoadable(template string, limits ...budget.Limit) error {
	if template != "" {
		if _, err := budget.ParseTemplate(template); err != nil {
			return err
		}
	}
	for _, l := range limits {
		if l.Amount < 1 || l.Kind == budget.KindSliding && l.Slots < 1 ||
			l.Refills() && (l.Burst < 1 || l.Burst > budget.MaxAmount || l.Lease < 1) ||
			l.Align != "" && (l.Per < 1 || l.Refills()) {
			return fmt.Errorf("limit %+v is incomplete", l)
		}
		if l.Refills() { // skips the constraints between its rate, burst and span
			l.Kind, l.Burst, l.Lease = budget.KindWindow, 0, 0
		}
		if err := l.Validate(); err != nil {
			return err
		}
		if l.Span() < 1 {
			return fmt.Errorf("limit %+v is incomplete", l)
		}
	}
	return nil
}
