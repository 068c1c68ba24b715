package llm

import (
	"time"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/metering"
)

// Report describes a request that was settled or rejected. See Transport.Observe.
type Report struct {
	Model  string // as the request names it; empty for files and batch jobs
	Family string
	// Usage is what the provider bills. It is zero if the request was rejected or never sent.
	Usage dialect.Usage
	// Microdollars is the price of Usage; 0 if Transport.Prices has none for the model.
	Microdollars int64
	// Waited is how long the request waited for capacity and for pauses.
	Waited time.Duration
	// Rejected is why the Transport rejected the request; empty if it did not.
	Rejected Rejection
	// Budget is the budget that rejected the request, if one did.
	Budget string
	// FailedOver reports an attempt that was charged only to the upstream's budget. See WithFailover.
	FailedOver bool
}

// Rejection is the reason for which a Transport rejected a request. It is a string type.
type Rejection = metering.Rejection

// The reasons for a rejection.
const (
	// RejectedLimit ("limit") means that a limit had no capacity within the request's wait.
	RejectedLimit Rejection = metering.RejectedLimit
	// RejectedBlocked ("blocked") means that a limit or the account is blocked.
	RejectedBlocked Rejection = metering.RejectedBlocked
	// RejectedTooLarge ("too_large") means that a limit is less than the smallest possible cost.
	RejectedTooLarge Rejection = metering.RejectedTooLarge
	// RejectedPaused ("paused") means that the provider's backoff outlasts the wait.
	RejectedPaused Rejection = metering.RejectedPaused
	// RejectedUnavailable ("unavailable") means that the cluster did not respond.
	RejectedUnavailable Rejection = metering.RejectedUnavailable
	// RejectedOverloaded ("overloaded") means that a queue or table of this process is full.
	RejectedOverloaded Rejection = metering.RejectedOverloaded
	// RejectedNoPrice ("no_price") means that a budget limits money, and the model has no price.
	RejectedNoPrice Rejection = metering.RejectedNoPrice
)
