package fsm

import (
	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
)

// Refusal identifies the limit that denied an Acquire, and the reason. It is used for metrics. It
// is derived from the state, so neither the digest nor a snapshot includes it.
type Refusal struct {
	Limit  uint64 // the limit's serial number; 0 if nothing was refused
	Reason Reason
	// Shadow reports that the limit is in shadow mode, so the request proceeds without it.
	Shadow bool
}

// The reasons that are compared by name. Package ledger defines all of them.
const (
	ReasonUsedUp   = ledger.ReasonUsedUp   // the limit has less left than was needed
	ReasonTooLarge = ledger.ReasonTooLarge // more was needed than the limit ever grants at once
)

// LimitNamed returns the limit with the given serial number and the name of its budget, or false if
// the limit has been retired or removed.
func (s *State) LimitNamed(serial uint64) (name string, l budget.Limit, ok bool) {
	found := s.ledger.Limit(serial)
	if found == nil || found.Retired() {
		return "", budget.Limit{}, false
	}
	return found.Budget(), found.Spec(), true
}
