// Package internalapi has the types through which other packages of this module use the parts of
// package client that are not public API. The methods named Internal return them.
package internalapi

import (
	"github.com/leased-io/leased/client/internal/recorder"
	"github.com/leased-io/leased/client/wallet"
	"github.com/leased-io/leased/internal/cost"
	"github.com/leased-io/leased/transport/reports/queuedepth"
)

// Limiter is the internal API of a client.Limiter or a client.Key. Its methods do not block, and
// accept a limiter that was never opened.
type Limiter interface {
	// Layout returns the current layout of costs, which is empty while the budget is unknown.
	Layout() *cost.Layout
	// Wallet returns the account in the spend ledger, or nil.
	Wallet() *wallet.Wallet
	// Queues returns the tracker of the client's waiting calls, or nil.
	Queues() *queuedepth.Tracker
	// RecordShadow adds a request that the cluster has decided without the limiter to the shadow
	// report. Rejection is the error that enforcement would have returned, or nil. It determines the
	// Verdict and Limit of o.
	RecordShadow(cost map[string]int64, rejection error, o recorder.Outcome)
	// CancelHold queues the cancellation of a NamedHold, after which its ID can be used again.
	CancelHold(id [16]byte)
}

// Accessor is a limiter of this module, or a type that embeds one.
type Accessor interface {
	Internal() Limiter
}
