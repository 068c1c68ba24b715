package budgetcmd

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
)

// keyView is the JSON output of 'leased key get'.
type keyView struct {
	Budget       string         `json:"budget"`
	Key          string         `json:"key"`
	Plan         string         `json:"plan,omitempty"`
	Blocked      bool           `json:"blocked"`
	BlockedForMS int64          `json:"blocked_for_ms,omitempty"`
	Shadow       bool           `json:"shadow,omitempty"`
	Limits       []keyLimitView `json:"limits"`
	// SettingsFrom has the addresses and networks whose settings apply to the key.
	SettingsFrom []string    `json:"settings_from,omitempty"`
	Dormant      dormantView `json:"dormant,omitzero"`
}

// keyLimitView is a limit as it applies to one key.
type keyLimitView struct {
	limitView
	Source string `json:"source"` // see amountSource
}

func newKeyGet(target *cli.Target) *cobra.Command {
	var output cli.Format
	var names nameFlags
	cmd := &cobra.Command{
		Use:   "get BUDGET KEY",
		Short: "Show a key's settings and its effective limits",
		Long: `Show a key's plan, overrides and block. For each limit, the output has the effective
amount, the setting that it comes from, and the key's usage.`,
		Args: func(cmd *cobra.Command, args []string) error {
			if names.secretFile != "" {
				return cli.MaxArgs(2, "BUDGET")(cmd, args)
			}
			return cli.MaxArgs(2, "BUDGET", "KEY")(cmd, args)
		},
		ValidArgsFunction: target.Complete(cli.BudgetNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			args = append(args, "") // the key of a secret
			if err := names.resolve(cmd, target, &args[0], &args[1], false); err != nil {
				return err
			}
			return target.Call(cmd.Context(), func(ctx context.Context, c *client.Client) error {
				status, err := c.Admin().Exact().GetBudget(ctx, args[0], args[1])
				if err != nil {
					return explainUnknownBudget(ctx, c, args[0], err)
				}
				k, err := c.Admin().ResolveKey(ctx, args[0], args[1])
				if err != nil {
					return err
				}
				if !status.Budget.Keyed {
					if k.Dormant.Empty() {
						return cli.UsageErrorf("budget %s has no keys", args[0])
					}
					status.Limits = nil // the key has no account
				}
				k.Effective.Key = names.display(status.Budget.KeyTemplate(), args[1])
				return printKey(cmd.OutOrStdout(), output, status, k)
			})
		},
	}
	output.AddFlag(cmd)
	names.addFlags(cmd)
	return cmd
}

func printKey(out io.Writer, f cli.Format, status admin.BudgetStatus, r admin.ResolvedKey) error {
	k := r.Effective
	sources := slices.DeleteFunc(r.Sources, func(key string) bool { return key == k.Key })
	if f == cli.FormatJSON {
		view := keyView{Budget: status.Budget.Name, Key: k.Key, Plan: k.Plan, Blocked: k.Blocked,
			BlockedForMS: k.BlockedFor.Milliseconds(), Limits: []keyLimitView{},
			Shadow: status.Budget.Mode == budget.ModeShadow, SettingsFrom: sources,
			Dormant: dormantKey(r.Dormant)}
		for i, l := range newBudgetView(status, r.Stored.Key).Limits {
			view.Limits = append(view.Limits, keyLimitView{l, amountSource(status, k, i)})
		}
		return cli.PrintJSON(out, view)
	}
	fmt.Fprintf(out, "key %q: %s\n", k.Key, describeKey(status.Budget, k))
	for _, key := range sources {
		fmt.Fprintf(out, "includes settings of key %q\n", key)
	}
	if dormant := dormantKey(r.Dormant); !dormant.IsZero() {
		fmt.Fprintln(out, "dormant:", dormant.text)
	}
	if status.Budget.Mode == budget.ModeShadow {
		fmt.Fprintln(out, shadowModeLine)
	}
	rows := [][]string{{"METRIC", "KIND", "AMOUNT", "PER", "SOURCE", "USED", "LEFT", "FULL IN"}}
	for i, u := range status.Limits {
		rows = append(rows, []string{money.Unit(u.Limit.Metric), formatKind(u.Limit),
			formatAmount(u.Limit), u.Limit.ID().Period(), amountSource(status, k, i),
			money.Amount(u.Used, u.Limit.Metric), formatLeft(u.Limit, u.Left),
			formatFullIn(u, true)})
	}
	return display.Table(out, rows)
}

// amountSource names the setting that gives limit i its amount for a key, by the precedence that
// budget.KeySettings documents.
func amountSource(status admin.BudgetStatus, k budget.KeySettings, i int) string {
	matches := func(a budget.LimitAmount) bool {
		index, err := a.Find(status.Budget.Limits)
		return err == nil && index == i
	}
	overridden := slices.ContainsFunc(k.Overrides,
		func(o budget.KeyOverride) bool { return matches(o.LimitAmount) })
	plan, _ := status.Budget.Plan(k.Plan)
	inPlan := slices.ContainsFunc(plan.Limits, matches)
	forAll := slices.IndexFunc(status.Overrides,
		func(o admin.Override) bool { return o.Limit == i && o.Key == "" })
	switch {
	case k.Blocked:
		return "block"
	case forAll >= 0 && (!overridden && !inPlan || status.Overrides[forAll].Amount == 0):
		return "override for all"
	case overridden:
		return "override"
	case inPlan:
		return "plan"
	}
	return "budget"
}
