package gatewayserver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/leased-io/leased/client"
)

// startRetryInterval is how often a starting gateway checks whether the cluster is set up.
const startRetryInterval = time.Second

// retryable are the errors for want of a permission, a budget or the cluster, which a deployment
// may create at the same time as the gateway.
var retryable = []error{client.ErrNotAllowed, client.ErrUnknownBudget, client.ErrUnavailable}

// startError has its own message, and matches only its kind, an error of package client.
type startError struct {
	error
	kind error
}

func (e startError) Unwrap() error { return e.kind }

func invalidf(format string, args ...any) error {
	return startError{fmt.Errorf(format, args...), client.ErrInvalid}
}

func unknownBudget(name, advice string) error {
	return startError{fmt.Errorf("budget %q does not exist: %s", name, advice),
		client.ErrUnknownBudget}
}

// retryStart calls start until timeout while its error is retryable. It returns the last error.
func retryStart(
	ctx context.Context, timeout time.Duration, logger *slog.Logger, start func() error,
) error {
	deadline, logged := time.Now().Add(timeout), -1
	for {
		err := start()
		cause := slices.IndexFunc(retryable, func(e error) bool { return errors.Is(err, e) })
		if cause < 0 || !time.Now().Before(deadline) {
			return err
		}
		if cause != logged {
			logger.Warn("the gateway cannot start yet, and retries until --start-timeout",
				"error", err)
			logged = cause
		}
		select {
		case <-time.After(startRetryInterval):
		case <-ctx.Done():
			return err
		}
	}
}
