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

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admin/plan"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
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
