package budgetcmd

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
)

// NewReserve returns "leased reserve".
func NewReserve(endpoints string) *cobra.Command {
	var (
		cost     = costFlag{}
		key      string
		labels   = cli.LabelFlag{}
		lifetime = client.DefaultReservationLifetime
		maxWait  time.Duration
	)
	target := &cli.Target{}
	cmd := &cobra.Command{
		Use:   "reserve BUDGET --cost METRIC=N",
		Short: "Reserve credits from a script and print the reservation ID",
		Long: `Reserve credits that the cluster holds until 'leased settle' reports the actual usage.
Either the whole cost is reserved or nothing is. Start the work immediately, because the cost is
charged to the current window.

Keep the ID on standard output secret: any client that has it can settle the reservation. A
reservation that expires before it is settled counts as fully used.`,
		Example: `  id=$(leased reserve llm --cost tokens=4000 --for 10m --max-wait 30s) || exit
  leased settle "$id" --used tokens=612`,
		Args:              cli.OneArg,
		ValidArgsFunction: target.Complete(cli.BudgetNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case len(cost) == 0:
				return cli.UsageErrorf("reserve needs --cost METRIC=N, once for each metric")
			case maxWait < 0:
				return cli.UsageErrorf("--max-wait is %s: it must not be negative", maxWait)
			}
			options := []client.LimiterOption{client.WithKey(key), client.ReservationLifetime(lifetime)}
			if len(labels) > 0 {
				options = append(options, client.WithLabels(labels))
			}
			id := client.NewReservationID()
			extended := *target
			extended.Timeout += maxWait
			err := extended.Call(cmd.Context(), func(ctx context.Context, c *client.Client) error {
				_, err := c.Reservations().TryReserve(ctx, id, args[0], client.Cost(cost), options...)
				if errors.Is(err, client.ErrDenied) && maxWait > 0 {
					err = waitToReserve(ctx, c, maxWait, err, id, args[0], client.Cost(cost), options)
				}
				if denied, ok := errors.AsType[*client.DeniedError](err); ok && denied.StillReserved {
					_ = c.Reservations().Cancel(ctx, id) // otherwise it expires
				}
				return explainUnknownBudget(ctx, c, args[0], err)
			})
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), id)
			return err
		},
	}
	cmd.Flags().Var(cost, "cost", "amount to reserve (repeat for each metric)")
	cmd.Flags().StringVar(&key, "key", "", "account `key` in a keyed budget")
	cmd.Flags().Var(labels, "label", "a label of the account's key (repeatable)")
	cli.DurationFlag(cmd.Flags(), &lifetime, "for", "time until the reservation expires; 1s..24h")
	cli.DurationFlag(cmd.Flags(), &maxWait, "max-wait",
		"how long to wait for credits; 0s: do not wait")
	target.AddFlags(cmd, endpoints)
	return cmd
}

// waitToReserve waits up to maxWait for credits and reserves them. denied is the error of the first
// attempt, which it returns if the wait times out.
func waitToReserve(
	ctx context.Context, c *client.Client, maxWait time.Duration, denied error,
	id client.ReservationID, name string, cost client.Cost, options []client.LimiterOption,
) error {
	waitCtx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	_, err := c.Reservations().Reserve(waitCtx, id, name, cost, options...)
	if !errors.Is(err, client.ErrUnavailable) || ctx.Err() != nil {
		return err
	}
	// The wait timed out during a request. Cancel the reservation that the request may have created,
	// because the caller will not settle it.
	err = c.Reservations().Cancel(ctx, id)
	if err == nil || errors.Is(err, client.ErrUnknownReservation) {
		return denied
	}
	return err
}

// NewSettle returns "leased settle".
func NewSettle(endpoints string) *cobra.Command {
	var (
		used   = costFlag{}
		cancel bool
	)
	target := &cli.Target{}
	cmd := &cobra.Command{
		Use:   "settle ID",
		Short: "Report the actual usage of a reservation",
		Long: `Report the actual usage of a reservation, using the ID that 'leased reserve' printed.
Metrics that --used omits count as fully used. Unused credits return to the budget if the charged
window is still open; usage above the reservation is recorded as debt.

A reservation is settled only once. Retrying is safe: for 10 minutes, a retry with the same usage
succeeds.`,
		Example: `  leased settle "$id" --used tokens=612
  leased settle "$id" --cancel`,
		Args:              cli.OneArg,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			if cancel && len(used) > 0 {
				return cli.UsageErrorf("--cancel and --used are mutually exclusive")
			}
			return target.Call(cmd.Context(), func(ctx context.Context, c *client.Client) error {
				id := client.ReservationID(args[0])
				if cancel {
					return c.Reservations().Cancel(ctx, id)
				}
				_, err := c.Reservations().Settle(ctx, id, client.Cost(used))
				return err
			})
		},
	}
	cmd.Flags().Var(used, "used", "amount used (repeat for each metric)")
	cmd.Flags().BoolVar(&cancel, "cancel", false, "cancel the reservation: nothing was used")
	target.AddFlags(cmd, endpoints)
	return cmd
}

// costFlag is the value of a repeatable METRIC=N flag.
type costFlag client.Cost

func (c costFlag) Type() string { return "metric=n" }

func (c costFlag) String() string {
	parts := make([]string, 0, len(c))
	for _, name := range slices.Sorted(maps.Keys(c)) {
		parts = append(parts, fmt.Sprintf("%s=%d", name, c[name]))
	}
	return strings.Join(parts, ",")
}

func (c costFlag) Set(text string) error {
	name, value, ok := cutAssignment(text)
	metric := money.ImpliedMetric(name, value)
	if _, duplicate := c[metric]; !ok || name == "" || duplicate {
		return errors.New("want METRIC=N, with each metric at most once")
	}
	n, err := parseAmountOf(budget.Selector{Metric: name}, metric, value)
	c[metric] = int64(n)
	return err
}
