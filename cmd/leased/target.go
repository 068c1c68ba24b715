package main

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/internal/certs"
)

const (
	// defaultEndpoint is where "leased serve" listens unless it is told otherwise.
	defaultEndpoint = "127.0.0.1:7101"
	// defaultTimeout outlasts an election and a retry.
	defaultTimeout = 10 * time.Second
	// completionTimeout bounds how long the shell waits for names.
	completionTimeout = 500 * time.Millisecond
)

// target is the cluster that a command talks to, from its flags.
type target struct {
	endpoints []string
	authFlags
	timeout time.Duration
}

// addFlags gives cmd, and the commands below it, the flags of a cluster's client. fromEnv is
// the default of --endpoints, comma-separated; empty means defaultEndpoint.
func (t *target) addFlags(cmd *cobra.Command, fromEnv string) {
	endpoints := []string{defaultEndpoint}
	if fromEnv != "" {
		endpoints = strings.Split(fromEnv, ",")
	}
	flags := cmd.PersistentFlags()
	flags.StringSliceVar(&t.endpoints, "endpoints", endpoints,
		"API `addresses` (env "+endpointsEnv+")")
	t.addAuthFlags(flags)
	t.timeout = defaultTimeout
	durationFlag(flags, &t.timeout, "timeout", "time to wait for a response")
}

// call runs f with a client of the cluster, within the timeout. Errors say what to do.
func (t *target) call(ctx context.Context, f func(context.Context, *client.Client) error) error {
	within, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	return t.within(within, ctx, f)
}

// work is call for a job of many calls: the timeout bounds how long an answer may take. f calls
// answered for each.
func (t *target) work(
	ctx context.Context, f func(ctx context.Context, c *client.Client, answered func()) error,
) error {
	within, cancel := context.WithCancel(ctx)
	defer cancel()
	patience := time.AfterFunc(t.timeout, cancel)
	defer patience.Stop()
	return t.within(within, ctx, func(ctx context.Context, c *client.Client) error {
		return f(ctx, c, func() { patience.Reset(t.timeout) })
	})
}

// within runs f with a client until within ends. ctx ends with an interrupt only.
func (t *target) within(
	within, ctx context.Context, f func(context.Context, *client.Client) error,
) error {
	if t.timeout <= 0 {
		return failf(exitUsage, "--timeout is %s: it must be positive", t.timeout)
	}
	t.endpoints = trimmed(t.endpoints)
	c, err := newClient(t.endpoints, t.clientOptions(ctx)...)
	if err != nil {
		return err
	}
	within, done := t.giveUpWithoutTLS(within, c)
	err = f(within, c)
	late := within.Err() != nil
	done()
	// The command is over; what closing says of idle connections changes nothing.
	_ = c.Close(within)
	if problem, ok := errors.AsType[*certs.Problem](err); ok {
		return failf(exitUnavailable, "no connection to %s: %w",
			strings.Join(t.endpoints, ", "), problem)
	}
	if errors.Is(err, client.ErrUnavailable) {
		why := ": is a majority of the cluster's nodes running?"
		switch {
		case ctx.Err() != nil:
			why = " before the interrupt."
		case late:
			why = " within " + t.timeout.String() + why
		}
		return failf(exitUnavailable, "no response from %s%s It is safe to retry (%w)",
			strings.Join(t.endpoints, ", "), why, err)
	}
	return err
}

// newClient returns a client, or says whether it is the endpoints that are wrong, or who it is.
func newClient(endpoints []string, options ...client.Option) (*client.Client, error) {
	c, err := client.New(endpoints, options...)
	if err == nil {
		return c, nil
	}
	if anybody, wrong := client.New(endpoints); wrong == nil {
		_ = anybody.Close(context.Background()) // it has called nobody
		return nil, failf(exitUsage, "%w", err)
	}
	return nil, failf(exitUsage, "--endpoints: %w", err)
}

// tlsPatience is how long a command goes on before it finds out whether TLS is what keeps it from
// an answer. Another attempt would not help then.
const tlsPatience = 300 * time.Millisecond

// giveUpWithoutTLS returns a context that ends early if no endpoint can be spoken to because of
// TLS. done must be called when the command is over.
func (t *target) giveUpWithoutTLS(
	ctx context.Context, c *client.Client,
) (within context.Context, done func()) {
	ctx, cancel := context.WithCancel(ctx)
	var asking sync.WaitGroup
	asking.Add(1)
	timer := time.AfterFunc(tlsPatience, func() {
		defer asking.Done()
		for _, endpoint := range t.endpoints {
			_, err := c.Admin().Status(ctx, endpoint)
			if _, ok := errors.AsType[*certs.Problem](err); !ok {
				return
			}
		}
		cancel()
	})
	return ctx, func() {
		if timer.Stop() {
			asking.Done()
		}
		cancel()
		asking.Wait()
	}
}

// trimmed returns addresses without the blanks that people write after commas.
func trimmed(addrs []string) []string {
	all := make([]string, len(addrs))
	for i, addr := range addrs {
		all[i] = strings.TrimSpace(addr)
	}
	return all
}

// complete completes the one argument of a command with those names that begin as the argument
// does. It offers none if the cluster does not answer quickly.
func (t *target) complete(
	names func(context.Context, *client.Client) ([]string, error),
) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, begin string) (
		offered []cobra.Completion, _ cobra.ShellCompDirective,
	) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		quick := *t
		quick.timeout = completionTimeout
		_ = quick.call(cmd.Context(), func(ctx context.Context, c *client.Client) error {
			all, err := names(ctx, c)
			offered = slices.DeleteFunc(all, func(name string) bool {
				return !strings.HasPrefix(name, begin)
			})
			return err
		})
		return offered, cobra.ShellCompDirectiveNoFileComp
	}
}
