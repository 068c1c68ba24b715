package metering

import (
	"time"

	"github.com/leased-io/leased/client/llm/dialect"
)

// Report describes a request that was settled or rejected.
type Report struct {
	Model  string // as the request names it; empty for files and batch jobs
	Family string
	// Usage is what the provider bills. It is zero if the request was rejected or never sent.
	Usage dialect.Usage
	// Microdollars is the price of Usage; 0 if Config.Prices has none for the model.
	Microdollars int64
	// Waited is how long the request waited for capacity and for pauses.
	Waited time.Duration
	// Rejected is why the request was rejected; empty if it was not.
	Rejected Rejection
	// Budget is the budget that rejected the request, if one did.
	Budget string
	// FailedOver reports an attempt that was charged only to the upstream's budget.
	// See llm.WithFailover.
	FailedOver bool
}

// Rejection is the reason for which a request was rejected.
type Rejection string

// The reasons for a rejection, which package llm documents.
const (
	RejectedLimit       Rejection = "limit"
	RejectedBlocked     Rejection = "blocked"
	RejectedTooLarge    Rejection = "too_large"
	RejectedPaused      Rejection = "paused"
	RejectedUnavailable Rejection = "unavailable"
	RejectedOverloaded  Rejection = "overloaded"
	RejectedNoPrice     Rejection = "no_price"
)
