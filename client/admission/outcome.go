package admission

import (
	"context"
	"errors"
	"fmt"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/client/admission/errs"
	"github.com/leased-io/leased/internal/certs"
)

// Outcome classifies a decision. A front end maps each outcome to one status of its protocol.
type Outcome uint8

// The outcomes. Only Allowed lets the caller proceed.
const (
	// Allowed means that the request was admitted.
	Allowed Outcome = iota + 1
	// Denied means that a limit has too few credits. If the error matches client.ErrTooLarge, it
	// never has enough.
	Denied
	// Unavailable means that the cluster did not respond, or that the request or the service has
	// ended. Callers may fail open on it, so no error of configuration has this outcome.
	Unavailable
	// Forbidden means that the caller lacks permission or, with authz.ErrUnauthenticated, a valid
	// token. The outcome does not depend on whether the budget exists. It is also the outcome if the
	// cluster rejects the service's own credentials.
	Forbidden
	// Invalid means that the request is malformed, does not fit the budget, or names a handle that
	// is no longer open.
	Invalid
	// UnknownBudget means that the budget does not exist.
	UnknownBudget
	// Overloaded means that a queue or table of this process or of the cluster is full, or that the
	// cluster responds too slowly. Callers must not fail open on it.
	Overloaded
)

var outcomeNames = [...]string{
	Allowed: "allowed", Denied: "denied", Unavailable: "unavailable", Forbidden: "forbidden",
	Invalid: "invalid", UnknownBudget: "unknown budget", Overloaded: "overloaded",
}

// String returns the name of the outcome.
func (o Outcome) String() string {
	if o == 0 || int(o) >= len(outcomeNames) {
		return fmt.Sprintf("outcome %d", uint8(o))
	}
	return outcomeNames[o]
}

// The errors of this package. Match them with errors.Is.
var (
	// ErrUnknownHandle is returned when a handle has expired, was settled or released, or was not
	// issued by this service.
	ErrUnknownHandle = errors.New("leased: unknown or expired id")
	// ErrShutdown is the cause with which a server cancels its requests when it shuts down. It tells
	// Service.Hold that the caller has not disconnected.
	ErrShutdown = fmt.Errorf("leased: the server is shutting down: %w", context.Canceled)
)

// classes has the outcome of each error. The first match counts.
var classes = []struct {
	err     error
	outcome Outcome
}{
	{client.ErrDenied, Denied},
	{client.ErrTooLarge, Denied},
	{client.ErrNotAllowed, Forbidden},
	{authz.ErrUnauthenticated, Forbidden},
	{certs.ErrUntrusted, Forbidden},
	{client.ErrUnknownBudget, UnknownBudget},
	{client.ErrOverloaded, Overloaded},
	{client.ErrTooManyKeys, Overloaded},
	{client.ErrNoRoom, Overloaded}, // which admin.ErrFull matches too
	{client.ErrUnavailable, Unavailable},
	{client.ErrPending, Unavailable},
	{client.ErrClosed, Unavailable},
	{client.ErrInvalid, Invalid},
	{admin.ErrMisfit, Invalid},
	{admin.ErrUnsupported, Invalid},
	{client.ErrCost, Invalid},
	{client.ErrSettled, Invalid},
	{client.ErrExpired, Invalid},
	{client.ErrUnknownReservation, Invalid},
	{client.ErrSlotLost, Invalid},
	{ErrUnknownHandle, Invalid},
}

// Classify returns the outcome for an error of this package or of a limiter, and Allowed for nil.
// For any other error, including that of a context, it returns Unavailable and false.
func Classify(err error) (o Outcome, known bool) {
	if err == nil {
		return Allowed, true
	}
	for _, c := range classes {
		if errors.Is(err, c.err) {
			return c.outcome, true
		}
	}
	if _, ok := errors.AsType[*budget.FieldError](err); ok {
		return Invalid, true
	}
	return Unavailable, false
}

func invalidf(format string, args ...any) error {
	return errs.Errorf(client.ErrInvalid, format, args...)
}
