package internalapi

import (
	"context"
	"errors"
	"time"
)

// NamedHold has the cluster store a limiter's reservation under an ID of the caller. Any process can
// then settle it with client.Reservations, and it stays open when the limiter is closed. The request
// bypasses the lease cache, unless only a lease can admit it.
type NamedHold struct {
	// ID is the client.ReservationID, decoded.
	ID [16]byte
	// Lifetime is after how long the cluster counts the reservation as used.
	Lifetime time.Duration
}

// ErrRepeated is the cause of the verdict Invalid if the cluster has the reservation of a NamedHold
// already. Nothing was charged again.
var ErrRepeated = errors.New("the reservation exists already")

type namedHoldKey struct{}

// WithNamedHold returns a context for one call of Admit with client.HoldReservation.
func WithNamedHold(ctx context.Context, h *NamedHold) context.Context {
	return context.WithValue(ctx, namedHoldKey{}, h)
}

// NamedHoldOf returns the argument of WithNamedHold, or nil.
func NamedHoldOf(ctx context.Context) *NamedHold {
	h, _ := ctx.Value(namedHoldKey{}).(*NamedHold)
	return h
}
