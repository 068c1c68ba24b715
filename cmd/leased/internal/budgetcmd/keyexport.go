package budgetcmd

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admin/plan"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/internal/keycsv"
)

func newKeyExport(target *cli.Target) *cobra.Command {
	return &cobra.Command{
		Use:   "export BUDGET",
		Short: "Write the plans, limits and blocks of all keys as CSV",
		Long: `Write the settings of all keys that have any, as the CSV that 'leased key import' reads.
A key that a spreadsheet would run, such as =1+1, gets a leading apostrophe, which import
removes. Nothing is written unless all keys could be read.`,
		Example:           "  leased key export tenants > tenants.csv",
		Args:              cli.OneArg,
		ValidArgsFunction: target.Complete(cli.BudgetNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			var status admin.BudgetStatus
			var keys []budget.KeySettings
			read := func(ctx context.Context, c *client.Client, resetTimeout func()) (err error) {
				if status, err = c.Admin().GetBudget(ctx, args[0], ""); err != nil {
					return explainUnknownBudget(ctx, c, args[0], err)
				}
				note, err := dormantNote(ctx, c.Admin(), status.Budget)
				if err := cmp.Or(err, cli.PrintLines(cmd.ErrOrStderr(), note...)); err != nil {
					return err
				}
				if !status.Budget.Keyed {
					return cli.UsageErrorf("budget %s has no keys", args[0])
				}
				for k, err := range c.Admin().Keys(ctx, args[0]) {
					if err != nil {
						return err
					}
					resetTimeout()
					keys = append(keys, k)
				}
				keys = plan.OmitCopies(status.Budget, keys)
				return nil
			}
			if err := target.CallBatch(cmd.Context(), read); err != nil {
				return err
			}
			return keycsv.Write(cmd.OutOrStdout(), status.Budget, keys)
		},
	}
}
