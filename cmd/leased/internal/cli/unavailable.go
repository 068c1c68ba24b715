package cli

import (
	"context"
	"errors"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/internal/certs"
)

// UnavailableHint lists the usual causes of an unavailable cluster.
const UnavailableHint = "check that a majority of the nodes is running, and that --endpoints has " +
	"their API addresses (--listen, port 7101 by default), not Raft, gossip or HTTP addresses; " +
	"restart a stopped node with its existing --data-dir, or create a new cluster with 'leased dev'"

// explainUnavailable adds the endpoints and a hint to the error of a request that the cluster did
// not complete. It returns other errors unchanged. Only an interrupt cancels ctx.
func (t *Target) explainUnavailable(ctx context.Context, err error, timedOut bool) error {
	endpoints := strings.Join(t.Endpoints, ", ")
	if problem, ok := errors.AsType[*certs.Problem](err); ok {
		return Errorf(ExitUnavailable, "no connection to %s: %w", endpoints, problem)
	}
	if !errors.Is(err, client.ErrUnavailable) {
		return err
	}
	if ctx.Err() != nil {
		return Errorf(ExitUnavailable,
			"the request to %s did not complete before the interrupt, and is safe to retry: %w",
			endpoints, err)
	}
	within := ""
	if timedOut {
		within = " within " + budget.FormatPer(t.Timeout)
	}
	hint := UnavailableHint
	if standalone := standaloneHint(ctx); standalone != "" {
		hint += "\n" + standalone
	}
	return Errorf(ExitUnavailable,
		"the request to %s did not complete%s, and is safe to retry: %w\n%s",
		endpoints, within, err, hint)
}
