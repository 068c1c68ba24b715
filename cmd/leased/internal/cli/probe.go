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

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/internal/certs"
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
// or if no node is running. Its cause says which. With an explicit --timeout, it reports the latter
// and keeps waiting. The caller must call done when the command has finished.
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
		var err error
		for _, endpoint := range t.Endpoints {
			_, err = c.Admin().Status(ctx, endpoint)
			if _, ok := errors.AsType[*certs.Problem](err); !ok {
				return
			}
		}
		cancel(err)
	})
	after(startupGrace, func() {
		stderr, _ := ctx.Value(stderrKey{}).(io.Writer)
		switch err := noNodeError(ctx, t.Endpoints, t.probeNodes(ctx, options)); {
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
const StartHint = "check --endpoints, restart stopped nodes with their existing --data-dir, or " +
	"create a new cluster with 'leased dev' or 'leased serve --bootstrap-expect 1'"

// errNoNode is returned when no endpoint accepts a connection.
var errNoNode = errors.New("no node is running")

// diagnosedError has the text of a diagnosis, and also matches the error of the request. A node
// may have applied that request before it stopped.
type diagnosedError struct {
	error
	request error
}

func (e diagnosedError) Unwrap() []error { return []error{e.error, e.request} }

// probeNodes requests the status of every endpoint, and returns the errors in the same order. It
// uses a new client, because an existing one reports its last failure until it dials again.
func (t *Target) probeNodes(ctx context.Context, options []client.Option) []error {
	errs := make([]error, len(t.Endpoints))
	c, err := client.New(t.Endpoints, options...)
	if err != nil {
		return slices.Repeat([]error{err}, len(errs))
	}
	ctx, cancel := context.WithTimeout(ctx, nodeProbeTimeout)
	defer cancel()
	defer func() { _ = c.Close(ctx) }() // it has no leases to return
	var requests sync.WaitGroup
	for i, endpoint := range t.Endpoints {
		requests.Go(func() { _, errs[i] = c.Admin().Status(ctx, endpoint) })
	}
	requests.Wait()
	return errs
}

// noNodeError returns an error that matches errNoNode if the results of probeNodes show that no
// endpoint has a listener, and otherwise nil.
func noNodeError(ctx context.Context, endpoints []string, probed []error) error {
	causes := make([]string, len(probed))
	for i, err := range probed {
		if err != nil {
			causes[i] = noListener.FindString(err.Error())
		}
	}
	if slices.Contains(causes, "") {
		return nil
	}
	slices.Sort(causes)
	return Errorf(ExitUnavailable, "%w at %s (%s): %s", errNoNode, strings.Join(endpoints, ", "),
		strings.Join(slices.Compact(causes), ", "), cmp.Or(standaloneHint(ctx), StartHint))
}

// explainUnavailable probes the endpoints to explain why a request failed with err. The result has
// a line for each endpoint that is not an API address, and one for all others.
func (t *Target) explainUnavailable(
	ctx context.Context, options []client.Option, err error, timedOut bool,
) error {
	probed := t.probeNodes(ctx, options)
	probeCtx, cancel := context.WithTimeout(ctx, nodeProbeTimeout)
	defer cancel()
	problems := make([]error, len(probed))
	var probes sync.WaitGroup
	for i, endpoint := range t.Endpoints {
		probes.Go(func() {
			if probed[i] != nil && isWrongPort(probeCtx, endpoint, probed[i]) {
				problems[i] = wrongPortError(endpoint)
			}
		})
	}
	probes.Wait()
	var others []string
	var otherErrs []error
	detail := " (" + describeRequestError(err) + ")"
	for i, endpoint := range t.Endpoints {
		if problems[i] == nil {
			others, otherErrs = append(others, endpoint), append(otherErrs, probed[i])
		} else if strings.Contains(detail, endpoint+": ") {
			detail = "" // it is about an endpoint that has its own line
		}
	}
	if len(others) > 0 {
		why := ": is a majority of the cluster's nodes running?"
		switch {
		case ctx.Err() != nil:
			why = " before the interrupt."
		case timedOut:
			why = " within " + budget.FormatPer(t.Timeout) + why
		}
		what := "no response from " + strings.Join(others, ", ")
		if i := slices.Index(otherErrs, nil); i >= 0 {
			what = "the node at " + others[i] + " is running, but the request did not complete"
		}
		problems = append(problems, cmp.Or(noNodeError(ctx, others, otherErrs),
			Errorf(ExitUnavailable, "%s%s It is safe to retry%s", what, why, detail)))
	}
	return diagnosedError{errors.Join(problems...), err}
}
