// Package errs has the errors that the admission service and its authorizer share. Each matches an
// error of package client, from which admission.Classify derives the outcome.
//
// The Go API of this package may change in any release.
package errs

import (
	"errors"
	"fmt"

	"github.com/leased-io/leased/client"
)

// OwnCredentialsAdvice says how to repair credentials of the service that the cluster rejects.
const OwnCredentialsAdvice = "the agent needs a token with only the permissions lease and change " +
	"on its budgets, even for an embedded node: create it with 'leased access token', and pass it " +
	"in --token-file or LEASED_TOKEN"

var (
	// ErrOutage is matched by the error of a call that an outage has ended.
	ErrOutage = fmt.Errorf("%w: it does not respond", client.ErrUnavailable)
	// ErrSlow is the error of a call that has timed out although the cluster responds.
	ErrSlow = Errorf(client.ErrOverloaded, "the cluster responds, but has not decided in time")
	// ErrTooManyWaiting is the error of a request that cannot wait or hold slots, because too many do.
	ErrTooManyWaiting = Errorf(client.ErrOverloaded, "too many requests are waiting or hold slots")
	// ErrIncompleteCost is matched by the error of a cost that must name all metrics, and does not.
	ErrIncompleteCost = Errorf(client.ErrInvalid, "cost: is incomplete")
	// ErrOwnCredentials is matched by the error of a caller that cannot be authorized, because the
	// cluster rejects the service's token or certificate.
	ErrOwnCredentials = Errorf(client.ErrNotAllowed, "the agent's own credentials do not work")
	// ErrClosed is returned after the service has been closed.
	ErrClosed = Errorf(client.ErrClosed, "the admission service is closed")
)

// IsTransient reports whether a waiting request retries after an error.
func IsTransient(err error) bool { return errors.Is(err, ErrOutage) || errors.Is(err, ErrSlow) }

// classifiedError has its own message, and matches a sentinel error.
type classifiedError struct {
	sentinel error
	message  string
}

func (e classifiedError) Error() string { return "leased: " + e.message }
func (e classifiedError) Unwrap() error { return e.sentinel }

// IsLocal reports whether an error comes from Errorf, and so not from the cluster.
func IsLocal(err error) bool {
	_, local := errors.AsType[classifiedError](err)
	return local
}

// Errorf returns an error that matches sentinel and nothing else.
func Errorf(sentinel error, format string, args ...any) error {
	return classifiedError{sentinel, fmt.Sprintf(format, args...)}
}
