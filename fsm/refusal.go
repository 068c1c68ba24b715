package fsm

import (
	"strconv"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
)

// Refusal says which limit refused an Acquire, and why. It is for counting: neither the digest nor
// a snapshot has it, since it follows from the state.
type Refusal struct {
	Limit  uint64 // the limit's serial number; 0 if nothing was refused
	Reason Reason
}

// Reason is why a limit refused.
type Reason uint8

// The reasons.
const (
	// ReasonUsedUp means that the limit has less left than was needed.
	ReasonUsedUp Reason = iota
	// ReasonShared means that there is enough left, but it is withheld for other tenants.
	ReasonShared
	// ReasonOpening means that the limit is new and grants nothing before older leases are over.
	ReasonOpening
	// ReasonTooLarge means that more was needed than the limit ever grants at once.
	ReasonTooLarge
	// ReasonBlocked means that the limit is blocked: see block.go.
	ReasonBlocked
)

// reasonNames has the name of each reason in metrics and in JSON.
var reasonNames = [...]string{"used_up", "shared", "opening", "too_large", "blocked"}

// String returns the reason's name, such as "used_up".
func (r Reason) String() string {
	if int(r) >= len(reasonNames) {
		return "reason " + strconv.Itoa(int(r))
	}
	return reasonNames[r]
}

// refusal says why the limit denied an ask for credits of key's account.
func (l *limit) refusal(key string, d *lease.Denial, t budget.Instant) Refusal {
	switch {
	case l.forKey(key).Blocked:
		return Refusal{l.serial, ReasonBlocked}
	case l.empty():
		return Refusal{l.serial, ReasonOpening}
	case l.sharing != nil && l.left(l.accounts.get(key), key, t) > d.Left:
		return Refusal{l.serial, ReasonShared}
	}
	return Refusal{l.serial, ReasonUsedUp}
}

// LimitNamed returns the limit with a serial number and the name of its budget, or false if it is
// no longer in force.
func (s *State) LimitNamed(serial uint64) (name string, l budget.Limit, ok bool) {
	found := s.limits[serial]
	if found == nil || found.gone != nil {
		return "", budget.Limit{}, false
	}
	return found.budget, found.Limit, true
}
