package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/internal/cluster/certs"
)

const (
	// tlsProbeDelay is how long a command waits for a response before it checks whether the TLS
	// handshake fails, in which case retries cannot help.
	tlsProbeDelay = 300 * time.Millisecond
	// startupGrace is how long a command waits for a node to listen. A script may have started the
	// node in the background just before.
	startupGrace = 500 * time.Millisecond
	// nodeProbeTimeout bounds the check for a running node.
	nodeProbeTimeout = time.Second
)

// noListener matches the dial errors that show that no node is running. gRPC keeps only their text.
var noListener = regexp.MustCompile(`connection refused|actively refused|no such host`)

// stderrKey is the context key of the command's standard error.
type stderrKey struct{}

// cancelIfUnreachable returns a context that is cancelled early if TLS fails with every endpoint,
// or if no node is running. With an explicit --timeout, it reports the latter and keeps waiting.
// The caller must call done when the command has finished.
func (t *Target) cancelIfUnreachable(
	ctx context.Context, c *client.Client, options []client.Option,
) (_ context.Context, done func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var probes sync.WaitGroup
	after := func(delay time.Duration, probe func()) {
		probes.Go(func() {
			select {
			case <-time.After(delay):
				probe()
			case <-ctx.Done():
			}
		})
	}
	after(tlsProbeDelay, func() {
		for _, endpoint := range t.Endpoints {
			_, err := c.Admin().Status(ctx, endpoint)
			if _, ok := errors.AsType[*certs.Problem](err); !ok {
				return
			}
		}
		cancel(nil)
	})
	after(startupGrace, func() {
		stderr, _ := ctx.Value(stderrKey{}).(io.Writer)
		switch err := t.probeNodes(ctx, options); {
		case err == nil:
		case t.flagSet == nil || !t.flagSet.Changed("timeout"):
			cancel(err)
		case stderr != nil:
			fmt.Fprintf(stderr, "leased: no node is running at %s yet: waiting until --timeout; %s\n",
				strings.Join(t.Endpoints, ", "), StartHint)
		}
	})
	return ctx, func() {
		cancel(nil)
		probes.Wait()
	}
}

// StartHint says what to do if no node is running.
const StartHint = "start one with 'leased dev' or 'leased serve --bootstrap-expect 1', or name " +
	"another with --endpoints"

// errNoNode is returned when no endpoint accepts a connection.
var errNoNode = errors.New("no node is running")

// noNodeError has the text of a probe's error, and also matches the error of the request. A node
// may have applied that request before it stopped.
type noNodeError struct {
	error
	request error
}

func (e noNodeError) Unwrap() []error { return []error{e.error, e.request} }

// probeNodes returns an error that matches errNoNode if no endpoint has a listener. It uses a new
// client, because an existing one reports its last failure until it dials again.
func (t *Target) probeNodes(ctx context.Context, options []client.Option) error {
	c, err := client.New(t.Endpoints, options...)
	if err != nil {
		return nil //nolint:nilerr // nothing is known about the nodes
	}
	ctx, cancel := context.WithTimeout(ctx, nodeProbeTimeout)
	defer cancel()
	defer func() { _ = c.Close(ctx) }() // it has no leases to return
	causes := make([]string, len(t.Endpoints))
	var requests sync.WaitGroup
	for i, endpoint := range t.Endpoints {
		requests.Go(func() {
			if _, err := c.Admin().Status(ctx, endpoint); err != nil {
				causes[i] = noListener.FindString(err.Error())
			}
		})
	}
	requests.Wait()
	if slices.Contains(causes, "") {
		return nil
	}
	slices.Sort(causes)
	return Errorf(ExitUnavailable, "%w at %s (%s): %s", errNoNode, strings.Join(t.Endpoints, ", "),
		strings.Join(slices.Compact(causes), ", "), cmp.Or(standaloneHint(ctx), StartHint))
}
