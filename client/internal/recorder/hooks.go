package recorder

// Package client sets these functions, which keeps them out of its public API.
var (
	// Observe records a request that the cluster has decided without a limiter. The limiter is a
	// *client.Limiter, a client.Key, or a wallet's policy. Rejection is the error that enforcement
	// would have returned, or nil. It determines the Verdict and Limit of o.
	Observe func(limiter any, cost map[string]int64, rejection error, o Outcome)
	// WouldReject reports whether only shadow mode has admitted an open *client.Reservation.
	WouldReject func(reservation any) bool
)
