package metering

import (
	"time"

	"github.com/leased-io/leased/client/llm/dialect"
)

// Report describes a request that was settled or rejected. It converts to llm.Report, which
// documents the fields.
type Report struct {
	Model        string
	Family       string
	Usage        dialect.Usage
	Microdollars int64
	Waited       time.Duration
	Rejected     Rejection
	Budget       string
	FailedOver   bool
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
