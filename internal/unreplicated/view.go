// Package unreplicated holds the state that a node keeps beside the replicated state machine:
// watches on budgets, the wait list of denied sessions, and recent digests.
//
// This state differs between nodes and is lost in a restart. It only produces hints, so safety does
// not depend on it: the package grants nothing, and reads the replicated state only through View.
// Package fsm implements View, and reports changes after it has applied each log entry.
package unreplicated

import (
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
)

// State is the replicated state behind its read lock. Log entries wait while the lock is held.
type State interface {
	// RLock returns a view that is valid, and does not change, until RUnlock.
	RLock() View
	RUnlock()
}

// View is read-only access to the replicated state. A false result means that the session or the
// limit does not exist.
type View interface {
	// Now returns cluster time.
	Now() budget.Instant
	// Revision returns the latest revision of a budget and its ancestors, or 0 if it does not exist.
	Revision(name string) uint64
	// Session describes a session.
	Session(id lease.SessionID) (Session, bool)
	// Limit returns the serial number of the limit with an index in a session's requests. It also
	// returns false if the session's budget no longer has that revision.
	Limit(id lease.SessionID, revision uint64, index int) (serial uint64, ok bool)
	// Account returns a session's account in a limit that the session has used.
	Account(id lease.SessionID, limit uint64) (Account, bool)
	// Available returns the credits that an account can grant now; 0 if its limit was removed.
	Available(AccountID) budget.Credits
}

// Session describes a session.
type Session struct {
	// Seq is the number of the last request that was decided, and DecidedAt the time of the decision.
	Seq       uint64
	DecidedAt budget.Instant
	// SlotLimits has the serial numbers of the limits of which the session holds slots.
	SlotLimits []uint64
}

// AccountID identifies an account.
type AccountID struct {
	Limit uint64 // the limit's serial number
	Key   string
}

// Account describes an account.
type Account struct {
	ID     AccountID
	Limit  budget.Limit
	Shared bool // tenants share the credits, so some may be withheld from a session
}

// signal sends on a channel of size 1, unless a signal is already pending.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
