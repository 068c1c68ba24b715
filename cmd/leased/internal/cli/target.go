package cli

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/transport/wire"
)

const (
	// DefaultEndpoint is the default API address of "leased serve".
	DefaultEndpoint = "127.0.0.1:7101"
	// DefaultTimeout is long enough for an election and a retry.
	DefaultTimeout = 10 * time.Second
	// completionTimeout bounds how long the shell waits for names.
	completionTimeout = 500 * time.Millisecond
)

// Target is the cluster that a command connects to, as selected by its flags.
type Target struct {
	Endpoints []string
	AuthFlags
	Timeout time.Duration
}

// AddFlags registers the connection flags on cmd and its descendants. fromEnv is the
// comma-separated default of --endpoints; empty means DefaultEndpoint.
func (t *Target) AddFlags(cmd *cobra.Command, fromEnv string) {
	endpoints := []string{DefaultEndpoint}
	if fromEnv != "" {
		endpoints = strings.Split(fromEnv, ",")
	}
	flags := cmd.PersistentFlags()
	flags.StringSliceVar(&t.Endpoints, "endpoints", endpoints,
		"API `addresses` (env "+EndpointsEnv+")")
	t.AddAuthFlags(flags)
	t.Timeout = DefaultTimeout
	DurationFlag(flags, &t.Timeout, "timeout", "time limit of a request")
}

// Call runs f with a client and the timeout. It rewrites connection errors to tell the user what to
// do.
func (t *Target) Call(ctx context.Context, f func(context.Context, *client.Client) error) error {
	callCtx, cancel := context.WithTimeout(ctx, t.Timeout)
	defer cancel()
	return t.CallWithin(callCtx, ctx, f)
}

// CallBatch is like Call for a function that makes many requests. The timeout applies to each
// response: f calls resetTimeout whenever it receives one.
func (t *Target) CallBatch(
	ctx context.Context, f func(ctx context.Context, c *client.Client, resetTimeout func()) error,
) error {
	callCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	timer := time.AfterFunc(t.Timeout, cancel)
	defer timer.Stop()
	return t.CallWithin(callCtx, ctx, func(ctx context.Context, c *client.Client) error {
		return f(ctx, c, func() { timer.Reset(t.Timeout) })
	})
}

// CallWithin runs f with a client until callCtx is done, without applying the timeout. ctx is the
// command's context, which only an interrupt cancels.
func (t *Target) CallWithin(
	callCtx, ctx context.Context, f func(context.Context, *client.Client) error,
) error {
	if t.Timeout <= 0 {
		return UsageErrorf("--timeout is %s: it must be positive", t.Timeout)
	}
	var adminToken client.Option
	t.Endpoints, adminToken = FindAdminToken(TrimAddresses(t.Endpoints))
	options := append(t.ClientOptions(ctx), adminToken)
	c, err := NewClient(t.Endpoints, options...)
	if err != nil {
		return err
	}
	err = f(wire.AsOperator(callCtx), c)
	timedOut := callCtx.Err() != nil
	// The command has finished, so an error from closing idle connections is irrelevant.
	_ = c.Close(callCtx)
	return t.explainUnavailable(ctx, err, timedOut)
}

// NewClient returns a client, or a usage error that names --endpoints if the addresses are the
// cause.
func NewClient(endpoints []string, options ...client.Option) (*client.Client, error) {
	c, err := client.New(endpoints, options...)
	if err == nil {
		return c, nil
	}
	if plain, plainErr := client.New(endpoints); plainErr == nil {
		_ = plain.Close(context.Background()) // it has made no request
		return nil, UsageErrorf("%w", err)
	}
	return nil, UsageErrorf("--endpoints: %w", err)
}

// TrimAddresses removes the spaces around addresses, as in "a:1, b:1".
func TrimAddresses(addrs []string) []string {
	all := make([]string, len(addrs))
	for i, addr := range addrs {
		all[i] = strings.TrimSpace(addr)
	}
	return all
}

// Complete returns a function that completes a command's first argument from names. It offers
// nothing if the cluster does not respond quickly.
func (t *Target) Complete(
	names func(context.Context, *client.Client) ([]string, error),
) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) (
		matches []cobra.Completion, _ cobra.ShellCompDirective,
	) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		quick := *t
		quick.Timeout = completionTimeout
		_ = quick.Call(cmd.Context(), func(ctx context.Context, c *client.Client) error {
			all, err := names(ctx, c)
			matches = slices.DeleteFunc(all, func(name string) bool {
				return !strings.HasPrefix(name, prefix)
			})
			return err
		})
		return matches, cobra.ShellCompDirectiveNoFileComp
	}
}

// BudgetNames returns the names of all budgets.
func BudgetNames(ctx context.Context, c *client.Client) ([]string, error) {
	budgets, err := c.Admin().Budgets(ctx)
	names := make([]string, len(budgets))
	for i, b := range budgets {
		names[i] = b.Budget.Name
	}
	return names, err
}
