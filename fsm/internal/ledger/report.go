package ledger

import (
	"strconv"
	"time"

	"github.com/leased-io/leased/budget"
)

// This file has the types in which the ledger reports on accounts.

// LimitStatus is a limit, and the usage of one of its accounts.
type LimitStatus struct {
	Limit  budget.Limit  // effective for the key
	Serial uint64        // a limit that is removed and created again has another one
	Window budget.Window // the current one
	// Ends is when the window ends, in cluster time, taking an announced calendar leap into account.
	// In a first-hit limit it is the end of the key's window or inherited usage, or else the present.
	Ends budget.Instant
	// Used is what counts against the limit: see budget.Limit.Used. It is never negative, and does not
	// include what a token bucket lacks only because its burst was raised before version 9.
	Used budget.Credits
	// Debt was used beyond the limit, and is not part of Used.
	Debt budget.Credits
	// Left is what may be granted. It is 0 while the limit is closed.
	Left budget.Credits
	// Opens is when all of the limit may be granted again, in cluster time, if nothing is granted
	// until then. That excludes its own parts.
	Opens budget.Instant
	// CreditedAccounts counts the limit's accounts, of all keys, with a reset or credit in effect.
	// KeepsCredits says whether an edit that replaces the limit passes these on to its successor. Both
	// are set only in a BudgetStatus.
	CreditedAccounts int
	KeepsCredits     bool
	// Parts is how much of Used consists of the limit's parts, spent or not.
	Parts budget.Credits
}

// Throttle says whether a limit denies even the smallest request of a key, and why.
type Throttle struct {
	Denies bool
	// Reason and Clears are set if the limit denies. Clears is the time until it grants again; 0
	// means that an operator has to remove a block.
	Reason Reason
	Clears time.Duration
	// Debt is what the key has used beyond the limit. It may postpone Clears.
	Debt budget.Credits
}

// AccountLimit is one key's usage of one limit.
type AccountLimit struct {
	Limit budget.Limit // effective for the key
	// Amount is the most that the key can have: the burst of a bucket, and 0 if it is blocked.
	Amount budget.Credits
	// Spent and Leased together count against the limit. Leased is in live leases, parts and open
	// reservations, whose holders may spend or return it. All slots in use are leased. None is
	// negative: a credit reduces Spent down to 0, and does not change Leased. After a reset, Leased
	// has only what is still charged.
	Spent, Leased, Left budget.Credits
	// Debt was used beyond the limit, and is not part of Spent.
	Debt budget.Credits
}

// Reason is why a limit refused a request.
type Reason uint8

// The reasons for a refusal.
const (
	// ReasonUsedUp means that the limit has less left than was needed.
	ReasonUsedUp Reason = iota
	// ReasonShared means that there is enough left, but it is withheld for other tenants.
	ReasonShared
	// ReasonOpening means that the limit is closed, or its window is stale, until older leases
	// have ended.
	ReasonOpening
	// ReasonTooLarge means that more was needed than the limit ever grants at once.
	ReasonTooLarge
	// ReasonBlocked means that the limit is blocked for the key.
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
