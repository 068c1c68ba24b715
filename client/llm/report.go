package llm

import "github.com/leased-io/leased/client/llm/metering"

// Report is the argument of Transport.Observe. See [metering.Report] for its fields.
type Report = metering.Report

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
