package llm

import (
	"time"

	"github.com/leased-io/leased/client/llm/dialect"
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

// Rejection is the reason for which a Transport rejected a request.
type Rejection string

// The reasons for a rejection.
const (
	RejectedLimit       Rejection = "limit"       // a limit had no capacity within the request's wait
	RejectedBlocked     Rejection = "blocked"     // a limit or the account is blocked
	RejectedTooLarge    Rejection = "too_large"   // a limit is less than the smallest possible cost
	RejectedPaused      Rejection = "paused"      // the provider's backoff outlasts the wait
	RejectedUnavailable Rejection = "unavailable" // the cluster did not respond
	RejectedOverloaded  Rejection = "overloaded"  // a queue or table of this process is full
	RejectedNoPrice     Rejection = "no_price"    // a budget limits money, and the model has no price
)
