package servecmd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
)

// startRetryInterval is how often a starting gateway checks whether the cluster is set up.
const startRetryInterval = time.Second

// retryStart calls start until timeout while it fails for want of the cluster, a permission or a
// budget, which a deployment may create at the same time. It returns the last error.
func retryStart(
	ctx context.Context, timeout time.Duration, logger *slog.Logger, start func() error,
) error {
	deadline, logged := time.Now().Add(timeout), cli.ExitOK
	for {
		err := start()
		code := cli.ExitCodeOf(err)
		if code != cli.ExitUnavailable && code != cli.ExitNotAllowed && code != cli.ExitNotFound ||
			!time.Now().Before(deadline) {
			if errors.Is(err, client.ErrUnavailable) {
				return fmt.Errorf("%w; if no node is running, %s", err, cli.StartHint)
			}
			return err
		}
		if code != logged {
			logger.Warn("the gateway cannot start yet, and retries until --start-timeout", "error", err)
			logged = code
		}
		select {
		case <-time.After(startRetryInterval):
		case <-ctx.Done():
			return err
		}
	}
}
