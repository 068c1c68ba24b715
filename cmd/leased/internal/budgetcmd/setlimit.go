package budgetcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
)

const setLimitHelp = "" +
	`Override the amount of a limit for all accounts, or for one account with --key. The
override lasts until --clear, or for the duration given by --for. Applying the budget again keeps
the override, except that a new amount ends an override for all accounts. 'leased budget get NAME'
shows the overrides and when they expire.

An override for all accounts does not apply to keys whose plan sets the limit; change a plan with
'leased budget patch --plan'. An AMOUNT of 0 blocks the limit for every key, whatever its plan,
override or credits, or with --key for that key. Their settings apply again when the block ends.

For single keys, prefer 'leased key set' and 'leased key block'.` + amountHelp

const setLimitExamples = "  leased budget set-limit llm tokens 300_000 --for 2h\n" +
	"  leased budget set-limit llm requests/1m 0    # block all callers\n" +
	"  leased budget set-limit llm requests/1m --clear\n" +
	"  leased budget set-limit team-spend '$750' --for 1d"

func newSetLimit(target *cli.Target) *cobra.Command {
	var (
		set      admin.LimitSetting
		revision revisionFlag
		burst    = burstFlag("0")
		names    = nameFlags{setsAmount: true}
		ask      confirmation
	)
	cmd := &cobra.Command{
		Use:     "set-limit NAME LIMIT AMOUNT",
		Short:   "Override or block a limit, for all keys or for one key",
		Long:    setLimitHelp,
		Example: setLimitExamples,
		Args: func(cmd *cobra.Command, args []string) error {
			if set.Clear || len(args) == 2 { // RunE explains the choice of AMOUNT or --clear
				return cli.MaxArgs(3, "NAME", "LIMIT")(cmd, args)
			}
			if len(args) == 1 {
				return fmt.Errorf("%w; %s", cli.RequireArgs(args, "NAME", "LIMIT", "AMOUNT"), quoteHint)
			}
			return cli.MaxArgs(3, "NAME", "LIMIT", "AMOUNT")(cmd, args)
		},
		ValidArgsFunction: target.Complete(cli.BudgetNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 2 && money.InDollars(args[1]) {
				args = []string{args[0], money.Unit(money.Metric), args[1]}
			}
			if set.Clear == (len(args) == 3) {
				return cli.UsageErrorf("set-limit requires NAME, LIMIT and either an AMOUNT or --clear, "+
					"but not both; %s", quoteHint)
			}
			if n, err := strconv.ParseInt(string(burst), 0, 64); set.Clear && (n != 0 || err != nil) {
				return cli.UsageErrorf("--burst is not allowed with --clear")
			}
			name, err := parseSelector(args[1])
			if err == nil && !set.Clear { // report a malformed amount before any request
				_, _, err = burst.amounts(name, money.ImpliedMetric(name.Metric, args[2]), args[2])
			}
			if err != nil {
				return err
			}
			if err := names.resolve(cmd, target, &args[0], &set.Key, false); err != nil {
				return err
			}
			limit, err := resolveLimit(cmd, target, args[0], name)
			if err == nil && !set.Clear {
				set.Amount, set.Burst, err = burst.amounts(name, limit.Metric, args[2])
			}
			if err != nil {
				return err
			}
			set.Metric, set.Per, set.Kind, set.Zone = limit.Metric, limit.Per, limit.Kind, limit.Zone
			if err := ask.preview(cmd, target, setLimitPreview(args[0], set, limit)); err != nil {
				return err
			}
			if ask.dryRun {
				return checkSetLimit(cmd, target, args[0], set, revision.revision)
			}
			return setLimit(cmd, target, args[0], set, limit, revision.conditions())
		},
	}
	cmd.Flags().Var(&burst, "burst",
		"token bucket capacity in `credits`, or in dollars if AMOUNT is; 0: scale with the amount")
	cmd.Flags().StringVar(&set.Key, "key", "", "account `key` in a keyed budget")
	cli.DurationFlag(cmd.Flags(), &set.For, "for", "override duration, in cluster time; "+
		"0s: until --clear")
	cmd.Flags().BoolVar(&set.Clear, "clear", false, "remove the override")
	revision.addFlag(cmd, false)
	names.addFlags(cmd)
	ask.addFlags(cmd)
	return cmd
}

// setLimitPreview checks that the limit exists, and warns if the setting blocks all keys.
func setLimitPreview(name string, set admin.LimitSetting, limit budget.Selector) previewer {
	return func(ctx context.Context, c *client.Client, _ func()) ([]string, error) {
		status, err := c.Admin().Exact().GetBudget(ctx, name, set.Key)
		if err != nil {
			return nil, explainUnknownBudget(ctx, c, name, err)
		}
		found, err := limit.Select(status.Budget.Limits)
		if err != nil {
			return nil, usageError(err)
		}
		if set.Clear || set.Amount > 0 || set.Key != "" {
			return nil, nil
		}
		return []string{fmt.Sprintf("budget %s: an amount of 0 blocks %s: it denies all requests", name,
			status.Budget.Limits[found[0]].Title(status.Budget.Limits))}, nil
	}
}

// checkSetLimit is the dry run of setLimit. A write that expects an impossible revision passes the
// checks of validity and permission, and then fails with a conflict that has the current revision.
func checkSetLimit(
	cmd *cobra.Command, target *cli.Target, name string, set admin.LimitSetting, expect uint64,
) error {
	return target.Call(cmd.Context(), func(ctx context.Context, c *client.Client) error {
		_, err := c.Admin().SetLimit(ctx, name, set, admin.IfRevision(math.MaxInt64))
		conflict, ok := errors.AsType[*admin.ConflictError](err)
		if !ok || expect != 0 && expect != conflict.Revision {
			return err
		}
		return printDryRun(cmd, name, "changed")
	})
}

func setLimit(
	cmd *cobra.Command, target *cli.Target, name string, set admin.LimitSetting,
	limit budget.Selector, conditions []admin.Condition,
) error {
	return target.Call(cmd.Context(), func(ctx context.Context, c *client.Client) error {
		result, err := c.Admin().SetLimit(ctx, name, set, conditions...)
		if err != nil {
			return explainUnknownBudget(ctx, c, name, err)
		}
		printChange(cmd.OutOrStdout(), name, result)
		if set.Key == "" && set.Amount > 0 {
			printUnaffectedPlans(ctx, cmd.OutOrStdout(), c.Admin(), name, limit)
		}
		return nil
	})
}

// burstFlag is the text of --burst, whose unit is known only when the limit is.
type burstFlag string

func (f *burstFlag) Set(text string) error { *f = burstFlag(text); return nil }
func (f *burstFlag) String() string        { return string(*f) }
func (*burstFlag) Type() string            { return "int64" } // the released type of the flag

// amounts parses an amount and the burst, both in the unit of the name that selected the limit.
func (f *burstFlag) amounts(
	name budget.Selector, metric, text string,
) (amount, burst budget.Credits, err error) {
	if amount, err = parseAmountOf(name, metric, text); err != nil {
		return 0, 0, err
	}
	if n, err := strconv.ParseInt(f.String(), 0, 64); err == nil && (n == 0 || name.Metric == metric) {
		return amount, budget.Credits(n), nil
	}
	if burst, err = parseAmountOf(name, metric, f.String()); err != nil {
		return 0, 0, cli.UsageErrorf("--burst: %w", err)
	}
	return amount, burst, nil
}

// printUnaffectedPlans names the plans that take precedence over an override for all accounts.
func printUnaffectedPlans(
	ctx context.Context, out io.Writer, c *admin.Client, name string, limit budget.Selector,
) {
	status, _ := c.GetBudget(ctx, name, "") // the change is made, so a failure only omits the note
	var plans []string
	for _, p := range status.Budget.Plans {
		if slices.ContainsFunc(p.Limits, func(a budget.LimitAmount) bool {
			i, err := a.Find(status.Budget.Limits)
			return err == nil && limit.Matches(status.Budget.Limits[i].ID())
		}) {
			plans = append(plans, p.Name)
		}
	}
	if len(plans) > 0 {
		fmt.Fprintf(out, "keys on these plans keep their plan's amount: %s\n", strings.Join(plans, ", "))
	}
}
