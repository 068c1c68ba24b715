// Package unreplicated holds the state that a node keeps beside the replicated state machine:
// watches on budgets, the queues of denied sessions, and recent digests.
//
// This state differs between nodes and is lost in a restart. Safety does not depend on it: the
// package grants nothing, and reads the replicated state only through View. Package fsm implements
// View, and reports changes after it has applied each log entry.
package unreplicated

import (
	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// State is the replicated state behind its read lock. Log entries wait while the lock is held.
type State interface {
	// RLock returns a view that is valid, and does not change, until RUnlock.
	RLock() View
	RUnlock()
}

// View is read-only access to the replicated state. No instant that is passed to it is before Now.
type View interface {
	// Now returns the cluster time of the last log entry.
	Now() budget.Instant
	// Epoch returns the open epoch.
	Epoch() uint64
	// Revision returns the latest revision of a budget and its ancestors, or 0 if it does not exist.
	Revision(name string) uint64
	// Accounts returns a session's accounts, indexed like lease.Ask.Limit. It returns nil if the
	// session does not exist or the revision is outdated.
	Accounts(id lease.SessionID, revision uint64) []Account
	// Slots returns the accounts of which a session holds slots, and whether the session exists.
	Slots(id lease.SessionID) ([]AccountID, bool)
	// Limit returns the limit in force for an account, or false if it was removed.
	Limit(AccountID) (budget.Limit, bool)
	// Left returns what an account can grant at t, if nothing is granted or returned until then.
	Left(id AccountID, t budget.Instant) budget.Credits
	// Parts returns how much of an account regional limiters occupy at t.
	Parts(id AccountID, t budget.Instant) budget.Credits
	// ReadyAt returns the first instant from t on at which Left is at least need, or at least the
	// limit's bound if that is less. For slots it is an estimate.
	ReadyAt(id AccountID, need budget.Credits, t budget.Instant) budget.Instant
}

// AccountID identifies an account.
type AccountID struct {
	Limit uint64 // the limit's serial number
	Key   string
}

// Account describes an account as one session uses it.
type Account struct {
	ID    AccountID
	Limit budget.Limit
	// Level is 0 for a limit of the session's own budget, 1 for one of its parent, and so on.
	Level int
	// Shared says that the state machine divides the credits among tenants and priorities. Only
	// sessions of the same Class compete in FIFO order.
	Shared bool
	Class  Class
	// NoRoom says that the account does not exist, and that its budget is full. It is denied whatever
	// Left returns, so its session polls.
	NoRoom bool
}

// Class is what a session may take of an account. A waiter does not hold up those of other classes,
// which may be entitled to credits that it is not.
type Class struct {
	// Tenant and Priority are set only in a shared account.
	Tenant   string
	Priority budget.Priority
	// Withheld is by how much the session's own amount is below that of the account.
	Withheld budget.Credits
}

// left is View.Left for the session of an account.
func (tx *Tx) left(a *Account, t budget.Instant) budget.Credits {
	return max(0, tx.view.Left(a.ID, t)-a.Class.Withheld)
}

// readyAt is View.ReadyAt for the session of an account.
func (tx *Tx) readyAt(a *Account, need budget.Credits, t budget.Instant) budget.Instant {
	return tx.view.ReadyAt(a.ID, need+a.Class.Withheld, t)
}

// blockedByParts reports whether a demand cannot be met until parts are released. That may never
// happen, so its session polls, and does not hold up a queue.
func (tx *Tx) blockedByParts(d demand) bool {
	parts := tx.view.Parts(d.ID, tx.now)
	return parts > 0 && d.need > d.Limit.Capacity()-parts
}

// signal sends on a channel of size 1, unless a signal is already pending.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
