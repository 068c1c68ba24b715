package internalapi

import (
	"context"
	"errors"
	"time"
)

// NamedHold has the cluster store a request's charge under an ID of the caller, so that a retry
// from any process is charged nothing. If the request is a reservation, any process can settle it
// with client.Reservations, and it stays open when the limiter is closed. The request bypasses the
// lease cache, unless only a lease can admit it.
type NamedHold struct {
	// ID is the client.ReservationID, decoded.
	ID [16]byte
	// Lifetime is after how long the cluster counts the reservation as used.
	Lifetime time.Duration
	// MayUseCache lets leased credits admit the request. The cluster then does not learn of the ID.
	MayUseCache bool
	// KeepOpen replaces the limiter's ReservationLifetime with the cluster's maximum.
	KeepOpen bool
}

// BypassesCache reports whether only the cluster may decide. h may be nil.
func (h *NamedHold) BypassesCache() bool { return h != nil && !h.MayUseCache }

// ForPart returns the hold of part i of a request, which needs its own ID. h may be nil.
func (h *NamedHold) ForPart(i int) *NamedHold {
	if h != nil && i > 0 {
		h = new(*h)
		h.ID[0] += byte(i)
	}
	return h
}

// ErrRepeated is the cause of the verdict Invalid if the cluster has the reservation of a NamedHold
// already. Nothing was charged again.
var ErrRepeated = errors.New("the reservation exists already")

type namedHoldKey struct{}

// WithNamedHold returns a context for one call of Admit or AdmitAll. HoldSlot ignores h.
func WithNamedHold(ctx context.Context, h *NamedHold) context.Context {
	return context.WithValue(ctx, namedHoldKey{}, h)
}

// NamedHoldOf returns the argument of WithNamedHold, or nil.
func NamedHoldOf(ctx context.Context) *NamedHold {
	h, _ := ctx.Value(namedHoldKey{}).(*NamedHold)
	return h
}
