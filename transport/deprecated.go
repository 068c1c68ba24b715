package transport

import "github.com/leased-io/leased/transport/wire"

// Names in the status of a failed call.
//
// Deprecated: use the constants of the same names in package transport/wire.
const (
	ErrorDomain          = wire.ErrorDomain
	LeaderTrailer        = wire.LeaderTrailer
	RevisionKey          = wire.RevisionKey
	ReasonCalendar       = wire.ReasonCalendar
	ReasonConflict       = wire.ReasonConflict
	ReasonFull           = wire.ReasonFull
	ReasonInternal       = wire.ReasonInternal
	ReasonInvalid        = wire.ReasonInvalid
	ReasonMisfit         = wire.ReasonMisfit
	ReasonNotLeader      = wire.ReasonNotLeader
	ReasonNotNew         = wire.ReasonNotNew
	ReasonOutcomeUnknown = wire.ReasonOutcomeUnknown
	ReasonOverloaded     = wire.ReasonOverloaded
	ReasonQuorum         = wire.ReasonQuorum
	ReasonUnknownBudget  = wire.ReasonUnknownBudget
)
