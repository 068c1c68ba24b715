// Package budgetcmd implements the commands budget, key, usage, reserve and settle.
//
// It owns their flags, their syntax for limits and amounts, and their text, JSON and CSV output. It
// keeps no state between runs. A command validates its files before it changes anything, and JSON
// field names never change.
//
// Package main adds the commands to its tree. Each constructor takes the default of --endpoints.
package budgetcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admin/plan"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/internal/spelling"
	"github.com/leased-io/leased/internal/timetext"
)

// NewBudget returns "leased budget".
func NewBudget(endpoints string) *cobra.Command {
	target := &cli.Target{}
	cmd := cli.Group("budget", "Manage budgets",
		newApply(target), newDiff(target), newValidate(), newExport(target), newPatch(target),
		newSetLimit(target), newList(target), newGet(target), newDelete(target))
	target.AddFlags(cmd, endpoints)
	return cmd
}

func newList(target *cli.Target) *cobra.Command {
	var output cli.Format
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List budgets and their current usage",
		Long: `List the budgets and their usage in the current window, confirmed by the leader. To see
an account of a keyed budget, run 'leased budget get NAME --key KEY', or pass --label for each
label of its key.`,
		Args:              cli.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return target.Call(cmd.Context(), func(ctx context.Context, c *client.Client) error {
				budgets, err := c.Admin().Budgets(ctx)
				if err != nil {
					return err
				}
				return printBudgets(cmd.OutOrStdout(), output, budgets)
			})
		},
	}
	output.AddFlag(cmd)
	return cmd
}

func newDelete(target *cli.Target) *cobra.Command {
	var revision revisionFlag
	var ask confirmation
	cmd := &cobra.Command{
		Use:               "delete NAME",
		Short:             "Delete a budget; its limiters deny all requests once their leases expire",
		Args:              cli.OneArg,
		ValidArgsFunction: target.Complete(cli.BudgetNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			err := ask.preview(cmd, target, deletePreview(args[0], revision.conditions()))
			if err != nil {
				return err
			}
			if ask.dryRun {
				return printDryRun(cmd, args[0], "deleted")
			}
			return target.Call(cmd.Context(), func(ctx context.Context, c *client.Client) error {
				if err := c.Admin().DeleteBudget(ctx, args[0], revision.conditions()...); err != nil {
					return explainUnknownBudget(ctx, c, args[0], err)
				}
				fmt.Fprintf(cmd.OutOrStdout(), "budget %s: deleted\n", args[0])
				return nil
			})
		},
	}
	revision.addFlag(cmd, false)
	ask.addFlags(cmd)
	return cmd
}

// deletePreview checks the deletion of a budget, and says what ends with it.
func deletePreview(name string, conditions []admin.Condition) previewer {
	return func(ctx context.Context, c *client.Client, resetTimeout func()) ([]string, error) {
		status, err := c.Admin().GetBudget(ctx, name, "")
		if err != nil {
			return nil, explainUnknownBudget(ctx, c, name, err)
		}
		_, err = c.Admin().CheckChanges(ctx, []admin.BudgetChange{
			{Budget: status.Budget, Delete: true, Conditions: conditions}}, resetTimeout)
		warnings := []string{"budget " + name + ": all requests will fail once it is deleted"}
		var counts admin.KeyCounts
		if err == nil && status.Budget.Keyed {
			counts, err = c.Admin().KeyCounts(ctx, name)
		}
		if counts.Keys > 0 {
			warnings = append(warnings, display.Count(counts.Keys, "key")+" will lose settings")
		}
		if slices.ContainsFunc(status.Overrides, func(o admin.Override) bool { return o.Key == "" }) {
			warnings = append(warnings, "the overrides for all keys will end")
		}
		return warnings, err
	}
}

// explainUnknownBudget turns ErrUnknownBudget into a message that suggests a name. It returns other
// errors unchanged.
func explainUnknownBudget(ctx context.Context, c *client.Client, name string, err error) error {
	if !errors.Is(err, client.ErrUnknownBudget) {
		return err
	}
	names, _ := cli.BudgetNames(ctx, c) // a failure only omits the suggestion
	if closest := spelling.Nearest(name, names); closest != "" {
		return cli.Errorf(cli.ExitNotFound, "no budget %q: did you mean %s?", name, closest)
	}
	return cli.Errorf(cli.ExitNotFound, "no budget %q: 'leased budget list' lists the budgets", name)
}

// printChange prints the outcome of a change, and how long limiters may take to apply it.
func printChange(out io.Writer, name string, r admin.PutResult) {
	change := plan.Outcome(r)
	if r.Complies > 0 {
		change += fmt.Sprintf(", in effect now, and on unreachable limiters within %s",
			timetext.Format(r.Complies))
	}
	fmt.Fprintf(out, "budget %s: %s\n", name, change)
}
